/**
 * The free space of the disk under a journal. Below a limit the node accepts no new transactions: the rest of the disk,
 * and the unused part of the write-ahead log, are reserved for transactions that are already prepared.
 */

import { existsSync, statfsSync, statSync } from "node:fs";
import { dirname } from "node:path";

import type Database from "better-sqlite3";

import type { Shortage } from "../engine/index.ts";
import { NemconError, type Reason } from "../base/errors/index.ts";

const MIB = 1024 * 1024;
/** More than a start writes when the log has no unused part. */
const START_BYTES = MIB;
/** Errors that can be caused by a full disk, although they do not say so. */
const ofDisk: ReadonlySet<Reason> = new Set<Reason>(["DIRECTORY_UNWRITABLE", "DATABASE_UNUSABLE", "WRITE_FAILED"]);

const PLENTY_BYTES = 256 * MIB;
/** Time between two checks of the disk during turns, in milliseconds: a check takes about as long as a turn. */
const LOOK_MS = 10;

export class Space {
  private readonly database: Database.Database;
  private readonly logBytes: number;
  private readonly keepBytes: number;
  private readonly pages: Database.Statement<[], number>;
  private readonly pageBytes: number;
  private lookedMs = -Infinity;
  private found: Shortage | null = null;

  /** @param logBytes the size to which the write-ahead log is extended */
  constructor(database: Database.Database, logBytes: number) {
    this.database = database;
    this.logBytes = logBytes;
    this.keepBytes = Math.max(MIB, Math.floor(logBytes / 4));
    this.pages = database.prepare<[], number>("PRAGMA page_count").pluck();
    this.pageBytes = Number(database.pragma("page_size", { simple: true }));
  }

  /** The result of the last check; null: there is space for new transactions. */
  get shortage(): Shortage | null {
    return this.found;
  }

  /** Bytes that may be used only to make the log faster, so that enough is left for data. */
  get spareBytes(): number {
    const free = freeBytes(this.database.name);
    return Math.max(0, Math.min(free / 2, free - 2 * this.keepBytes));
  }

  /** Whether more is free than any turn writes. */
  get isPlentiful(): boolean {
    return freeBytes(this.database.name) > PLENTY_BYTES;
  }

  lookNowAndThen(): void {
    if (performance.now() - this.lookedMs >= LOOK_MS) this.look();
  }

  look(): void {
    this.lookedMs = performance.now();
    const free = freeBytes(this.database.name);
    // A shortage ends only at twice the limit, so that it does not start and end with each turn.
    const wanted = this.found === null ? this.keepBytes : 2 * this.keepBytes;
    // The database will grow by the pages in the log at most. With this much free space that need not be counted.
    const left = free >= wanted + 2 * this.logBytes ? free : free - this.debtBytes();
    this.found = left >= wanted ? null : { freeBytes: Math.max(0, left), wantedBytes: 2 * this.keepBytes };
  }

  /** By how much the database will grow when the log's pages are moved into it. */
  private debtBytes(): number {
    const { size } = statSync(this.database.name);
    return Math.max(0, (this.pages.get() ?? 0) * this.pageBytes - size);
  }
}

/**
 * Whether a start failed because the disk is full. SQLite and the system report that as many different errors, such as
 * files that can't be created or shared memory that can't grow.
 */
export function lacksSpace(file: string, thrown: unknown): boolean {
  const isOfDisk = !(thrown instanceof NemconError) || ofDisk.has(thrown.reason);
  return isOfDisk && existsSync(dirname(file)) && freeBytes(file) < START_BYTES;
}

/** The free space on a file's disk; Infinity: the file system does not report it. */
function freeBytes(file: string): number {
  const { blocks, bavail, bsize } = statfsSync(dirname(file));
  return blocks === 0 ? Infinity : bavail * bsize;
}
