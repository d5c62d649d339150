/**
 * The undocumented members of the drivers pg and mariadb that the servers use. They are checked with each new connection,
 * so a server whose driver lacks one stops at its start, and not in the middle of a transaction.
 */

import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import type { Connection as MariadbConnection } from "mariadb";
import type { Client } from "pg";
import { NemconError } from "../../base/errors/index.ts";
import { driverTooOld } from "./driver.ts";

const testedVersions = {
  pg: { oldest: "8.2.0", newest: "8.23.1" },
  mariadb: { oldest: "3.0.0", newest: "3.5.6" },
} as const;

function missingMember(driver: keyof typeof testedVersions, member: string): NemconError {
  const { oldest, newest } = testedVersions[driver];
  return new NemconError(
    "DATABASE_UNUSABLE",
    `The installed driver ${driver} lacks ${member}, which nemcon needs. nemcon is tested with ${driver} ${oldest} and ${newest}. Run npm install ${driver}@${newest} where nemcon is installed.`,
  );
}

/** pg's types declare `connection`, although its documentation does not. */
export type PgClient = Client & PgMembers;

interface PgMembers {
  /** The session's number as the server or a pooler has announced it; null before the client has connected. */
  readonly processID: number | null;
  readonly connectionParameters: { options: string };
}

/** The methods with which a pipeline writes the messages of the extended query protocol. */
const PG_MESSAGES = ["parse", "bind", "describe", "execute", "close", "sync"] as const;

/** @throws NemconError DATABASE_UNUSABLE */
export function checkPgClient(client: Client & Partial<PgMembers>): asserts client is PgClient {
  const { connection }: Partial<Client> = client;
  if (!(connection?.stream instanceof Duplex)) throw missingMember("pg", "connection.stream");
  // Before 8.2 the driver has a parser of its own, with which a pipeline gets no results.
  if ("parseMessage" in connection) throw driverTooOld("pg", "8.2");
  for (const method of PG_MESSAGES)
    if (typeof connection[method] !== "function") throw missingMember("pg", `connection.${method}`);
  for (const member of ["processID", "connectionParameters"] as const)
    if (client[member] === undefined) throw missingMember("pg", member);
}

interface MariadbMembers {
  readonly __tests?: { getSocket?(): unknown };
  readonly info?: { readonly clientCapabilities?: unknown; readonly serverCapabilities?: unknown } | null;
}

/** What is needed to exchange packets with the server past the driver. */
export interface MariadbWire {
  /** Under TLS this is the decrypted stream. */
  readonly stream: Duplex;
  /** The capability flags that both driver and server have. */
  readonly capabilities: bigint;
}

/** @throws NemconError DATABASE_UNUSABLE */
export function mariadbWireOf({ __tests: internals, info }: MariadbMembers): MariadbWire {
  const stream = internals?.getSocket?.();
  if (!(stream instanceof Duplex)) throw missingMember("mariadb", "__tests.getSocket");
  if (typeof info?.clientCapabilities !== "bigint") throw missingMember("mariadb", "info.clientCapabilities");
  if (typeof info.serverCapabilities !== "bigint") throw missingMember("mariadb", "info.serverCapabilities");
  // Early versions of the driver also ask for what the server does not offer.
  return { stream, capabilities: info.clientCapabilities & info.serverCapabilities };
}

/**
 * Captures the socket that the driver opens, since the driver's own `destroy` first opens another connection to the server.
 *
 * @throws NemconError DATABASE_UNUSABLE
 */
export function withMariadbSocket(connect: () => Promise<MariadbConnection>): [Promise<MariadbConnection>, Socket] {
  const sockets: Socket[] = [];
  const note = (message: unknown): void => void sockets.push((message as { readonly socket: Socket }).socket);
  subscribe("net.client.socket", note);
  const connecting = connect();
  unsubscribe("net.client.socket", note);
  const [socket] = sockets;
  if (socket !== undefined) return [connecting, socket];
  connecting.then((connection) => connection.end()).catch(() => undefined);
  throw missingMember("mariadb", "a socket that createConnection opens synchronously");
}
