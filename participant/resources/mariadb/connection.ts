/**
 * A connection to MariaDB. Statements run one after the other: the server would go on after one that has failed, and
 * prepare the branch without it (protocols §A.14).
 */

import type { Socket } from "node:net";
import type { Connection, FieldInfo, SqlError, UpsertResult } from "mariadb";
import type { AbortReason } from "../../../protocols/index.ts";
import type { OperationResult } from "../../../runtime/values/index.ts";
import {
  isCallers,
  mostWireBytes,
  ServerRefusal,
  type DriverConnection,
  type ResultLimits,
  type ServerStatement,
} from "../external/sql-server.ts";
import { countRow, Refusal, resultsTooLarge } from "../sqlite/index.ts";
import { messageOf, type MariadbSession } from "./connect.ts";
import { typeOf, valueOf } from "./values.ts";

type Rows = unknown[][] & { readonly meta?: readonly FieldInfo[] };

/** How often the bytes of a long answer are counted, in milliseconds. */
const WIRE_LOOK_MS = 20;

export class MariadbConnection implements DriverConnection {
  id = 0;
  /** What a session needs after each reset. */
  setUp: readonly string[] = [];
  /** The server ends the session when it gets a longer statement. */
  mostStatementBytes = Number.POSITIVE_INFINITY;
  /** The session's CURRENT_ROLE() at its start. */
  role: unknown = null;
  /** Whether a procedure has run since the last reset. It may have set a role, which a reset keeps. */
  private hasCalled = false;
  private readonly connection: Connection;
  private readonly socket: Socket;
  /** Fails the request that is under way. */
  private abandon: (error: Error) => void = () => undefined;

  constructor({ connection, socket }: MariadbSession) {
    this.connection = connection;
    this.socket = socket;
    connection.on("error", () => this.close());
    // The driver does not notice a socket that is closed without an error. With one, under TLS, it would end the process.
    socket.once("close", () => this.abandon(new Error("the connection has ended")));
  }

  get isOpen(): boolean {
    return !this.socket.destroyed && this.connection.isValid();
  }

  async run(statements: readonly ServerStatement[], most: ResultLimits): Promise<OperationResult[]> {
    const { connection, socket, mostStatementBytes } = this;
    if (statements.some(({ text }) => Buffer.byteLength(text) >= mostStatementBytes - 1))
      throw new Refusal(
        "LIMIT_EXCEEDED",
        `A statement with its parameters is longer than the server's max_allowed_packet, ${mostStatementBytes} bytes.`,
      );
    const [results, budget]: [OperationResult[], { bytes: number }] = [[], { bytes: 0 }];
    this.hasCalled ||= statements.some((each) => isCallers(each) && each.verb === "CALL");
    const mostRead = socket.bytesRead + mostWireBytes(most);
    const watch = setInterval(() => socket.bytesRead > mostRead && this.close(), WIRE_LOOK_MS);
    try {
      for (const { text } of statements) {
        const result = resultOf(await this.answerTo(connection.query<Rows>(text)));
        for (const [at, row] of result.rows.entries()) countRow(row, at + 1, budget, most);
        results.push(result);
      }
      return results;
    } catch (error) {
      if (socket.bytesRead > mostRead) throw resultsTooLarge(most.bytes);
      throw error instanceof Refusal ? error : failureOf(error as SqlError, statements[results.length]);
    } finally {
      clearInterval(watch);
    }
  }

  /** Stored functions and triggers can leave variables, locks and temporary tables, and any INSERT its LAST_INSERT_ID(). */
  readonly reset = async (): Promise<void> => {
    await this.answerTo(this.connection.reset());
    for (const text of this.setUp) await this.answerTo(this.connection.query(text));
    if (!this.hasCalled) return;
    this.hasCalled = false;
    const { rows } = resultOf(await this.answerTo(this.connection.query<Rows>("SELECT CURRENT_ROLE() LIMIT 1")));
    if (rows[0]?.[0] !== this.role) this.close();
  };

  private answerTo<Answer>(request: Promise<Answer>): Promise<Answer> {
    return new Promise((resolve, reject) => {
      this.abandon = reject;
      request.then(resolve, reject);
    });
  }

  close(): void {
    this.socket.destroy();
  }
}

function resultOf(answer: Rows | UpsertResult): OperationResult {
  if (!Array.isArray(answer)) return { rowsAffected: answer.affectedRows, columns: [], rows: [] };
  const { meta } = answer;
  // A procedure returns a list of results.
  if (meta === undefined) return resultOf(answer[0] as Rows);
  const types = meta.map(typeOf);
  const rows = answer.map((row) => row.map((value, at) => valueOf(value, types[at])));
  return { rowsAffected: rows.length, columns: meta.map((field) => field.name()), rows, types };
}

const reasons: Readonly<Record<number, AbortReason>> = {
  1020: "CONFLICT", // the row has changed since the snapshot
  1021: "DISK_FULL",
  1052: "STATEMENT_FAILED", // an ambiguous column, with the SQLSTATE of a constraint
  1114: "DISK_FULL",
  1205: "CONFLICT", // lock wait timeout
  1213: "CONFLICT", // deadlock
  1317: "TIMEOUT", // interrupted
  1614: "CONFLICT", // XA_RBDEADLOCK
  1969: "TIMEOUT", // max_statement_time
  3024: "TIMEOUT", // max_execution_time, in MySQL
  3572: "CONFLICT", // NOWAIT, in MySQL
  3819: "CONSTRAINT", // CHECK, in MySQL
};

/** The server names a constraint only in its message. MySQL puts the table before the name of a key. */
const constraints: Readonly<Record<number, RegExp>> = {
  1062: /'(?:[^'.]*\.)?([^']*)'$/,
  1451: /CONSTRAINT [`"](.*?)[`"] FOREIGN KEY/,
  1452: /CONSTRAINT [`"](.*?)[`"] FOREIGN KEY/,
  3819: /'(.*)'/,
  4025: /[`"](.*?)[`"]/,
};

function failureOf(error: SqlError, refused: ServerStatement | undefined): Error {
  const { errno: errorNumber, fatal } = error;
  const [sqlState, message] = [error.sqlState ?? "", messageOf(error)];
  // The driver numbers its own errors from 45000 on, and so do some procedures that SIGNAL one of class 45.
  const isDrivers = errorNumber >= 45_000 && errorNumber < 46_000 && !sqlState.startsWith("45");
  // It calls a statement that was interrupted fatal, though the session goes on. 1927 is a session that was killed.
  const isLost = (fatal && reasons[errorNumber] !== "TIMEOUT") || sqlState.startsWith("08") || errorNumber === 1927;
  if (isDrivers || isLost || sqlState === "") return new Error(message);
  const reason =
    reasons[errorNumber] ??
    (sqlState.startsWith("23") ? "CONSTRAINT" : sqlState.startsWith("XA") ? "RESOURCE_FAILED" : "STATEMENT_FAILED");
  const constraint = constraints[errorNumber]?.exec(message)?.[1];
  const failure = { sqlState, errorNumber, ...(constraint !== undefined && { constraint }) };
  return new ServerRefusal(reason, `${message} (${errorNumber}).`, failure, refused);
}
