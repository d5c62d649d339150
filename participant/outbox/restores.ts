/**
 * Whether a backup has brought rows of the outbox back, which may have been sent since. Two fences in the journal count
 * such restores and those that the mover has dealt with, so the answer outlasts restarts and takeovers.
 */

import type Database from "better-sqlite3";
import type { FenceOperation } from "../../runtime/values/index.ts";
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

/**
 * For the transaction of a journal's restore.
 *
 * @returns what the next start does with the outbox's rows; null: the participant has no outbox
 */
export function settleOutbox(database: Database.Database, choice: "park" | "deliver"): "park" | "deliver" | null {
  const settled = database
    .prepare<[string, string], number | bigint>("SELECT token FROM main.nemcon_fences WHERE at = ? AND lock = ?")
    .pluck()
    .get(AT, SETTLED);
  if (settled === undefined) return null;
  database
    .prepare("INSERT OR REPLACE INTO main.nemcon_fences (at, lock, token) VALUES (?, ?, ?)")
    .run(AT, RESTORED, BigInt(settled) + (choice === "park" ? 1n : 0n));
  return choice;
}
