/**
 * Whether a backup has brought rows of the outbox back, which may have been sent since. Two fences in the journal count
 * such restores and those that the mover has dealt with, so the answer outlasts restarts and takeovers.
 */

import type Database from "better-sqlite3";
import type { FenceOperation } from "../../runtime/base/values/index.ts";
import type { StoredTables } from "../tables/index.ts";

const AT = "nemcon-outbox";
const RESTORED = "restored";
/** It is at least 1 once a mover has run. */
const SETTLED = "settled";

export class OutboxRestores {
  private readonly tables: Pick<StoredTables, "get">;

  constructor(tables: Pick<StoredTables, "get">) {
    this.tables = tables;
  }

  /** Whether a restore will know that this participant has an outbox. */
  get isRegistered(): boolean {
    return this.token(SETTLED) > 0;
  }

  get mustPark(): boolean {
    return this.token(RESTORED) > this.token(SETTLED);
  }

  /** The operation after which `mustPark` is true. */
  noting(): FenceOperation {
    return { kind: "fence", at: AT, lock: RESTORED, token: this.token(SETTLED) + 1 };
  }

  /** The operation after which `mustPark` is false, and `isRegistered` is true. */
  settling(): FenceOperation {
    return { kind: "fence", at: AT, lock: SETTLED, token: Math.max(1, this.token(RESTORED)) };
  }

  private token(lock: string): number {
    return this.tables.get("fences", { at: AT, lock })?.token ?? 0;
  }
}

/** Whether a mover has run on this journal. */
export function hasOutbox(database: Database.Database): boolean {
  if (database.prepare("SELECT 1 FROM main.sqlite_schema WHERE name = 'nemcon_fences'").get() === undefined)
    return false;
  return database.prepare("SELECT 1 FROM main.nemcon_fences WHERE at = ? AND lock = ?").get(AT, SETTLED) !== undefined;
}

/** Tells the next mover whether to park the outbox's rows. For the transaction of a journal's restore. */
export function settleOutbox(database: Database.Database, choice: "park" | "deliver"): void {
  const settled = "FROM main.nemcon_fences WHERE at = ? AND lock = ?";
  database
    .prepare(`INSERT OR REPLACE INTO main.nemcon_fences (at, lock, token) SELECT at, ?, token + ? ${settled}`)
    .run(RESTORED, choice === "park" ? 1n : 0n, AT, SETTLED);
}
