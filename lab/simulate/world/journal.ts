/** A journal in memory. Forced rows are durable when `transact` returns; appended entries may be lost in a crash. */

import type { Archive, Entry, Journal, Shortage, TurnWrite } from "../../../runtime/engine/index.ts";
import { bytesOf, type Disk, type DiskRow, type Tail } from "./disk.ts";

/** Thrown through the engine when the process dies at this point. */
export class Crash extends Error {
  override readonly name = "Crash";
  readonly tail: Tail;

  constructor(tail: Tail) {
    super("the process died");
    this.tail = tail;
  }
}

/**
 * When the process dies in a write. `torn`: only a part of the row reached the disk, and the next start must discard
 * it. `failed`: the disk reported an error and the process stopped itself; the row is on the disk if `tail` is `kept`.
 */
export interface CrashPoint {
  readonly when: "before" | "torn" | "failed" | "after";
  readonly tail: Tail;
}

export interface JournalHooks {
  /** Called before each write. @returns where the process dies in it; null: it does not */
  crashAt(force: boolean): CrashPoint | null;
  wrote(row: DiskRow, force: boolean): void;
  appended(entries: readonly Entry[]): void;
  /** A planted bug: the row is reported as durable but is not. */
  lies(entries: readonly Entry[]): boolean;
  /** A planted bug: so many rows are dropped in addition to those that may be dropped. */
  readonly dropsTooMany?: number;
}

export function reachesDisk({ when, tail }: CrashPoint): boolean {
  return when === "after" || (when === "failed" && tail === "kept");
}

/** At every so-many-th row the disk is full at first: the write is rolled back and made again. */
const FULL_EVERY = 8;

export class FakeJournal implements Journal {
  private readonly disk: Disk;
  private readonly hooks: JournalHooks;
  private waiting: Entry[] = [];

  constructor(disk: Disk, hooks: JournalHooks) {
    this.disk = disk;
    this.hooks = hooks;
  }

  transact(inside: () => TurnWrite): number {
    const before = this.disk.image;
    if (this.disk.nextSequence % FULL_EVERY === 0) {
      inside();
      this.disk.image = before;
    }
    const { entries, force, dropBelow, archive } = inside();
    const crash = this.hooks.crashAt(force);
    if (crash !== null && !reachesDisk(crash)) {
      this.disk.image = before;
      // Appended entries would have been part of the same row.
      this.waiting = [];
      throw new Crash(crash.tail);
    }
    this.put(entries, force, this.hooks.lies(entries) ? before : null);
    if (dropBelow !== undefined) this.disk.drop(dropBelow + (this.hooks.dropsTooMany ?? 0));
    if (archive !== undefined) this.disk.archive(archive);
    if (crash !== null) throw new Crash(crash.tail);
    return this.disk.nextSequence - 1;
  }

  append(entries: readonly Entry[]): number {
    this.waiting.push(...entries);
    this.hooks.appended(entries);
    return this.disk.nextSequence;
  }

  flush(): void {
    if (this.waiting.length > 0) this.put([], false, null);
  }

  get size(): { firstSequence: number; nextSequence: number; bytes: number } {
    const { rows, nextSequence, bytes } = this.disk;
    return { firstSequence: rows[0]?.sequence ?? nextSequence, nextSequence, bytes };
  }

  /** Appended entries that the next row will hold. A crash may lose them. */
  get unwritten(): readonly Entry[] {
    return this.waiting;
  }

  get shortage(): Shortage | null {
    return this.disk.shortage;
  }

  get archive(): Archive {
    return this.disk.archived;
  }

  sequenceForBytes(bytes: number): number {
    let sum = 0;
    for (const row of this.disk.rows.toReversed()) {
      sum += bytesOf(row);
      if (sum > bytes) return row.sequence;
    }
    return this.size.firstSequence;
  }

  /** The process has ended. Appended entries were still written if `tail` is `kept`. */
  crash(tail: Tail): void {
    if (tail === "kept") this.flush();
    this.waiting = [];
    this.disk.crash(tail);
  }

  private put(entries: readonly Entry[], force: boolean, volatile: DiskRow["volatile"]): void {
    const all = [...this.waiting, ...entries];
    this.waiting = [];
    if (all.length === 0) return;
    this.hooks.wrote(this.disk.add(all, volatile), force);
  }
}
