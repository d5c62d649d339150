/** Reads the flags of `sidecar --proxy` (docs/use/proxy.md). */

import { usage } from "../../runtime/base/errors/index.ts";
import { prefixOf } from "./atomic-paths.ts";

export interface Callee {
  /** The loopback port that the application calls in place of `origin`. */
  readonly port: number;
  readonly participant: string;
  readonly origin: URL;
}

export interface ProxyOptions {
  /** `host:port` */
  readonly listen: string;
  readonly application: URL;
  /** Prefixes of paths. */
  readonly atomic: readonly string[];
  /** Longer prefixes, whose requests are plain. */
  readonly exceptions: readonly string[];
  /** The prefixes of the paths that take a write with neither a ticket nor the context `none`. */
  readonly plain: readonly string[];
  readonly callees: readonly Callee[];
  /** The participants whose services don't have to prove that they join. The sidecar's own stands for its application. */
  readonly unprobed: readonly string[];
  /** The header, in lower case, whose value guards a stored response; null: responses are public. */
  readonly keyUser: string | null;
  /** The header, in lower case, that tells tenants apart; null: there is one tenant; absent: the host is a part of the credential. */
  readonly keyTenant?: string | null;
  /** null: it follows the pool of the application. */
  readonly atOnce: number | null;
  /** The longest body of a request, a response or a call in a transaction. */
  readonly maxBytes: number;
  readonly timeoutMs: number;
  /** How often the application may get one request. */
  readonly attempts: number;
}

export interface ProxyFlags {
  readonly proxy?: string;
  readonly atomic?: readonly string[];
  readonly atomicExcept?: readonly string[];
  readonly plain?: readonly string[];
  readonly proxyMaxBytes?: number;
  readonly keyTenant?: string;
  readonly call?: readonly string[];
  readonly noProbe?: readonly string[];
  readonly keyUser?: string;
  readonly atomicAtOnce?: number;
  readonly atomicTimeoutMs?: number;
  readonly atomicAttempts?: number;
}

export const proxyDefaults = {
  keyUser: "Authorization",
  atOnce: { least: 4, most: 16 },
  timeoutMs: 10_000,
  maxBytes: 2 ** 20,
};

const ADDRESS = /^(?:\[[\da-f:.]+\]|[\w.-]+):[1-9]\d*$/i;

/** @returns null: there is no proxy @throws NemconError USAGE */
export function readProxy({
  proxy,
  atomic = [],
  atomicExcept = [],
  plain,
  proxyMaxBytes,
  call = [],
  noProbe = [],
  keyUser,
  keyTenant,
  atomicAtOnce,
  atomicTimeoutMs,
  atomicAttempts,
}: ProxyFlags): ProxyOptions | null {
  if (atomic.length === 0 && (keyUser ?? keyTenant ?? atomicAtOnce ?? atomicTimeoutMs ?? atomicAttempts) !== undefined)
    throw usage("--atomic-at-once, --atomic-timeout-ms, --atomic-attempts, --key-user and --key-tenant need --atomic.");
  if (
    proxy === undefined &&
    (atomic.length + call.length + noProbe.length > 0 || (plain ?? proxyMaxBytes) !== undefined)
  )
    throw usage("--atomic, --call, --no-probe, --plain and --proxy-max-bytes need --proxy.");
  const exceptions = atomicExcept.map((each) => checkException(each, atomic));
  if (proxy === undefined) return null;
  const addresses = proxy.split("=");
  const [listen = "", application = ""] = addresses;
  if (addresses.length !== 2 || !addresses.every((each) => ADDRESS.test(each) && URL.canParse(`http://${each}`)))
    throw usage("--proxy takes two addresses as LISTEN=APPLICATION, such as 0.0.0.0:8080=127.0.0.1:3000.");
  if (listen === application) throw usage("--proxy has one address twice. Let the application listen on another port.");
  const callees = readCallees(call);
  for (const { port } of callees) {
    if ([listen, application].some((each) => isLocal(each) && each.endsWith(`:${port}`)))
      throw usage(`--call has the port ${port}, which --proxy has too. Give the call a free port.`);
  }
  return {
    listen,
    application: new URL(`http://${application}`),
    atomic: atomic.map((each) => checkPrefix("--atomic", each)),
    exceptions,
    plain: plain?.filter((each) => each !== "none").map((each) => checkPrefix("--plain", each)) ?? [""],
    callees,
    unprobed: noProbe,
    keyUser: readHeader("--key-user", keyUser ?? proxyDefaults.keyUser, "X-Api-Key"),
    ...(keyTenant !== undefined && { keyTenant: readHeader("--key-tenant", keyTenant, "X-Forwarded-Host") }),
    maxBytes: proxyMaxBytes ?? proxyDefaults.maxBytes,
    atOnce: atomicAtOnce ?? null,
    timeoutMs: atomicTimeoutMs ?? proxyDefaults.timeoutMs,
    attempts: atomicAttempts ?? 1,
  };
}

/** Whether an address takes the same connections as 127.0.0.1 with its port. */
function isLocal(address: string): boolean {
  return /^(?:127\.0\.0\.1|localhost|0\.0\.0\.0):/.test(address);
}

/** A pattern would match nothing, and its requests would commit alone. */
function checkPrefix(flag: string, prefix: string): string {
  if (/^\/[^*?#{}<>\s,]*$/.test(prefix) && !prefix.includes("/:")) return prefix;
  throw usage(`${flag} takes the beginning of a path, such as /orders, and no pattern or list: "${prefix}" is none.`);
}

function checkException(exception: string, atomic: readonly string[]): string {
  const own = prefixOf(checkPrefix("--atomic-except", exception));
  if (atomic.map(prefixOf).some((prefix) => own.startsWith(prefix) && own !== prefix)) return exception;
  throw usage(`--atomic-except ${exception} excepts nothing, since no --atomic has a shorter prefix of it.`);
}

/** No message repeats an origin, since it may contain a password. */
function readCallees(written: readonly string[]): Callee[] {
  const ports = new Set<string>();
  return written.map((text) => {
    const [, port = "", participant = "", origin = ""] =
      /^([1-9]\d*)=([\w-]+)@(https?:\/\/[^/?#@]+)\/?$/i.exec(text) ?? [];
    if (!URL.canParse(origin) || !URL.canParse(`http://host:${port}`))
      throw usage(
        "--call takes PORT=PARTICIPANT@ORIGIN without a path or a password, such as 7501=stock@http://stock:3000.",
      );
    if (ports.has(port)) throw usage(`--call has the port ${port} twice. Give each service a port of its own.`);
    ports.add(port);
    return { port: Number(port), participant, origin: new URL(origin) };
  });
}

function readHeader(flag: string, header: string, example: string): string | null {
  if (!/^[\w-]+$/.test(header)) throw usage(`${flag} takes the name of one header, such as ${example}, or none.`);
  return header === "none" ? null : header.toLowerCase();
}
