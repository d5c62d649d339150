/**
 * A prepared branch is SQLite's one writer, so a write transaction without a ticket begins only while there is none
 * (docs/use/sqlite.md#taking-turns). A failed attempt keeps neither the file's lock nor the event loop.
 */

import {
  isLockedOut,
  withBusyTimeout,
  WriteClaim,
  WriteLock,
} from "../../../../runtime/databases/write-turns/index.ts";
import type { PreparedStatement, SqliteDatabase } from "../../packages/better-sqlite3.ts";
import { enclosingScope } from "../../core/context.ts";

/** Most waits end by themselves within this time, and need no claim. */
const CLAIM_AFTER_MS = 10;
const SHORTEST_CLAIM_MS = 10;
const LONGEST_CLAIM_MS = 200;
/** It needs no table, and leaves `changes()` alone. Under `auto_vacuum = INCREMENTAL` it may give up one unused page. */
const IDLE_WRITE = "PRAGMA main.incremental_vacuum(1)";

export class WriteTurn {
  private readonly database: SqliteDatabase;
  private readonly lock: WriteLock;
  private readonly own: WriteClaim;
  private readonly participant: WriteClaim;
  private held: PreparedStatement | undefined;
  private queryOnly: PreparedStatement | undefined;
  private attached: PreparedStatement | undefined;

  constructor(database: SqliteDatabase, file: string) {
    this.database = database;
    this.lock = new WriteLock(database, IDLE_WRITE);
    this.own = new WriteClaim(file, "application");
    this.participant = new WriteClaim(file, "participant");
  }

  get timeoutMs(): number {
    return this.lock.timeoutMs;
  }

  /** Within a transaction, the answer is that of its snapshot. SQLite lets it write only if that is the latest one. */
  get isBranchPrepared(): boolean {
    try {
      return (this.held ??= this.database.prepare("SELECT 1 FROM main.nemcon_held LIMIT 1")).get() !== undefined;
    } catch (thrown) {
      // No participant has served the file yet.
      if (String(thrown).includes("no such table")) return false;
      throw thrown;
    }
  }

  /** Whether SQLite refuses every write of the connection, which then needs no turn. */
  get isReadOnly(): boolean {
    const setting = (this.queryOnly ??= this.database.prepare("PRAGMA query_only")).get() as {
      readonly query_only: unknown;
    };
    return this.database.readonly || Number(setting.query_only) === 1;
  }

  /**
   * @param locksAttached whether attached files are locked too, as by BEGIN IMMEDIATE
   * @returns whether a write transaction has begun
   */
  tryBegin(waitedMs: number, locksAttached: boolean): boolean {
    const isLocked = locksAttached || !this.hasAttached ? this.tryLockAll() : this.lock.tryBegin() === null;
    let isNemconsTurn = true;
    try {
      isNemconsTurn = this.isBranchPrepared || this.yieldsToClaim(waitedMs);
    } finally {
      if (isLocked && isNemconsTurn) this.database.exec("ROLLBACK");
    }
    // The claim outlasts this wait by a share of it, which leaves time for the writers that have queued up behind.
    if (isNemconsTurn && waitedMs >= CLAIM_AFTER_MS)
      this.own.extend(Math.min(SHORTEST_CLAIM_MS + waitedMs / 2, LONGEST_CLAIM_MS));
    return isLocked && !isNemconsTurn;
  }

  /** The error of a write whose turn has not come, as better-sqlite3 has it. */
  busyError(): Error {
    const cause = this.isBranchPrepared ? ": a prepared transaction is undecided (see nemcon operator in-doubt)" : "";
    return Object.assign(new Error(`database is locked${cause}`), { name: "SqliteError", code: "SQLITE_BUSY" });
  }

  private get hasAttached(): boolean {
    this.attached ??= this.database.prepare("SELECT 1 FROM pragma_database_list WHERE seq > 1");
    return this.attached.get() !== undefined;
  }

  private tryLockAll(): boolean {
    try {
      withBusyTimeout(this.database, 0, () => this.database.exec("BEGIN IMMEDIATE"));
      return true;
    } catch (thrown) {
      if (isLockedOut(thrown)) return false;
      throw thrown;
    }
  }

  /** A claim never fails a write. Work in `service.outside` ignores it, since the claimant may be waiting for that work. */
  private yieldsToClaim(waitedMs: number): boolean {
    return this.participant.isActive && waitedMs < this.timeoutMs / 2 && enclosingScope()?.isClosed !== false;
  }
}
