/** The addresses in the option `services`, and which of them a call's URL belongs to. */

import { unescape } from "node:querystring";

import { invalid } from "../options.ts";

export interface ServiceAddress {
  readonly protocol: string;
  readonly host: string;
  /** Empty: the protocol's default. */
  readonly port: string;
  /** It begins and ends with a slash, so that a prefix matches only whole segments. */
  readonly path: string;
}

const LOOPBACK = /^(localhost|127\.0\.0\.1|0\.0\.0\.0|\[::1\])$/;
const IN_CLUSTER = /^([^.]+)\.[^.]+\.svc$/;

/** @throws NemconError INVALID_REQUEST */
export function checkedAddress(text: string): ServiceAddress {
  const url = URL.parse(text);
  const isPlain = url !== null && url.host !== "" && url.username + url.password === "" && !/[*?#]/.test(text);
  if (isPlain && /^(https?|grpc):$/.test(url.protocol)) return addressOf(url);
  const given = text.replace(/\/\/.*@/, "//…@").replace(/\?.*/, "?…");
  throw invalid(
    `The option services takes origins such as "http://stock:3000" or "grpc://stock:50051", with an optional path, without a query, a wildcard or credentials, and not "${given}".`,
  );
}

/** Gateways decode a path, and merge its slashes, before they choose a service. */
export function addressOf({ protocol, hostname, port, pathname }: URL): ServiceAddress {
  return { protocol, host: hostname.toLowerCase(), port, path: `/${unescape(pathname)}/`.replaceAll(/\/+/g, "/") };
}

export function textOf({ protocol, host, port, path }: ServiceAddress): string {
  return `${protocol}//${host}${port === "" ? "" : `:${port}`}${path.slice(0, -1)}`;
}

/** A gRPC target does not say whether it has TLS, so only its host and port count. */
export function covers(named: ServiceAddress, called: ServiceAddress): boolean {
  const isSameProtocol = named.protocol === called.protocol || [named.protocol, called.protocol].includes("grpc:");
  return (
    isSameProtocol &&
    named.host === called.host &&
    portOf(named) === portOf(called) &&
    called.path.startsWith(named.path)
  );
}

/** Whether the call may reach the named service, under another spelling or path. */
export function resembles(named: ServiceAddress, called: ServiceAddress): boolean {
  const [one, other] = [plainHost(named.host), plainHost(called.host)];
  // Within its namespace, a service of Kubernetes also has its first label for a name.
  const isSameHost = one === other || one === IN_CLUSTER.exec(other)?.[1] || other === IN_CLUSTER.exec(one)?.[1];
  return isSameHost && (named.port === called.port || portOf(named) === portOf(called));
}

function isLoopback(host: string): boolean {
  return LOOPBACK.test(host);
}

function plainHost(host: string): string {
  return isLoopback(host) ? "localhost" : host.replace(/\.$|(?<=\.svc)\.cluster\.local\.?$/, "");
}

function portOf({ protocol, port }: ServiceAddress): string {
  if (port !== "") return port;
  return protocol === "http:" ? "80" : "443";
}
