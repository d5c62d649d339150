/** The journal that a running node writes: one row a turn, in the same transaction as the resource's changes. */

import { assert } from "../../protocols/index.ts";
import { existsSync, readFileSync } from "node:fs";
import type Database from "better-sqlite3";

import type {
  ArchiveChange,
  Entry,
  Journal,
  LaterJournal,
  Shortage,
  IncarnationStart,
  TurnWrite,
} from "../engine/index.ts";
import { CLOSING_WAIT_MS, lockRetryMs } from "../engine/index.ts";
import { NemconError } from "../base/errors/index.ts";
import { Durations } from "../base/telemetry/metrics/index.ts";
import { busyTimeoutMs, withBusyTimeout } from "../databases/write-turns/index.ts";
import { SqliteArchive } from "./archive.ts";
import { BackgroundSync } from "./background-sync.ts";
import { readEntries, readHeader, RowWriter } from "./codec.ts";
import {
  isBusy,
  isDiskTrouble,
  isFull,
  isTableDropped,
  messageOf,
  journalRefusedError,
  writeFailed,
} from "./errors.ts";
import { replayOf, type ReplayedRow } from "./load.ts";
import { JOURNAL_FORMAT, LACKING_FORMAT, MetaWriter, type Meta } from "./meta.ts";
import type { OpenFiles } from "./open-files.ts";
import type { JournalReadAhead } from "./read-ahead.ts";
import type { RowSizes } from "./sizes.ts";
import type { Space } from "./space.ts";
import { rowsOf, type LastRow } from "./verify.ts";
import type { Wal } from "./wal.ts";
import type { Witness } from "./witness.ts";

/** Lets a resource check, inside the transaction, whether what it computed before still holds. */
export interface TransactionHooks {
  /** Stands for BEGIN IMMEDIATE, also when only waiting entries are written. */
  begin?(): void;
  /** As `begin`, but it throws SQLITE_BUSY at once. Absent: no other program writes the file. */
  beginAtOnce?(): void;
  /** Called as soon as the write lock is released, unless the transaction will be tried again. */
  unlocked?(): void;
  /** Asked right after the transaction began. */
  valid(): boolean;
  /** Computes again, outside the transaction. Then `valid` is asked again. */
  renew(): void;
  /** Called right before each COMMIT, also when only waiting entries are written. */
  beforeCommit?(): void;
  /** Called when the transaction was rolled back and will be tried again, with everything written in it. */
  rolledBack?(): void;
}

/** Faults for tests and measurements: kill this process at a certain forced write, counted from 1. */
export interface JournalFaults {
  /** Right before COMMIT. */
  readonly killBeforeWrite?: number;
  /** Right after COMMIT returned, before anything else. */
  readonly killAfterWrite?: number;
  /** Writes are not forced: if the machine stops, durable votes and decisions may be lost. */
  readonly noSync?: true;
  /** While this file exists, each forced write takes so many milliseconds more as it says. */
  readonly slowWrites?: string;
}

/** Callbacks for errors, warnings and forced writes. */
export interface Hooks {
  /** Ends the process with `error.exitCode`: WRITE_FAILED, or JOURNAL_LOCKED if it gives up on another writer. */
  onFatal(error: NemconError): never;
  warn(message: string): void;
  /** Called after each forced write with the number of such writes in this process, and the row. */
  onForcedWrite(count: number, sequence: number): void;
}

/** Keeps what is written to a journal's file on other machines (runtime/journal/shared/holder.ts). */
export interface Replication extends LaterJournal {
  /** How long writes took to become durable. */
  readonly commitTimes: Durations;
  /** What was read of the file while this process followed it. */
  readonly readAhead?: JournalReadAhead | undefined;
  /** Called before the first write. @param sequence the journal's last row */
  attach(database: Database.Database, sequence: number): void;
  /** Called after each commit. */
  wrote(sequence: number): void;
  /** Called before the file is closed. */
  detach(): void;
}

interface Parts {
  readonly database: Database.Database;
  readonly meta: Meta;
  readonly end: LastRow;
  readonly sizes: RowSizes;
  readonly witness: Witness;
  readonly wal: Wal;
  readonly space: Space;
  /** null: the file is a cache, and no promise relies on it. */
  readonly files: OpenFiles | null;
  readonly hooks: Hooks;
  readonly faults: JournalFaults;
  readonly replication: Replication | undefined;
  readonly syncsInBackground: boolean;
  /** How often BEGIN is tried while another process writes; each try waits for SQLite's busy timeout. */
  readonly busyTries: number;
  /** true: the tries go on until the other writer has finished. */
  readonly outwaitsWriters: boolean;
  release(): void;
}

/** What a turn writes, in a form that can be written again after a rollback. */
interface Packed {
  readonly force: boolean;
  readonly archive: ArchiveChange | undefined;
  /** The last row after this write. `body` holds it if it is a new one, and is empty otherwise. */
  readonly after: LastRow;
  readonly body: Buffer;
  readonly keepFrom: number;
}

const NO_BYTES = Buffer.alloc(0);
/** When the waiting entries are larger than this, they are written at once. */
const MAX_WAITING_BYTES = 1024 * 1024;
/** How often in a row another process may change the schema between `renew` and BEGIN, without `outwaitsWriters`. */
const MAX_RENEWALS = 50;
/** While the disk is full: the time between two tries to write, and between two warnings, in milliseconds. */
const FULL_PAUSE_MS = 100;
const FULL_WARN_MS = 60_000;
/** While another process keeps the write lock: the tries between two warnings, which take a minute by default. */
const BUSY_WARN_TRIES = 24;
/** How often in a row SQLite may report a full disk although much space is free. */
const MAX_SPURIOUS_DISK_FULL = 2;
/** The number of first bytes that surely contain a row's header. */
const HEADER_BYTES_AT_MOST = 64;

export class SqliteJournal implements Journal {
  readonly database: Database.Database;
  readonly archive: SqliteArchive;
  private meta: Meta;
  private end: LastRow;
  private readonly parts: Parts;
  private readonly metaWriter: MetaWriter;
  private readonly row = new RowWriter();
  /** true: the next row was begun, and entries wait in it. */
  private begun = false;
  private guard: TransactionHooks | null = null;
  /** true: `tryLock` has begun the next write's transaction. */
  private hasLock = false;
  /** Since when `tryLock` fails, and how many busy timeouts have passed since then. */
  private lockedOut: { readonly sinceMs: number; readonly timeoutMs: number; tries: number } | null = null;
  private forced = 0;
  private readonly diskTimes = new Durations();
  readonly later: LaterJournal | undefined;
  private readonly background: BackgroundSync | undefined;
  /** By the clock of `performance.now()`. */
  readonly lastCommit = { beganMs: 0, endedMs: 0 };
  private state: "open" | "inside" | "dead" | "closed" = "open";
  private readonly begin: Database.Statement<[]>;
  private readonly commit: Database.Statement<[]>;
  private readonly rollback: Database.Statement<[]>;
  private readonly insert: Database.Statement<[number, Buffer]>;
  private readonly headOf: Database.Statement<[number], Buffer>;
  private readonly drop: Database.Statement<[number]>;

  constructor(parts: Parts) {
    const { database, meta, end } = parts;
    this.parts = parts;
    const failed = (error: unknown): never => this.fatal(writeFailed(database.name, "force its log", error));
    this.background = parts.syncsInBackground
      ? new BackgroundSync(database, end, {
          synced: (row, beganMs) => {
            this.noteCommitTime(beganMs);
            this.noteDurable(row);
          },
          failed,
        })
      : undefined;
    this.later = parts.replication ?? this.background;
    this.database = database;
    this.archive = new SqliteArchive(database, (message) => parts.hooks.warn(message));
    this.meta = meta;
    this.end = end;
    this.metaWriter = new MetaWriter(database);
    this.begin = database.prepare("BEGIN IMMEDIATE");
    this.commit = database.prepare("COMMIT");
    this.rollback = database.prepare("ROLLBACK");
    this.insert = database.prepare("INSERT INTO nemcon_journal (sequence, body) VALUES (?, ?)");
    this.headOf = database
      .prepare<[number], Buffer>(
        `SELECT substr(body, 1, ${HEADER_BYTES_AT_MOST}) FROM nemcon_journal WHERE sequence = ?`,
      )
      .pluck();
    this.drop = database.prepare("DELETE FROM nemcon_journal WHERE sequence < ?");
  }

  get log(): string {
    return this.meta.log;
  }

  get incarnation(): number {
    return this.meta.incarnation;
  }

  /** The starts of the latest incarnations, including this one. */
  get starts(): readonly IncarnationStart[] {
    return this.meta.starts;
  }

  /** The last durable row. Waiting entries are in no row. */
  get durableSequence(): number {
    return this.later?.durableSequence ?? this.end.sequence;
  }

  /** How long commits took, each of which waits for the disk or for the shared store. */
  get commitTimes(): Durations {
    return this.parts.replication?.commitTimes ?? this.diskTimes;
  }

  /** The number of commits in this process that the protocol forced. */
  get forcedWrites(): number {
    return this.forced;
  }

  /** The current sizes, not a copy, since the engine reads them for every transaction that ends. */
  get size(): { readonly firstSequence: number; readonly nextSequence: number; readonly bytes: number } {
    return this.parts.sizes;
  }

  get shortage(): Shortage | null {
    return this.parts.space.shortage;
  }

  /** Whether an earlier release has left votes in the database alone (participant/lacking-votes.ts). */
  get mayLackVotes(): boolean {
    return this.meta.format === LACKING_FORMAT;
  }

  /** Forces the records of those votes, and clears `mayLackVotes` in the same transaction. */
  addLackingVotes(entries: readonly Entry[]): void {
    assert(this.mayLackVotes, "only a journal that lacks votes is migrated");
    this.meta = { ...this.meta, format: JOURNAL_FORMAT };
    this.transact(() => {
      this.metaWriter.write(this.meta);
      return { entries, force: true };
    });
  }

  /** Checks the files and the free space, and extends the log if it can; to be called at intervals, also when idle. */
  lookAtDisk(): void {
    if (this.state !== "open") return;
    const { space, wal } = this.parts;
    this.checkFiles("check");
    try {
      space.look();
      if (space.shortage === null && wal.mayExtend) withBusyTimeout(this.database, 0, () => wal.extend());
    } catch (thrown) {
      // Another process is writing; the next call tries again.
      if (!isBusy(thrown)) this.fatal(writeFailed(this.database.name, "extend the log", thrown));
    }
  }

  /** All entries in the journal's rows, the oldest first. The loop may take many turns. */
  *entries(): Generator<Entry> {
    for (const { body } of rowsOf(this.database)) yield* readEntries(body);
  }

  /** All rows, the oldest first. Waiting entries are written before, except on a full disk. */
  rows(after?: number): Iterable<ReplayedRow> {
    if (this.shortage === null) this.flush();
    return replayOf(this.database, after);
  }

  sequenceForBytes(bytes: number): number {
    return this.parts.sizes.sequenceForBytes(bytes);
  }

  setGuard(guard: TransactionHooks): void {
    this.guard = guard;
  }

  append(entries: readonly Entry[]): number {
    const sequence = this.pack(entries);
    if (this.row.sizeBytes > MAX_WAITING_BYTES && this.tryLock("flush")) this.flush();
    return sequence;
  }

  flush(): void {
    if (this.begun) this.write(() => NOTHING, null);
    else if (this.hasLock) {
      this.hasLock = false;
      this.rollback.run();
      this.guard?.unlocked?.();
    }
  }

  tryLock(write: "transact" | "flush", waitMs = 0): boolean {
    const { guard } = this;
    if (guard?.beginAtOnce === undefined || this.hasLock || this.state !== "open") return true;
    this.checkFiles("beforeWrite");
    while (!this.lockAtOnce(guard, write)) {
      const waitedMs = this.noteLockedOut();
      if (waitedMs >= waitMs) return false;
      sleep(lockRetryMs(waitedMs));
    }
    this.lockedOut = null;
    return true;
  }

  /** @returns false: another program has the lock, or keeps changing the schema */
  private lockAtOnce(guard: TransactionHooks, write: "transact" | "flush"): boolean {
    try {
      for (let renewals = 0; renewals < 2; renewals += 1) {
        guard.beginAtOnce?.();
        this.hasLock = write === "flush" || guard.valid();
        if (this.hasLock) return true;
        this.rollback.run();
        withBusyTimeout(this.database, 0, () => guard.renew());
      }
    } catch (thrown) {
      if (this.database.inTransaction) this.rollback.run();
      // The write meets any other trouble again, and knows what to do about it.
      if (!isBusy(thrown)) return true;
    }
    guard.unlocked?.();
    return false;
  }

  /** @returns for how long the file has been locked */
  private noteLockedOut(): number {
    const nowMs = performance.now();
    const wait = (this.lockedOut ??= { sinceMs: nowMs, timeoutMs: busyTimeoutMs(this.database), tries: 0 });
    if (nowMs - wait.sinceMs >= (wait.tries + 1) * wait.timeoutMs) {
      wait.tries += 1;
      this.warnOfWait(this.otherWriter("database is locked"), wait.tries, "");
    }
    return nowMs - wait.sinceMs;
  }

  private warnOfWait({ message }: NemconError, tries: number, remark: string): void {
    if (tries === 1 || tries % BUSY_WARN_TRIES === this.parts.busyTries)
      this.parts.hooks.warn(`${message} This node waits (try ${tries}), and resumes automatically.${remark}`);
  }

  /** Errors from `inside` are rethrown after a rollback. A NemconError or a disk error stops the process. */
  transact(inside: () => TurnWrite): number {
    return this.write(inside, this.guard);
  }

  /** Closes the journal. Waiting entries are written first, unless the disk is full or the file stays locked. */
  close(): void {
    if (this.state === "closed") return;
    if (this.state === "open" && this.shortage === null && this.begun && this.tryLock("flush", CLOSING_WAIT_MS))
      this.flush();
    const isSound = this.state === "open";
    this.state = "closed";
    try {
      this.background?.close(isSound);
    } finally {
      this.parts.release();
    }
  }

  private write(inside: () => TurnWrite, guard: TransactionHooks | null): number {
    if (this.state !== "open") throw new Error(`the journal is ${this.state}`);
    if (!this.hasLock) this.checkFiles("beforeWrite");
    const before = this.end;
    let packed: Packed | null = null;
    const { force, keepFrom, after, body } = this.whenThereIsSpace((): Packed => {
      if (!this.hasLock) this.beginGuarded(guard);
      this.hasLock = false;
      const write = this.run(inside);
      packed ??= this.packed(write);
      this.writeAll(packed, before);
      return packed;
    });
    assert(!this.database.inTransaction, "a write leaves no transaction open");
    if (this.background === undefined) this.noteDurable(after);
    this.end = after;
    this.parts.replication?.wrote(after.sequence);
    this.background?.wrote(after);
    if (after !== before) this.parts.sizes.push(body.length);
    assert(this.parts.sizes.nextSequence === after.sequence + 1, "each row has its size");
    this.parts.sizes.dropBelow(keepFrom);
    this.afterwards("move the log into the database", () => this.parts.wal.afterCommit());
    this.afterwards("look at the disk", () => this.parts.space.lookNowAndThen());
    if (force) this.parts.hooks.onForcedWrite(this.forced, after.sequence);
    return after.sequence;
  }

  private noteDurable({ sequence, chain }: LastRow): void {
    // The witness must not note a row that went into a deleted log.
    this.checkFiles("check");
    this.afterwards("write the witness", () => this.parts.witness.write(this.meta.incarnation, sequence, chain));
  }

  private noteCommitTime(beganMs: number): void {
    this.lastCommit.beganMs = beganMs;
    this.lastCommit.endedMs = performance.now();
    this.diskTimes.add(this.lastCommit.endedMs - beganMs);
  }

  private checkFiles(method: "beforeWrite" | "check"): void {
    try {
      this.parts.files?.[method]();
    } catch (thrown) {
      this.fatal(thrown instanceof NemconError ? thrown : writeFailed(this.database.name, "check its files", thrown));
    }
  }

  /**
   * Repeats a write until the disk has space for it. The process blocks: the turn is half done, nothing of it may be
   * sent, and no other turn may run. This is rare, since new transactions are refused while some space is left.
   */
  private whenThereIsSpace<Result>(act: () => Result): Result {
    for (let [waitedMs, spurious] = [0, 0]; ; waitedMs += FULL_PAUSE_MS) {
      try {
        return act();
      } catch (thrown) {
        if (!isFull(thrown)) throw thrown;
        // With much free space, either it was freed just now, or the database can't grow and waiting is useless.
        spurious = this.parts.space.isPlentiful ? spurious + 1 : 0;
        if (spurious > MAX_SPURIOUS_DISK_FULL) this.fatal(writeFailed(this.database.name, "write a turn", thrown));
        if (this.database.inTransaction) this.rollback.run();
        this.guard?.rolledBack?.();
        if (waitedMs % FULL_WARN_MS === 0)
          this.parts.hooks.warn(
            `${this.database.name}: the disk is full to the last byte, and this node waits for space: ${messageOf(thrown)}. ` +
              "Nothing is lost, and the node resumes automatically. Free space on the disk; until then only SIGKILL ends this process.",
          );
        sleep(FULL_PAUSE_MS);
      }
    }
  }

  /** Packs what a turn writes. This happens once, also when the write has to be repeated. */
  private packed({ entries, force, archive, dropBelow = 0 }: TurnWrite): Packed {
    const before = this.end;
    if (!this.begun && entries.length === 0)
      return { force, archive, after: before, body: NO_BYTES, keepFrom: Math.min(dropBelow, before.sequence) };
    const sequence = this.pack(entries);
    const { body, checksum } = this.row.finish();
    this.begun = false;
    return { force, archive, after: { sequence, chain: checksum }, body, keepFrom: Math.min(dropBelow, sequence) };
  }

  private writeAll({ force, archive, after, body, keepFrom }: Packed, before: LastRow): void {
    assert(after === before || after.sequence === before.sequence + 1, "rows have no gaps");
    assert(keepFrom <= after.sequence, "the last row is never dropped");
    if (after !== before) this.attempt("write a row", () => this.insert.run(after.sequence, body));
    if (archive !== undefined) this.attempt("archive outcomes", () => this.archive.change(archive));
    if (keepFrom > this.parts.sizes.firstSequence) this.attempt("drop rows", () => this.dropBelow(keepFrom, before));
    this.attempt("note what is held", () => this.guard?.beforeCommit?.());
    this.commitTurn(force);
  }

  private run(inside: () => TurnWrite): TurnWrite {
    assert(
      this.database.inTransaction && this.state === "open",
      "a turn's changes run in the journal's own transaction",
    );
    this.state = "inside";
    try {
      return inside();
    } catch (thrown) {
      if (isDiskTrouble(thrown) || isTableDropped(thrown))
        this.fatal(writeFailed(this.database.name, "apply a transaction's changes", thrown));
      if (this.database.inTransaction) this.rollback.run();
      if (thrown instanceof NemconError) this.fatal(thrown);
      throw thrown;
    } finally {
      if (this.state === "inside") this.state = "open";
    }
  }

  /** Adds entries to the next row and returns its sequence. */
  private pack(entries: readonly Entry[]): number {
    const sequence = this.end.sequence + 1;
    if (!this.begun && entries.length > 0) {
      this.row.begin({ sequence, incarnation: this.meta.incarnation, chain: this.end.chain });
      this.begun = true;
    }
    for (const entry of entries) this.row.add(entry);
    return sequence;
  }

  /** Every COMMIT is synced to disk, at once or in the background; `force` only counts those that had to be, for tests that crash there. */
  private commitTurn(force: boolean): void {
    // SQLite rolls back by itself on some errors. If the resource then went on, half of the turn would commit.
    if (!this.database.inTransaction)
      this.fatal(
        writeFailed(this.database.name, "commit", new Error("SQLite had rolled the transaction back inside the turn")),
      );
    const { faults } = this.parts;
    if (force && faults.slowWrites !== undefined) injectDiskDelay(faults.slowWrites);
    if (force && faults.killBeforeWrite === this.forced + 1) killThisProcess();
    const beganMs = performance.now();
    this.attempt("commit", () => this.commit.run());
    this.guard?.unlocked?.();
    if (this.background === undefined) this.noteCommitTime(beganMs);
    if (!force) return;
    this.forced += 1;
    if (faults.killAfterWrite === this.forced) killThisProcess();
  }

  private dropBelow(sequence: number, before: LastRow): void {
    assert(sequence >= this.meta.anchor.sequence, "the first row never moves back");
    const chain =
      sequence > before.sequence ? before.chain : readHeader(this.headOf.get(sequence) ?? Buffer.alloc(0)).chain;
    this.drop.run(sequence);
    this.meta = { ...this.meta, anchor: { sequence, chain } };
    this.metaWriter.write(this.meta);
  }

  private beginGuarded(guard: TransactionHooks | null): void {
    this.beginTransaction();
    if (guard === null) return;
    for (let renewals = 0; !guard.valid(); renewals += 1) {
      this.attempt("roll back", () => this.rollback.run());
      if (renewals === MAX_RENEWALS && !this.parts.outwaitsWriters)
        this.fatal(
          this.otherWriter(`it changed the database ${MAX_RENEWALS} times in a row between two steps of this node`),
        );
      try {
        guard.renew();
      } catch (thrown) {
        // The BEGIN below waits for the other writer and reports it if it takes too long.
        if (!isBusy(thrown)) throw thrown;
      }
      this.beginTransaction();
    }
  }

  private beginTransaction(): void {
    for (let tries = 1; ; tries += 1) {
      try {
        if (this.guard?.begin === undefined) this.begin.run();
        else this.guard.begin();
        return;
      } catch (thrown) {
        if (isFull(thrown)) throw thrown;
        if (!isBusy(thrown)) this.fatal(writeFailed(this.database.name, "begin a transaction", thrown));
        const error = this.otherWriter(messageOf(thrown), thrown);
        const { busyTries, outwaitsWriters, hooks } = this.parts;
        if (!outwaitsWriters) {
          if (tries >= busyTries) this.fatal(error);
          hooks.warn(`${error.message} Trying again, ${tries} of ${busyTries}.`);
        } else this.warnOfWait(error, tries, " Until then only SIGKILL ends this process, which loses nothing.");
      }
    }
  }

  private otherWriter(what: string, cause?: unknown): NemconError {
    return journalRefusedError(
      "JOURNAL_LOCKED",
      this.database.name,
      `another process holds the database's write lock: ${what}. This node can't vote or decide until the lock is released. ` +
        "Look for an application, a shell or a backup with an open write transaction on this file (on Linux: fuser -v with its name).",
      cause,
    );
  }

  /** Runs maintenance after a commit. If the disk is full it is skipped, since the next commit does it again. */
  private afterwards(doing: string, act: () => void): void {
    try {
      this.attempt(doing, act);
    } catch (thrown) {
      if (!isFull(thrown)) throw thrown;
    }
  }

  /** @throws only errors that report a full disk; all others end the process */
  private attempt(doing: string, act: () => void): void {
    try {
      act();
    } catch (thrown) {
      if (isFull(thrown)) throw thrown;
      this.fatal(writeFailed(this.database.name, doing, thrown));
    }
  }

  private fatal(error: NemconError): never {
    this.state = "dead";
    return this.parts.hooks.onFatal(error);
  }
}

const NOTHING: TurnWrite = { entries: [], force: false };

function injectDiskDelay(file: string): void {
  if (!existsSync(file)) return;
  // A slow disk holds up the whole process, too.
  sleep(Number(readFileSync(file, "utf8")));
}

function sleep(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

function killThisProcess(): never {
  process.kill(process.pid, "SIGKILL");
  throw new Error("this process was killed");
}
