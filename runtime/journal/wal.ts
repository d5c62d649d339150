/**
 * Keeps SQLite's write-ahead log fast and limited in size. A commit takes about half the time if the file need not
 * grow, since only data is forced then. So the file is extended at start. SQLite then overwrites it from its beginning
 * each time that a checkpoint has moved all pages into the database.
 */

import { statSync } from "node:fs";

import Database from "better-sqlite3";

import { isFull } from "./errors.ts";

interface WalState {
  readonly busy: number;
  /** Pages (frames) in the log, and how many of them are in the database; -1: there is no log. */
  readonly log: number;
  readonly checkpointed: number;
}

const FRAME_HEADER_BYTES = 24;
const ROW_BYTES = 1024 * 1024;
/** More than the sixteen pages, whatever their size, that the cache may hold back. */
const MAX_UNSPILLED_BYTES = 4 * ROW_BYTES;
/** How large the log may become before a checkpoint if the disk has no space to extend it. */
const LEAST_BYTES = ROW_BYTES;
/** The most turns between two checks of the log's length: a check takes some microseconds. */
const MAX_TURNS = 8;

export interface WalOptions {
  /** The size to which the file is extended. Checkpoints keep the used part below it, unless a reader blocks them. */
  readonly bytes: number;
  /** By how much the file may be extended now. Default: without limit. */
  readonly spareBytes?: () => number;
  /** Called once each time that a reader blocks checkpoints for long. */
  warn(message: string): void;
  /** Called when the next commit will overwrite the log from its beginning. */
  checkpointed(): void;
}

export class Wal {
  private readonly database: Database.Database;
  private readonly options: WalOptions;
  private readonly look: Database.Statement<[], WalState>;
  private readonly checkpoint: Database.Statement<[], WalState>;
  private readonly frameBytes: number;
  private limitFrames: number;
  private turnsToLook = 1;
  private turnsSinceLook = 0;
  private lastFrames = 0;
  /** Recent number of frames per turn. */
  private pace = 1;
  private retryAtFrames = 0;
  private warned = false;

  constructor(database: Database.Database, options: WalOptions) {
    this.database = database;
    this.options = options;
    this.frameBytes = pageBytes(database) + FRAME_HEADER_BYTES;
    this.limitFrames = this.framesFor(options.bytes);
    this.retryAtFrames = this.limitFrames;
    this.look = database.prepare("PRAGMA wal_checkpoint(NOOP)");
    this.checkpoint = database.prepare("PRAGMA wal_checkpoint(PASSIVE)");
  }

  /**
   * Extends the file, as far as the disk has space for it. To be called between transactions.
   *
   * @returns the file's length
   */
  extend(): number {
    const { database, options } = this;
    const length = walBytes(database);
    const spareBytes = options.spareBytes?.() ?? Infinity;
    const bytes = Math.min(options.bytes, length + spareBytes);
    if (length < bytes) this.spill(bytes);
    this.limitFrames = this.framesFor(Math.min(options.bytes, Math.max(walBytes(database), LEAST_BYTES)));
    this.retryAtFrames = Math.min(this.retryAtFrames, this.limitFrames);
    return walBytes(database);
  }

  /** Whether the file is too short, and the disk has space for the missing part now. */
  get mayExtend(): boolean {
    const missing = this.options.bytes - walBytes(this.database);
    return missing > 0 && (this.options.spareBytes?.() ?? Infinity) >= missing;
  }

  /**
   * Extends the log by a transaction that overflows a small cache and is rolled back. The database does not grow. It takes
   * a connection of its own: the rollback makes a connection read the schema again, with the triggers that it had hidden.
   */
  private spill(bytes: number): void {
    const database = new Database(this.database.name, { fileMustExist: true });
    try {
      for (const name of ["busy_timeout", "synchronous", "checkpoint_fullfsync"])
        database.pragma(`${name} = ${String(this.database.pragma(name, { simple: true }))}`);
      database.pragma("cache_size = 16");
      database.exec("BEGIN IMMEDIATE");
      database.exec("CREATE TABLE nemcon_extension (filler BLOB)");
      const fill = database.prepare("INSERT INTO nemcon_extension VALUES (zeroblob(?))");
      const rowBytes = Math.min(ROW_BYTES, bytes);
      // Some rows more than needed, since the pages in the cache do not reach the log.
      for (let left = bytes + MAX_UNSPILLED_BYTES; left > 0 && walBytes(database) < bytes; left -= rowBytes)
        fill.run(rowBytes);
    } catch (thrown) {
      // Another program used the space first. The log keeps the length that it reached.
      if (!isFull(thrown)) throw thrown;
    } finally {
      if (database.inTransaction) database.exec("ROLLBACK");
      database.close();
    }
  }

  /** To be called after each commit. Runs a checkpoint when enough of the log is used. @throws SqliteError */
  afterCommit(): void {
    this.turnsSinceLook += 1;
    if (this.turnsSinceLook < this.turnsToLook) return;
    const frames = this.look.get()?.log ?? 0;
    if (frames >= this.retryAtFrames) this.run();
    else this.plan(frames);
  }

  /**
   * Runs a checkpoint: moves all pages that no reader needs into the database. If the disk has no space for them they
   * stay in the log, which continues in its unused part, and the checkpoint is tried again later.
   *
   * @throws SqliteError
   */
  run(): void {
    const state = this.moved();
    if (state === undefined) return;
    if (state.checkpointed >= state.log) {
      // The next commit overwrites the log from its beginning.
      this.options.checkpointed();
      this.warned = false;
      this.retryAtFrames = this.limitFrames;
      this.plan(0);
      return;
    }
    this.retryAtFrames = state.log + Math.ceil(this.limitFrames / 4);
    this.plan(state.log);
    if (state.checkpointed < 0 || this.warned || state.log < 2 * this.limitFrames) return;
    this.warned = true;
    this.options.warn(
      `${this.database.name}-wal grows past ${this.options.bytes} bytes: another process has had a read transaction open on the database for a long time. ` +
        "Find it (on Linux: fuser -v with the file's name) and let it end its transaction; nothing is lost, but the file grows until then.",
    );
  }

  private moved(): WalState | undefined {
    try {
      return this.checkpoint.get();
    } catch (thrown) {
      if (!isFull(thrown)) throw thrown;
      const state = this.look.get();
      return state && { ...state, checkpointed: -1 };
    }
  }

  /** Frames in half of the file. The other half is for when a reader blocks checkpoints or the disk is full. */
  private framesFor(bytes: number): number {
    return Math.max(1, Math.floor(bytes / 2 / this.frameBytes));
  }

  /** Plans the next check: before the log can reach the next checkpoint at twice the recent pace. */
  private plan(frames: number): void {
    this.pace = Math.max(1, this.pace / 2, (frames - this.lastFrames) / Math.max(1, this.turnsSinceLook));
    const turns = Math.floor((this.retryAtFrames - frames) / (2 * this.pace));
    this.turnsToLook = Math.min(MAX_TURNS, Math.max(1, turns));
    this.turnsSinceLook = 0;
    this.lastFrames = frames;
  }
}

function walFile(database: string): string {
  return `${database}-wal`;
}

function walBytes(database: Database.Database): number {
  return statSync(walFile(database.name), { throwIfNoEntry: false })?.size ?? 0;
}

function pageBytes(database: Database.Database): number {
  return Number(database.pragma("page_size", { simple: true }));
}
