/** Chooses how servers and connections are protected: by TLS, or by not leaving this machine. */

import { isIP, isIPv4, isIPv6 } from "node:net";
import { ChannelCredentials, InterceptingCall, type ClientOptions, type Interceptor } from "@grpc/grpc-js";
import { NemconError } from "../base/errors/index.ts";
import { TlsIdentity, type OwnNode, type TlsFiles } from "./tls.ts";

export interface Security {
  /** null: no TLS. */
  readonly identity: TlsIdentity | null;
  /** Whether connections without TLS may leave this machine. */
  readonly plaintext: "refused" | "allowed";
  /** Says who this caller is, in place of a certificate. Default: none. */
  readonly token?: string;
  /** Whom a server's ports without TLS admit beside its own user and root. Default: nobody. */
  readonly localUsers?: readonly (string | number)[];
}

/** No connection leaves this machine. */
export const ownMachine: Security = { identity: null, plaintext: "refused" };

/** The keys of a configuration. */
export interface SecurityConfig extends Omit<Security, "identity"> {
  /** Empty paths: no TLS. */
  readonly tls: TlsFiles;
}

/**
 * @param nodes the nodes that the certificate has to name; default: a caller's certificate is enough
 * @throws NemconError CONFIG_INVALID if a file can't be used; CERTIFICATE_MISMATCH
 */
export function securityOf(config: SecurityConfig, nodes: readonly OwnNode[] = []): Security {
  const { tls, plaintext, token = "", localUsers = [] } = config;
  const identity = tls.authority === "" ? null : new TlsIdentity(tls, nodes);
  return { identity, plaintext, token: checkToken(token), localUsers };
}

/** Refuses a token that no header can have, whose errors might show it. @throws NemconError CONFIG_INVALID */
export function checkToken(token: string): string {
  if (/^[\w.~+/=-]*$/.test(token)) return token;
  throw new NemconError(
    "CONFIG_INVALID",
    "The caller's token may consist only of letters, digits and the signs - . _ ~ + / =.",
  );
}

let ofEnvironment: Security | null = null;

/**
 * The security of clients and of the command, from the variables that servers read, too: NEMCON_TLS_CERTIFICATE,
 * NEMCON_TLS_KEY and NEMCON_TLS_AUTHORITY, or NEMCON_PLAINTEXT=allowed; and from NEMCON_CALLER_TOKEN.
 *
 * @throws NemconError CONFIG_INVALID if a file can't be used
 */
export function environmentSecurity(): Security {
  const { env } = process;
  ofEnvironment ??= securityOf({
    tls: {
      certificate: env["NEMCON_TLS_CERTIFICATE"] ?? "",
      key: env["NEMCON_TLS_KEY"] ?? "",
      authority: env["NEMCON_TLS_AUTHORITY"] ?? "",
    },
    plaintext: env["NEMCON_PLAINTEXT"] === "allowed" ? "allowed" : "refused",
    token: env["NEMCON_CALLER_TOKEN"] ?? "",
  });
  return ofEnvironment;
}

/**
 * Checks that a server may listen at `address` (`host:port`). Without TLS, only this machine may connect.
 *
 * @throws NemconError ADDRESS_NOT_LOOPBACK, ADDRESS_INVALID
 */
export function checkListen(address: string, security: Security): void {
  if (isProtected(address, security)) return;
  throw new NemconError(
    "ADDRESS_NOT_LOOPBACK",
    `${address} can be reached from other machines, and without TLS anyone there could commit and abort. Give it a certificate (tls), or listen on 127.0.0.1 or [::1].`,
    { details: { address } },
  );
}

/** @throws NemconError ADDRESS_NOT_LOOPBACK, ADDRESS_INVALID */
export function checkDial(address: string, security: Security): void {
  if (isProtected(address, security)) return;
  throw new NemconError(
    "ADDRESS_NOT_LOOPBACK",
    `${address} is another machine's, and without TLS anyone on the way could read and change transactions. Set NEMCON_TLS_CERTIFICATE, NEMCON_TLS_KEY and NEMCON_TLS_AUTHORITY, or use a coordinator on 127.0.0.1 or [::1].`,
    { details: { address } },
  );
}

function isProtected(address: string, { identity, plaintext }: Security): boolean {
  return isLoopback(hostOf(address)) || identity !== null || plaintext === "allowed";
}

/** In place of an IP address, which TLS does not take for the name that a client asks for. */
const NO_NAME = "nemcon.invalid";

/**
 * What a gRPC client needs for connections to a server.
 *
 * @param address the server's, `host:port`: its certificate has to name the host
 * @param security default: that of the environment
 */
export function channelTo(
  address: string,
  { identity, token = "" }: Security = environmentSecurity(),
  node: string | null = null,
): { readonly credentials: ChannelCredentials; readonly options: ClientOptions } {
  const own = token === "" ? {} : { interceptors: [withToken(token)] };
  if (identity === null) return { credentials: ChannelCredentials.createInsecure(), options: own };
  const host = hostOf(address);
  const options = isIP(host) === 0 ? own : { ...own, "grpc.ssl_target_name_override": NO_NAME };
  return { credentials: identity.channelCredentials(host, node), options };
}

/** Sends a token with each call. gRPC's own way to do so refuses connections without TLS, also on one machine. */
function withToken(token: string): Interceptor {
  return (options, nextCall) =>
    new InterceptingCall(nextCall(options), {
      start: (metadata, listener, next) => {
        metadata.set("authorization", `Bearer ${token}`);
        next(metadata, listener);
      },
    });
}

/** @throws NemconError ADDRESS_INVALID */
export function hostOf(address: string): string {
  const name = hostOrNull(address);
  if (name !== null) return name;
  const hint = address.includes(",") ? "is a list, and one address is needed" : "is not an address";
  throw new NemconError("ADDRESS_INVALID", `"${address}" ${hint}: write host:port, such as 127.0.0.1:7410.`);
}

export function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(":") + 1));
}

export function isAddress(text: string): boolean {
  return hostOrNull(text) !== null;
}

function hostOrNull(address: string): string | null {
  const host = /^(?:\[([^\]]+)\]|([^:[\]]+)):\d{1,5}$/.exec(address);
  return host?.[1] ?? host?.[2] ?? null;
}

/** Whether `host` can be reached from this machine only. */
export function isLoopback(host: string): boolean {
  if (isIPv4(host)) return host.startsWith("127.");
  if (isIPv6(host)) return host === "::1";
  return host === "localhost";
}
