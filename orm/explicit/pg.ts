/** node-postgres, which has no transactions of its own. */

import { NemconError } from "../../runtime/errors/index.ts";
import {
  joinThrough,
  type Orm,
  type OrmWork,
  type RowsResult,
  type TicketHeader,
  type WithTicketOptions,
} from "../join.ts";

const LEVELS = ["read committed", "repeatable read", "serializable"] as const;

interface PgOptions {
  /** Default: the connection's. */
  readonly isolationLevel?: (typeof LEVELS)[number] | undefined;
}

interface PgClient {
  query(sql: string, values?: string[]): Promise<RowsResult & { readonly command: string }>;
  release(destroy?: boolean): void;
  on(event: "error", listener: () => void): unknown;
  off(event: "error", listener: () => void): unknown;
}

/** With both of pg's signatures, since the compiler pairs overloads from the last one. */
interface PgPool<Db> {
  connect(): Promise<Db>;
  connect(callback: never): void;
}

/**
 * Runs `work` between BEGIN and COMMIT on a connection of the pool, as a part of the transaction that gave the ticket.
 *
 * @returns what `work` returns @throws what `work` or pg throws; NemconError TICKET_REFUSED
 */
export function joinPg<Db extends PgClient, T>(
  pool: PgPool<Db>,
  ticket: TicketHeader,
  work: OrmWork<Db, T>,
  options?: WithTicketOptions<PgOptions>,
): Promise<T> {
  const orm: Orm<Db, PgOptions> = {
    transaction: (body, own) => inTransaction(pool, beginWith(own), body),
    rows: async (db, sql, value) => (await db.query(sql, [value])).rows,
    execute: (db, sql) => db.query(sql),
    guarded: (db, guard) => (guard.watch(db, "query"), db),
  };
  return joinThrough(orm, ticket, work, options);
}

function beginWith({ isolationLevel }: PgOptions = {}): string {
  if (isolationLevel === undefined) return "BEGIN";
  if (LEVELS.includes(isolationLevel)) return `BEGIN ISOLATION LEVEL ${isolationLevel}`;
  throw new NemconError("INVALID_REQUEST", `The option isolationLevel must be one of: ${LEVELS.join(", ")}.`);
}

async function inTransaction<Db extends PgClient>(
  pool: PgPool<Db>,
  begin: string,
  body: (db: Db) => Promise<unknown>,
): Promise<void> {
  const db = await pool.connect();
  let isBroken = false;
  const onBroken = (): void => void (isBroken = true);
  // The pool does not listen to a client that it has lent, and an error without a listener ends the process.
  db.on("error", onBroken);
  try {
    await db.query(begin);
    await body(db);
    if ((await db.query("COMMIT")).command === "ROLLBACK")
      throw new NemconError(
        "OPERATION_FAILED",
        "The transaction is aborted: its work caught an SQL error, and went on.",
      );
  } catch (thrown) {
    await db.query("ROLLBACK").catch(onBroken);
    throw thrown;
  } finally {
    db.release(isBroken);
    db.off("error", onBroken);
  }
}
