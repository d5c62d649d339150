/** Addresses of the form `host:port` or `[ipv6]:port`, and whether only this machine can reach them. */

import { isIP } from "node:net";
import { NemconError } from "../../base/errors/index.ts";
import { withoutSecrets } from "../../base/text/index.ts";

export interface Address {
  /** Without brackets. */
  readonly host: string;
  /** 0: any free port. */
  readonly port: number;
}

const SHAPE = /^(?:\[([0-9A-Fa-f:.]+)\]|([A-Za-z0-9._-]+)):(\d{1,5})$/;
const LARGEST_PORT = 65_535;

/** The parts of an address; null: the text is no address. */
export function readAddress(text: string): Address | null {
  const match = SHAPE.exec(text);
  if (match === null) return null;
  const [, bracketed, plain, digits] = match;
  const port = Number(digits);
  if (port > LARGEST_PORT) return null;
  if (bracketed !== undefined) return isIP(bracketed) === 6 ? { host: bracketed, port } : null;
  return plain === undefined ? null : { host: plain, port };
}

/** @throws ADDRESS_INVALID */
export function parseAddress(text: string): Address {
  const address = readAddress(text);
  if (address !== null) return address;
  throw new NemconError(
    "ADDRESS_INVALID",
    `"${withoutSecrets(text)}" is not an address. Write host:port, like 127.0.0.1:7410.`,
  );
}

/** The text form of an address, as `parseAddress` reads it. */
export function formatAddress({ host, port }: Address): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Whether only this machine can reach the address. Any name but localhost may resolve to anything: false. */
export function isLoopback({ host }: Address): boolean {
  return host === "localhost" || host === "::1" || (isIP(host) === 4 && host.startsWith("127."));
}

/** The address at which a process reaches its own port: the loopback address, if it listens on all addresses. */
export function fromOwnMachine(listened: string): string {
  return listened.replace(/^0\.0\.0\.0:/, "127.0.0.1:").replace(/^\[::\]:/, "[::1]:");
}
