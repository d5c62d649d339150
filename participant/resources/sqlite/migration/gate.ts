/**
 * The participant's side of a migration. A vote looks for a migration while it holds SQLite's write lock, and a migration
 * takes that lock after it has announced itself. So each vote is either refused, or in the journal when the migration looks.
 */

import { existsSync, realpathSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import Database from "better-sqlite3";
import type { ResourceResult, TransactionId } from "../../../../protocols/index.ts";
import type { ResourceAnswer, ResourceCall } from "../../../../runtime/engine/index.ts";
import { migrationPhase } from "./lock.ts";

const POLL_MS = 50;
/** Clients repeat a conflict until their deadline, and meanwhile the transaction holds no locks at other participants. */
const REFUSAL = { reason: "CONFLICT", detail: "The database's schema is being migrated. Try again." } as const;
const NO: ResourceResult = { kind: "prepared", vote: "no", ...REFUSAL };

/** The row of `nemcon_meta` with the last incarnation that had a gate. */
export const GATED_KEY = "gated incarnation";

/** The row of `nemcon_meta` that each migration changes. An open branch may have had no call while a short one ran. */
export const MIGRATION_KEY = "last migration";

export class MigrationGate {
  private readonly file: string;
  private readonly abandon: (transaction: TransactionId) => void;

  /** @param abandon releases what a branch holds, when it votes no */
  constructor(file: string, abandon: (transaction: TransactionId) => void) {
    this.file = realpathSync(file);
    this.abandon = abandon;
  }

  /** Any other write could fail a migration tool's deferred transaction. @throws SQLITE_BUSY while the tool runs */
  refuseWrites(): void {
    if (migrationPhase(this.file) === "running") throw new Database.SqliteError("a migration runs", "SQLITE_BUSY");
  }

  /** Records that this incarnation stops its votes for a migration. */
  register(journal: Database.Database): void {
    journal
      .prepare(
        "INSERT OR REPLACE INTO main.nemcon_meta SELECT ?, value FROM main.nemcon_meta WHERE key = 'incarnation'",
      )
      .run(GATED_KEY);
  }

  /** @returns null: the calls may run */
  refuseCalls(calls: readonly ResourceCall[]): readonly ResourceAnswer[] | null {
    if (migrationPhase(this.file) === null || calls.some(({ request }) => request.act === "adopt")) return null;
    return calls.map(({ transaction, request }): ResourceAnswer => {
      if (request.act === "work") return { kind: "worked", item: request.item, ok: false, usable: false, ...REFUSAL };
      this.abandon(transaction);
      return NO;
    });
  }

  /** Called inside the journal's transaction. @returns null: the votes may be written */
  refuseVotes(transactions: readonly TransactionId[]): ReadonlyMap<TransactionId, ResourceResult> | null {
    if (migrationPhase(this.file) === null) return null;
    for (const transaction of transactions) this.abandon(transaction);
    return new Map(transactions.map((transaction) => [transaction, NO]));
  }
}

/** A start writes to the file and reads its schema, so it waits until a running migration has ended. */
export async function outwaitMigration(file: string, warn: (message: string) => void): Promise<void> {
  const isRunning = (): boolean => migrationPhase(existsSync(file) ? realpathSync(file) : file) === "running";
  if (isRunning()) warn(`${file} is being migrated. This participant starts when nemcon operator migrate has ended.`);
  while (isRunning()) await delay(POLL_MS);
}
