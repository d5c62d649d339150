/**
 * Forces a journal's commits on another thread, so that the nodes of one process do not wait for each other's disk. SQLite
 * then only writes a commit into its log, and still forces that log around each checkpoint. One fsync covers all commits
 * that precede its start. A power failure takes the others, on which nothing has relied (protocols §0.1, W1 and W2).
 */

import { assert } from "../../protocols/index.ts";
import { closeSync, fdatasync, fdatasyncSync, openSync } from "node:fs";

import type Database from "better-sqlite3";

import type { LaterJournal } from "../engine/index.ts";
import type { LastRow } from "./verify.ts";

export interface SyncListener {
  /** Called before anybody hears that the rows up to `end` are durable. @param beganMs by `performance.now()` */
  synced(end: LastRow, beganMs: number): void;
  /** The rows may or may not be durable, so the node has to end. */
  failed(error: unknown): void;
}

export class BackgroundSync implements LaterJournal {
  writtenCount = 0;
  durableCount = 0;
  durableSequence: number;
  /** SQLite locks other files than its log, so closing this descriptor drops no lock. */
  private readonly descriptor: number;
  private readonly listener: SyncListener;
  private readonly onDurables: (() => void)[] = [];
  private end: LastRow;
  private isSyncing = false;
  private isClosed = false;

  /** @param end the last row, which has to be durable */
  constructor(database: Database.Database, end: LastRow, listener: SyncListener) {
    this.descriptor = openSync(`${database.name}-wal`, "r+");
    database.pragma("synchronous = NORMAL");
    this.listener = listener;
    this.end = end;
    this.durableSequence = end.sequence;
  }

  onDurable(listener: () => void): void {
    this.onDurables.push(listener);
  }

  /** The file's lock keeps other processes from taking the journal over. */
  confirm(): void {}

  /** To be called after each commit. */
  wrote(end: LastRow): void {
    assert(!this.isClosed && end.sequence >= this.end.sequence, "an open journal only grows");
    this.end = end;
    this.writtenCount += 1;
    this.syncNext();
  }

  /** Forces what is left, and tells only the `SyncListener`. @param isSound false: a write has failed */
  close(isSound: boolean): void {
    this.isClosed = true;
    try {
      if (!isSound || this.durableCount === this.writtenCount) return;
      const beganMs = performance.now();
      fdatasyncSync(this.descriptor);
      this.listener.synced(this.end, beganMs);
    } finally {
      if (!this.isSyncing) closeSync(this.descriptor);
    }
  }

  private syncNext(): void {
    if (this.isSyncing || this.durableCount === this.writtenCount) return;
    const [count, end, beganMs] = [this.writtenCount, this.end, performance.now()];
    this.isSyncing = true;
    fdatasync(this.descriptor, (error) => {
      if (this.isClosed) return closeSync(this.descriptor);
      // No further fsync begins, since one after a failure may succeed without the lost pages.
      if (error !== null) return this.listener.failed(error);
      assert(
        count > this.durableCount && end.sequence >= this.durableSequence,
        "each fsync covers more than the one before",
      );
      this.listener.synced(end, beganMs);
      [this.durableCount, this.durableSequence, this.isSyncing] = [count, end.sequence, false];
      this.syncNext();
      for (const listener of this.onDurables) listener();
    });
  }
}
