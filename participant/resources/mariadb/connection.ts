/**
 * A connection to MariaDB. Statements run one after the other: the server would go on after one that has failed, and
 * prepare the branch without it (protocols §A.14).
 */

import { connect as connectSocket, type Socket } from "node:net";
import type { Connection, ConnectionConfig, FieldInfo, SqlError, UpsertResult } from "mariadb";
import type { AbortReason } from "../../../protocols/index.ts";
import type { OperationResult, SqlValue } from "../../../runtime/values/index.ts";
import { CONNECT_MS, loadDriver, refusedByServer } from "../external/driver.ts";
import {
  mostWireBytes,
  type DriverConnection,
  type ResultLimits,
  type ServerStatement,
} from "../external/sql-server.ts";
import { countRow, Refusal, resultsTooLarge } from "../sqlite/index.ts";

/** @param initSql statements that set the session up */
export async function connect(url: string, initSql: readonly string[]): Promise<DriverConnection> {
  const { createConnection } = await loadDriver("mariadb", () => import("mariadb"));
  const { hostname, port, username, password, pathname, searchParams } = new URL(url);
  const host = hostname.replaceAll(/[[\]]/g, "");
  const path = searchParams.get("socketPath");
  // A socket of our own, since the driver's `destroy` first opens another connection to the server.
  let socket: Socket | undefined;
  const config: ConnectionConfig = {
    host,
    user: decodeURIComponent(username),
    password: decodeURIComponent(password) || (process.env["MYSQL_PWD"] ?? ""),
    database: decodeURIComponent(pathname.slice(1)),
    ssl: searchParams.get("ssl") === "true",
    stream: (connected) =>
      connected?.(undefined, (socket = connectSocket(path === null ? { host, port: Number(port || 3306) } : { path }))),
    connectTimeout: CONNECT_MS,
    initSql: [...initSql],
    rowsAsArray: true,
    dateStrings: true,
    jsonStrings: true,
    autoJsonMap: false,
    permitLocalInfile: false,
    logParam: false,
  };
  try {
    const connection = await createConnection(config);
    return new MariadbConnection(connection, socket as Socket);
  } catch (error) {
    socket?.destroy();
    throw [1044, 1045, 1049, 1698].includes((error as SqlError).errno)
      ? refusedByServer(messageOf(error as SqlError))
      : withoutNumbers(error as SqlError);
  }
}

type Rows = unknown[][] & { readonly meta?: readonly FieldInfo[] };

/** How often the bytes of a long answer are counted, in milliseconds. */
const WIRE_LOOK_MS = 20;

class MariadbConnection implements DriverConnection {
  readonly id: number;
  private readonly connection: Connection;
  private readonly socket: Socket;

  constructor(connection: Connection, socket: Socket) {
    this.id = connection.threadId ?? 0;
    this.connection = connection;
    this.socket = socket;
    connection.on("error", () => this.close());
  }

  get isOpen(): boolean {
    return !this.socket.destroyed && this.connection.isValid();
  }

  async run(statements: readonly ServerStatement[], most: ResultLimits): Promise<OperationResult[]> {
    const { connection, socket } = this;
    const [results, budget]: [OperationResult[], { bytes: number }] = [[], { bytes: 0 }];
    const mostRead = socket.bytesRead + mostWireBytes(most);
    const watch = setInterval(() => socket.bytesRead > mostRead && this.close(), WIRE_LOOK_MS);
    try {
      for (const { text, values, isReused } of statements) {
        const parameters = values.map((value) => (value instanceof Uint8Array ? Buffer.from(value) : value));
        const isPlain = !isReused && values.length === 0;
        const result = resultOf(
          await (isPlain ? connection.query<Rows>(text) : connection.execute<Rows>(text, parameters)),
        );
        for (const [at, row] of result.rows.entries()) countRow(row, at + 1, budget, most);
        results.push(result);
      }
      return results;
    } catch (error) {
      if (socket.bytesRead > mostRead) throw resultsTooLarge(most.bytes);
      throw error instanceof Refusal ? error : failureOf(error as SqlError);
    } finally {
      clearInterval(watch);
    }
  }

  close(): void {
    this.socket.destroy(new Error("the participant has closed the connection"));
  }
}

function resultOf(answer: Rows | UpsertResult): OperationResult {
  if (!Array.isArray(answer)) return { rowsAffected: answer.affectedRows, columns: [], rows: [] };
  const { meta } = answer;
  // A procedure returns a list of results.
  if (meta === undefined) return resultOf(answer[0] as Rows);
  const rows = answer.map((row) => row.map((value, at) => valueOf(value, String(meta[at]?.type))));
  return { rowsAffected: rows.length, columns: meta.map((field) => field.name()), rows };
}

/** Types without an exact counterpart, such as DECIMAL, DATETIME and unsigned integers of 64 bits, are text. */
function valueOf(value: unknown, type: string): SqlValue {
  if (typeof value === "number" && (type === "FLOAT" || type === "DOUBLE")) return value;
  if (typeof value === "number" || typeof value === "boolean") return BigInt(value);
  if (typeof value === "bigint") return BigInt.asIntN(64, value) === value ? value : String(value);
  if (value === null || typeof value === "string" || value instanceof Uint8Array) return value;
  return Array.isArray(value) ? value.join() : JSON.stringify(value);
}

const reasons: Readonly<Record<number, AbortReason>> = {
  1020: "CONFLICT", // the row has changed since the snapshot
  1021: "DISK_FULL",
  1114: "DISK_FULL",
  1205: "CONFLICT", // lock wait timeout
  1213: "CONFLICT", // deadlock
  1317: "TIMEOUT", // interrupted
  1614: "CONFLICT", // XA_RBDEADLOCK
  1969: "TIMEOUT",
  3819: "CONSTRAINT", // CHECK, in MySQL
};

function failureOf(error: SqlError): Error {
  const { errno, fatal } = error;
  const state = error.sqlState ?? "";
  // Numbers from 45000 on are the driver's own, and 1927 is a session that was killed.
  if (fatal || state === "" || state.startsWith("08") || errno >= 45_000 || errno === 1927)
    return withoutNumbers(error);
  const reason =
    reasons[errno] ??
    (state.startsWith("23") ? "CONSTRAINT" : state.startsWith("XA") ? "RESOURCE_FAILED" : "STATEMENT_FAILED");
  return new Refusal(reason, `${messageOf(error)} (${errno}).`, state);
}

/** The driver's own message has the session's number and the statement in it. */
function withoutNumbers(error: SqlError): Error {
  return new Error(messageOf(error));
}

/** Before 3.2 the driver calls the server's message `text`. */
function messageOf(error: Pick<SqlError, "sqlMessage" | "message"> & { readonly text?: string | null }): string {
  return error.sqlMessage ?? error.text ?? error.message;
}
