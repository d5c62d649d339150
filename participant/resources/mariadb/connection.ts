/**
 * A connection to MariaDB. Statements run one after the other: the server would go on after one that has failed, and
 * prepare the branch without it (protocols §A.14). Only those that are marked as harmless are sent ahead.
 */

import type { Socket } from "node:net";
import type { Connection, FieldInfo, SqlError, UpsertResult } from "mariadb";
import type { OperationResult } from "../../../runtime/base/values/index.ts";
import { noConvoy } from "../sql-common/convoy.ts";
import { isCallers, mostWireBytes, type DriverConnection, type ServerStatement } from "../sql-common/server.ts";
import { countRow, resultsTooLarge, type ResultLimits } from "../../sql/results.ts";
import { Refusal } from "../../sql/refusal.ts";
import type { MariadbSession } from "./connect.ts";
import { failureOf } from "./failures.ts";
import { runNative } from "./native.ts";
import { typeOf, valueOf } from "./values.ts";

type Rows = unknown[][] & { readonly meta?: readonly FieldInfo[] };

/** How often the bytes of a long answer are counted, in milliseconds. */
const WIRE_LOOK_MS = 20;
const DUPLICATE_XID = 1440;

export class MariadbConnection implements DriverConnection {
  id = 0;
  /** What a session needs after each reset. */
  setUp: readonly string[] = [];
  /** The server ends the session when it gets a longer statement. */
  mostStatementBytes = Number.POSITIVE_INFINITY;
  private readonly connection: Connection;
  private readonly socket: Socket;
  private readonly wire: MariadbSession["wire"];
  /** Fails the request that is under way. */
  private abandon: (error: Error) => void = () => undefined;

  constructor({ connection, socket, wire }: MariadbSession) {
    this.connection = connection;
    this.socket = socket;
    this.wire = wire;
    connection.on("error", () => this.close());
    // The driver does not notice a socket that is closed without an error. With one, under TLS, it would end the process.
    socket.once("close", () => this.abandon(new Error("the connection has ended")));
  }

  get isOpen(): boolean {
    return !this.socket.destroyed && this.connection.isValid();
  }

  async run(statements: readonly ServerStatement[], most: ResultLimits): Promise<OperationResult[]> {
    const { socket, wire, mostStatementBytes } = this;
    if (statements.some(({ text }) => Buffer.byteLength(text) >= mostStatementBytes - 1))
      throw new Refusal(
        "LIMIT_EXCEEDED",
        `A statement with its parameters is longer than the server's max_allowed_packet, ${mostStatementBytes} bytes.`,
      );
    const [results, budget]: [OperationResult[], { bytes: number }] = [[], { bytes: 0 }];
    const mostRead = socket.bytesRead + mostWireBytes(most);
    const watch = setInterval(() => socket.bytesRead > mostRead && this.close(), WIRE_LOOK_MS);
    const answers = statements[0]?.watch;
    if (answers !== undefined) wire.stream.prependListener("data", answers.onData);
    try {
      let sent: Promise<Rows>[] = [];
      for (const [place, each] of statements.entries()) {
        if (each.native !== undefined) {
          results.push(await this.answerTo(runNative(wire, each, most)));
          continue;
        }
        if (sent.length === 0) sent = this.send(statements, place);
        const result = resultOf(await this.answerTo(sent.shift() as Promise<Rows>));
        for (const [at, row] of result.rows.entries()) countRow(row, at + 1, budget, most);
        const obstacle = isCallers(each) ? (answers?.obstacleAt(place) ?? null) : null;
        if (obstacle !== null) throw noConvoy(obstacle);
        results.push(result);
      }
      return results;
    } catch (error) {
      if (socket.bytesRead > mostRead) throw resultsTooLarge(most.bytes);
      // XA ROLLBACK in this session would end the branch that has the name, which may be that of another database.
      if ((error as SqlError).errno === DUPLICATE_XID) this.close();
      throw error instanceof Refusal ? error : failureOf(error as SqlError, statements[results.length]);
    } finally {
      clearInterval(watch);
      if (answers !== undefined) wire.stream.off("data", answers.onData);
    }
  }

  /** Sends one statement, and in the same packet the next one if that may come early. @returns their answers */
  private send(statements: readonly ServerStatement[], place: number): Promise<Rows>[] {
    const { connection, wire } = this;
    const [{ text }, next] = statements.slice(place, place + 2) as [ServerStatement, ServerStatement?];
    if (next?.isSentEarly !== true) return [connection.query<Rows>(text)];
    wire.stream.cork();
    const [answer, early] = [connection.query<Rows>(text), connection.query<Rows>(next.text)];
    wire.stream.uncork();
    // Nobody waits for it if the first statement fails.
    early.catch(() => undefined);
    return [answer, early];
  }

  /** Stored functions and triggers can leave variables, locks and temporary tables, and any INSERT its LAST_INSERT_ID(). */
  readonly reset = async (): Promise<void> => {
    // The driver may follow its reset with settings of its own, which `setUp` has to override.
    await this.answerTo(this.connection.reset());
    await this.answerTo(Promise.all(this.setUp.map((text) => this.connection.query(text))));
  };

  private answerTo<Answer>(request: Promise<Answer>): Promise<Answer> {
    return new Promise((resolve, reject) => {
      this.abandon = reject;
      request.then(resolve, reject);
    });
  }

  sayGoodbye(): void {
    this.connection.end().catch(() => undefined);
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
