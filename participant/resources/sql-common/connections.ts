/** A connection to an SQL server: one request at a time, each with a time limit for its answer. */

import { assert } from "../../../protocols/index.ts";
import type { OperationResult } from "../../../runtime/base/values/index.ts";
import { Refusal } from "../../sql/refusal.ts";
import { isCallers, statement, type DriverConnection, type RunStatements, type ServerStatement } from "./server.ts";
import type { ResultLimits } from "../../sql/results.ts";

/** How long the server may take for a statement of nemcon's own, in milliseconds. */
export const OWN_STATEMENT_MS = 10_000;
const UNLIMITED: ResultLimits = { rows: Number.POSITIVE_INFINITY, bytes: Number.POSITIVE_INFINITY };
const ROLLBACK = statement("ROLLBACK");

export class ServerConnection {
  readonly id: number;
  private readonly driver: DriverConnection;
  /** What callers' statements may have done to the session. changed: what only a reset or its end undoes. */
  private session: "new" | "used" | "changed" = "new";
  private last: Promise<unknown> = Promise.resolve();

  constructor(driver: DriverConnection) {
    this.id = driver.id;
    this.driver = driver;
  }

  get isOpen(): boolean {
    return this.driver.isOpen;
  }

  /** As `DriverConnection.run`, after earlier calls. Where it is unknown what the server did, the connection is closed. */
  runAll(statements: readonly ServerStatement[], most: ResultLimits, timeoutMs: number): Promise<OperationResult[]> {
    this.noteUse(statements);
    return this.inTurn(() => this.driver.run(statements, most), timeoutMs);
  }

  /** For statements of nemcon's own. */
  runEach(statements: readonly ServerStatement[]): Promise<OperationResult[]> {
    return this.runAll(statements, UNLIMITED, OWN_STATEMENT_MS);
  }

  readonly run: RunStatements = async (...statements) => lastOf(await this.runEach(statements));

  /** Runs statements that begin a transaction, and rolls it back before any other call. @returns the last one's result */
  tryOut(
    statements: readonly ServerStatement[],
    most = UNLIMITED,
    timeoutMs = OWN_STATEMENT_MS,
  ): Promise<OperationResult> {
    const { driver } = this;
    this.noteUse(statements);
    return this.inTurn(async () => {
      try {
        return lastOf((await driver.run([...statements, ROLLBACK], most)).slice(0, -1));
      } catch (error) {
        if (error instanceof Refusal && this.isOpen) await driver.run([ROLLBACK], UNLIMITED).catch(() => this.close());
        throw error;
      }
    }, timeoutMs);
  }

  /** Makes the session fit for another transaction, or closes it. @returns null: that is done already */
  clean(): Promise<void> | null {
    const { session, driver } = this;
    const { reset } = driver;
    this.session = "new";
    if (session === "changed" && reset === undefined) this.close();
    if (session === "new" || reset === undefined) return null;
    return this.inTurn(reset, OWN_STATEMENT_MS).catch(() => this.close());
  }

  close(): void {
    this.driver.close();
  }

  /** Closes an idle connection with a farewell, so that the server does not log it as broken. */
  end(): void {
    if (this.isOpen) this.driver.sayGoodbye?.();
    // A driver may write in a later tick.
    setImmediate(() => this.close());
  }

  private noteUse(statements: readonly ServerStatement[]): void {
    for (const each of statements)
      if (isCallers(each) && this.session !== "changed") this.session = each.changesSession ? "changed" : "used";
  }

  private inTurn<Result>(request: () => Promise<Result>, timeoutMs: number): Promise<Result> {
    const run = async (): Promise<Result> => {
      if (!this.isOpen) throw new Error("the connection has ended");
      const late = Promise.withResolvers<never>();
      const timer = setTimeout(() => late.reject(new NoAnswer(`no answer within ${timeoutMs} ms`)), timeoutMs);
      try {
        return await Promise.race([request(), late.promise]);
      } catch (error) {
        if (!(error instanceof Refusal)) this.close();
        throw error;
      } finally {
        clearTimeout(timer);
      }
    };
    const result = this.last.then(run, run);
    this.last = result;
    return result;
  }
}

function lastOf(results: readonly OperationResult[]): OperationResult {
  const result = results.at(-1);
  assert(result !== undefined, "each statement has a result");
  return result;
}

export class NoAnswer extends Error {
  override readonly name = "NoAnswer";
}
