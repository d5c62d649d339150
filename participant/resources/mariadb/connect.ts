/** Opens a session of MariaDB or MySQL, with the security that was asked for. */

import { connect, type Socket } from "node:net";
import type { Connection, ConnectionConfig, SqlError } from "mariadb";
import { sharedLookup } from "../../../runtime/base/dns/index.ts";
import {
  CONNECT_MS,
  isUntrusted,
  loadDriver,
  mariadbWireOf,
  noTls,
  refusedByServer,
  tlsOptionsOf,
  untrusted,
  withMariadbSocket,
  type MariadbWire,
} from "../../../runtime/databases/drivers/index.ts";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import type { MariadbAddress } from "./address.ts";

export interface MariadbSession {
  readonly connection: Connection;
  readonly socket: Socket;
  readonly wire: MariadbWire;
}

/** The account, the password or the database is wrong, or the server demands TLS or another way to log in. */
const REFUSED = new Set([1044, 1045, 1049, 1130, 1251, 1698, 1820, 1862, 3118, 3159, 4151]);

/** @throws NemconError if the server will not let it in before somebody corrects the address or the rights */
export async function openSession(
  address: MariadbAddress,
  triesTls = address.tls.mode !== "disable",
): Promise<MariadbSession> {
  const { createConnection } = await loadDriver("mariadb", () => import("mariadb"));
  const { host, port, socket: path, user, password, database, tls, publicKey, foundRows } = address;
  // Stryker disable next-line ObjectLiteral: without it the driver would connect to its default address.
  const config: ConnectionConfig = {
    host,
    port,
    ...(path === undefined
      ? { stream: (use) => use(undefined, connect({ host, port, noDelay: true, lookup: sharedLookup })) }
      : { socketPath: path }),
    user,
    password,
    database,
    ssl: triesTls && (tlsOptionsOf(tls, host) as NonNullable<ConnectionConfig["ssl"]>),
    ...(typeof publicKey === "string"
      ? { cachingRsaPublicKey: publicKey, rsaPublicKey: publicKey }
      : { allowPublicKeyRetrieval: publicKey }),
    connectTimeout: CONNECT_MS,
    foundRows,
    rowsAsArray: true,
    dateStrings: true,
    jsonStrings: true,
    autoJsonMap: false,
    permitLocalInfile: false,
    permitRedirect: false,
    logParam: false,
  };
  const [connecting, socket] = withMariadbSocket(() => createConnection(config));
  try {
    const connection = await connecting;
    return { connection, wire: mariadbWireOf(connection), socket: socket.setNoDelay(true).setKeepAlive(true) };
  } catch (thrown) {
    socket.destroy();
    if (thrown instanceof NemconError) throw thrown;
    const error = thrown as SqlError;
    const message = messageOf(error);
    if (error.code === "ER_SERVER_SSL_DISABLED") {
      if (tls.mode !== "prefer") throw noTls();
      return openSession(address, false);
    }
    if (isUntrusted(error)) throw untrusted(message, "ssl-ca=FILE", "ssl-mode=REQUIRED");
    if (error.code === "ER_CANNOT_RETRIEVE_RSA_KEY")
      throw refusedByServer(
        "it takes the password only over TLS or with its public key, and the address allows neither",
      );
    throw REFUSED.has(error.errno) ? refusedByServer(message) : new Error(message);
  }
}

/** Without the session's number and the statement, which the driver adds. Before 3.2 the driver calls it `text`. */
export function messageOf(error: Pick<SqlError, "sqlMessage" | "message"> & { readonly text?: string | null }): string {
  return error.sqlMessage ?? error.text ?? error.message;
}
