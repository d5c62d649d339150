/** The gRPC server of every role: health, reflection, keepalive, limits, and a clear error if the port is taken. */

import { createServer } from "node:net";
import type { ServerHttp2Stream } from "node:http2";
import { setTimeout as pause } from "node:timers/promises";
import type { Duplex } from "node:stream";
import { logVerbosity, Server, setLogVerbosity, type ServerOptions, type ServiceDefinition } from "@grpc/grpc-js";
import { HealthImplementation } from "grpc-health-check";
import { isError, NemconError } from "../../base/errors/index.ts";
import { limits } from "../../base/values/index.ts";
import {
  limitRequests,
  refuseTooLarge,
  EndlessCalls,
  linkMessageBytes,
  CallerChecks,
  type Authorize,
  type ServedService,
} from "../grpc/index.ts";
import {
  defaultKeepalive,
  checkListen,
  hostOf,
  isLoopback,
  listenExclusively,
  ownMachine,
  portOf,
  type Keepalive,
  type TlsIdentity,
  type Security,
} from "../index.ts";
import { isOwnProcess } from "../../host/process/index.ts";
import type { CallerCertificates } from "./caller-certificates.ts";
import { LinkConnections, type LinkTarget } from "./link-connections.ts";
import { admitAll, admitUsers, injectorOf } from "./local-users.ts";
import { OnePort, type LoadHttp } from "./one-port.ts";
import { serveProbes } from "./probes.ts";
import { describePortHolder } from "./port-holder.ts";
import { addReflection } from "./reflection.ts";

export interface GrpcServerOptions {
  /** `host:port`; port 0 picks any free one. */
  readonly address: string;
  readonly services: readonly ServedService[];
  /** The nodes that take links at this address. Default: none. */
  readonly linked?: readonly LinkTarget[];
  /** The answer to a link for none of them. Default: WRONG_NODE. */
  readonly absent?: ((name: string) => NemconError) | undefined;
  readonly keepalive?: Keepalive;
  /** Default: no TLS, and only this machine may connect. */
  readonly security?: Security;
  /** Default: everybody who can connect may do everything. */
  readonly authorize?: Authorize;
  /** Watches the TLS handshakes. Default: nothing does. */
  readonly certificates?: CallerCertificates | undefined;
  /** Whether a caller may have a token in place of a certificate. Default: nobody may. */
  readonly takesTokens?: () => boolean;
  /** Whether an application on this machine uses the server without TLS: then it has another port for that. */
  readonly isBesideApplication?: boolean;
  /** `host:port` of that other port, on loopback. Default: any free one, if the server's own is not open to the application. */
  readonly localListen?: string | undefined;
  /** The gRPC services at that other port, whose callers are not checked. Default: none. */
  readonly localServices?: readonly ServedService[] | undefined;
  /** `host:port` for health probes without TLS. Default: none. */
  readonly probes?: string;
  /** A further condition for /readyz. Default: none. */
  readonly isApplicationReady?: (() => boolean) | undefined;
  /** What answers HTTP/1.1 on the same port; default: nothing is found there. */
  readonly http?: LoadHttp;
}

export interface RunningServer {
  /** `host:port` with the actual port. */
  readonly address: string;
  readonly port: number;
  /** Where programs on this machine reach it without TLS; null: nowhere. */
  readonly localAddress: string | null;
  /** Sets the health status of this server and each of its services. It is "not serving" until the first call. */
  setServing(serving: boolean): void;
  /** Uses renewed certificates for new connections. */
  renew(identity: TlsIdentity): void;
  /** Checks again what callers may do whose calls are open. */
  checkCallers(): void;
  /** Ends the gRPC connections that are open now. */
  hangUp(): void;
  /** Takes a link from a node of this process. */
  takeLink(connection: Duplex): void;
  /** Says that it is not serving, and that each HTTP answer from now on is the last on its connection. */
  leave(): void;
  /** Takes no new connections, and resolves when the HTTP requests that run are answered. */
  answerRequests(): Promise<void>;
  /** Refuses new calls, waits up to `graceMs` for running ones, then cancels them; that takes up to a second. */
  shutdown(graceMs: number): Promise<void>;
}

const LOCAL = "127.0.0.1:0";
/** The largest number of calls at a time on one connection. Clients delay further ones. */
const CALLS_AT_ONCE = 2_048;

/** @throws NemconError PORT_TAKEN, ADDRESS_NOT_UP, ADDRESS_NOT_LOOPBACK, ADDRESS_INVALID */
export async function serve(options: GrpcServerOptions): Promise<RunningServer> {
  const { address, keepalive = defaultKeepalive, security = ownMachine, takesTokens = () => false } = options;
  checkListen(address, security);
  // gRPC also prints its errors on stderr, where they would mix with the log. They are returned anyway.
  if (isOwnProcess() && process.env["GRPC_VERBOSITY"] === undefined) setLogVerbosity(logVerbosity.NONE);
  const endless = new EndlessCalls();
  const checks = options.authorize === undefined ? null : new CallerChecks(options.authorize);
  const settings = {
    "grpc.max_receive_message_length": linkMessageBytes,
    "grpc.max_send_message_length": linkMessageBytes,
    // Detects dead connections, so that their streams and locks are released.
    "grpc.keepalive_time_ms": keepalive.timeMs,
    "grpc.keepalive_timeout_ms": keepalive.timeoutMs,
    "grpc.enable_channelz": 0,
    "grpc.max_concurrent_streams": CALLS_AT_ONCE,
  };
  const interceptors = [refuseTooLarge(limits.messageBytes), endless.interceptor];
  const server = grpcServer(options.services, {
    ...settings,
    interceptors: checks === null ? interceptors : [checks.interceptor, ...interceptors],
  });
  const health = new HealthImplementation({});
  health.addToServer(server);
  const names = options.services.flatMap(({ definition }) => serviceName(definition));
  addReflection(server, names);
  let isServing = false;
  /** When the server began to stop, in milliseconds. */
  let leftMs = 0;
  const setServing = (serving: boolean): void => {
    isServing = serving;
    for (const name of ["", ...names]) health.setStatus(name, serving ? "SERVING" : "NOT_SERVING");
  };
  setServing(false);
  const isReady = (): boolean => isServing && options.isApplicationReady?.() !== false;
  const { identity } = security;
  const refusalOf = identity === null && security.plaintext === "refused" ? admitUsers(security.localUsers) : admitAll;
  const links = new LinkConnections(options.linked ?? [], keepalive, options.authorize, options.absent);
  const listener = new OnePort({
    grpc: injectorOf(server, refusalOf, options.authorize),
    refusalOf,
    links,
    http: options.http ?? nothing,
    isServing: isReady,
    identity,
    takesTokens,
    certificates: options.certificates,
  });
  const isOpen = identity === null && isLoopback(hostOf(address));
  const { isBesideApplication = false, localListen, probes: probesAt = "" } = options;
  // It has neither links nor the node's own services: a caller or a node there would not have to say who it is.
  const localServer =
    isBesideApplication && (!isOpen || localListen !== undefined)
      ? grpcServer(options.localServices ?? [], { ...settings, interceptors })
      : null;
  const refusalOfLocal = localServer === null ? admitAll : admitUsers(security.localUsers);
  const local =
    localServer &&
    new OnePort({
      grpc: injectorOf(localServer, refusalOfLocal),
      refusalOf: refusalOfLocal,
      http: options.http ?? nothing,
      isServing: isReady,
      isApart: true,
    });
  const listeners = local === null ? [listener] : [listener, local];
  const probes = probesAt === "" ? null : await binding(probesAt, serveProbes(probesAt, isReady));
  const listenOrClose = (each: OnePort, at: string): Promise<string> =>
    listen(each, at).catch(async (thrown: unknown) => {
      probes?.close();
      await Promise.all(listeners.map((open) => open.close(0)));
      throw thrown;
    });
  const served = await listenOrClose(listener, address);
  const localAddress = local === null ? (isOpen ? served : null) : await listenOrClose(local, localListen ?? LOCAL);
  return {
    address: served,
    port: portOf(served),
    localAddress,
    setServing,
    renew: (renewed) => listener.renew(renewed),
    checkCallers: () => checks?.again(),
    hangUp: () => listener.hangUp(),
    takeLink: (connection) => links.add(connection),
    leave: () => {
      setServing(false);
      leftMs = performance.now();
      endless.leave();
      for (const each of listeners) each.leave();
    },
    answerRequests: async () => void (await Promise.all(listeners.map((each) => each.answerRequests()))),
    shutdown: async (graceMs) => {
      const closed = Promise.all(listeners.map((each) => each.grpcClosed()));
      // What is on its way would be lost. Until then clients learn from a refusal that they have to go elsewhere.
      if (endless.areOpen) await pause(Math.min(graceMs, Math.max(0, leftMs + REFUSALS_MS - performance.now())));
      endless.end();
      await Promise.all([
        shutdown(server, closed, graceMs),
        localServer && shutdown(localServer, closed, graceMs),
        ...listeners.map((each) => each.close(graceMs)),
      ]);
      await atMost(FORCED_MS, links.end());
      probes?.close();
    },
  };
}

function grpcServer(services: readonly ServedService[], options: ServerOptions): Server {
  const server = new Server(options);
  for (const { definition, implementation } of services)
    server.addService(limitRequests(definition, limits.messageBytes), implementation);
  ignoreCancelled(server);
  return server;
}

type HandleStream = (interceptors: unknown, stream: ServerHttp2Stream, headers: unknown) => void;

/**
 * grpc-js refuses unknown methods and content types by answers that throw if the client has cancelled the call, and this
 * ends the process. So it does not see such calls. To be called before the server has connections.
 */
function ignoreCancelled(server: Server): void {
  const handlers = server as unknown as { _streamHandler: HandleStream };
  const { _streamHandler: handle } = handlers;
  handlers._streamHandler = (interceptors, stream, headers) => {
    // A client that breaks the protocol is no error of the server. grpc-js listens for one error only.
    stream.on("error", () => undefined);
    if (!stream.destroyed && !stream.closed) handle.call(server, interceptors, stream, headers);
  };
}

const nothing: LoadHttp = () => Promise.resolve((_request, response) => response.writeHead(404).end());

/**
 * Checks that a server can listen on an address, without answering there. To be called before a first start writes
 * anything.
 *
 * @throws NemconError PORT_TAKEN, ADDRESS_NOT_UP, ADDRESS_NOT_LOOPBACK, ADDRESS_INVALID
 */
export async function checkAddressIsFree(address: string, security: Security = ownMachine): Promise<void> {
  checkListen(address, security);
  const server = createServer((socket) => socket.destroy());
  const port = portOf(address);
  try {
    await listenExclusively(server, port, hostOf(address));
  } catch (thrown) {
    throw bindingError(address, isError(thrown) ? thrown : new Error(String(thrown)));
  }
  await new Promise((resolve) => server.close(resolve));
}

/** @returns `host:port` with the actual port */
async function listen(listener: OnePort, address: string): Promise<string> {
  const port = await binding(address, listener.listen(portOf(address), hostOf(address)));
  return `${address.slice(0, address.lastIndexOf(":"))}:${port}`;
}

export async function binding<Bound>(address: string, bound: Promise<Bound>): Promise<Bound> {
  try {
    return await bound;
  } catch (thrown) {
    throw bindingError(address, isError(thrown) ? thrown : new Error(String(thrown)));
  }
}

/** The errors of an address or a host name that may still come up, as during a boot. */
const NOT_UP = /\b(EADDRNOTAVAIL|EAI_AGAIN|ENOTFOUND)\b/;

export function bindingError(address: string, cause: Error): NemconError {
  const details = { address };
  if (cause.message.includes("EADDRINUSE")) {
    const message = `${address} is taken. ${describePortHolder(portOf(address))} Choose another port, or 0 for any free port.`;
    return new NemconError("PORT_TAKEN", message, { cause, details });
  }
  const message = `Can't listen on ${address} (host ${hostOf(address)}): ${cause.message}`;
  return new NemconError(NOT_UP.test(cause.message) ? "ADDRESS_NOT_UP" : "ADDRESS_INVALID", message, {
    cause,
    details,
  });
}

/** How long a server that stops refuses requests on open streams before it ends these, in milliseconds. */
const REFUSALS_MS = 300;
/** The longest wait after a forced shutdown, in milliseconds: a peer may leave a connection half open for longer. */
const FORCED_MS = 500;

/** @param closed resolves when the clients' connections are closed: `tryShutdown` does not wait for that on Node 26 */
async function shutdown(server: Server, closed: Promise<unknown>, graceMs: number): Promise<void> {
  server.tryShutdown(() => undefined);
  await atMost(graceMs, closed);
  server.forceShutdown();
  await atMost(FORCED_MS, closed);
}

async function atMost(timeMs: number, ended: Promise<unknown>): Promise<void> {
  const over = new AbortController();
  const late = pause(timeMs, undefined, { signal: over.signal }).catch(() => undefined);
  await Promise.race([ended, late]);
  over.abort();
}

/** The service's name, from the path of its first method: `/package.Service/Method`. */
function serviceName(definition: ServiceDefinition): string[] {
  return Object.values(definition)
    .slice(0, 1)
    .map(({ path }) => path.slice(1, path.lastIndexOf("/")));
}
