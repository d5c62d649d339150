/** Connections to an SQL server: each with a time limit for its answers, and pools of them. */

import { assert } from "../../../protocols/index.ts";
import type { OperationResult } from "../../../runtime/values/index.ts";
import { Refusal } from "../sqlite/index.ts";
import type { DriverConnection, ResultLimits, RunStatements, ServerStatement } from "./sql-server.ts";

/** How long the server may take for a statement of nemcon's own, in milliseconds. */
export const OWN_STATEMENT_MS = 10_000;
const UNLIMITED: ResultLimits = { rows: Number.POSITIVE_INFINITY, bytes: Number.POSITIVE_INFINITY };

export class ServerConnection {
  readonly id: number;
  /** A caller's statement has changed the session, so that it serves no further transaction. */
  isChanged = false;
  private readonly driver: DriverConnection;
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
    this.isChanged ||= statements.some((each) => "changesSession" in each && each.changesSession === true);
    const run = async (): Promise<OperationResult[]> => {
      if (!this.isOpen) throw new Error("the connection has ended");
      const late = Promise.withResolvers<never>();
      const timer = setTimeout(() => late.reject(new NoAnswer(`no answer within ${timeoutMs} ms`)), timeoutMs);
      try {
        return await Promise.race([this.driver.run(statements, most), late.promise]);
      } catch (error) {
        if (!(error instanceof Refusal)) this.close();
        throw error;
      } finally {
        clearTimeout(timer);
      }
    };
    const results = this.last.then(run, run);
    this.last = results;
    return results;
  }

  readonly run: RunStatements = async (...statements) => {
    const result = (await this.runAll(statements, UNLIMITED, OWN_STATEMENT_MS)).at(-1);
    assert(result !== undefined, "each statement has a result");
    return result;
  };

  close(): void {
    this.driver.close();
  }
}

export class NoAnswer extends Error {
  override readonly name = "NoAnswer";
}

/** Opens connections when they are needed. Unlike the drivers' pools it lets a caller stop waiting, as an abort has to. */
export class ConnectionPool {
  private readonly connect: () => Promise<ServerConnection>;
  private readonly idle: ServerConnection[] = [];
  private readonly waiting = new Set<() => void>();
  private free: number;

  constructor(size: number, connect: () => Promise<ServerConnection>) {
    this.free = size;
    this.connect = connect;
  }

  /** @param givesUp called if the caller has to wait; the wait ends when the promise that it returns is rejected */
  async take(givesUp: () => Promise<never> = () => new Promise(() => undefined)): Promise<ServerConnection> {
    if (this.free > 0) this.free -= 1;
    else
      await new Promise<void>((resolve, reject) => {
        this.waiting.add(resolve);
        givesUp().catch((error: Error) => this.waiting.delete(resolve) && reject(error));
      });
    for (let idle = this.idle.pop(); idle !== undefined; idle = this.idle.pop()) if (idle.isOpen) return idle;
    try {
      return await this.connect();
    } catch (error) {
      this.release();
      throw error;
    }
  }

  /** @param connection closed, or outside of any transaction */
  giveBack(connection: ServerConnection): void {
    if (connection.isChanged) connection.close();
    if (connection.isOpen) this.idle.push(connection);
    this.release();
  }

  /** After an error the connection is closed, since it may be inside a transaction. */
  async use<Result>(
    work: (connection: ServerConnection) => Promise<Result>,
    givesUp?: () => Promise<never>,
  ): Promise<Result> {
    const connection = await this.take(givesUp);
    try {
      return await work(connection);
    } catch (error) {
      connection.close();
      throw error;
    } finally {
      this.giveBack(connection);
    }
  }

  private release(): void {
    const [next] = this.waiting;
    if (next === undefined) this.free += 1;
    else {
      this.waiting.delete(next);
      next();
    }
  }
}
