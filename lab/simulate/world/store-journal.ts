/**
 * The real journal of a store in a simulated cluster. Its process dies at the writes that a schedule names, and judges
 * are told about its rows.
 */

import type { Entry, Journal, TurnWrite } from "../../../runtime/engine/index.ts";
import { Crash, type CrashPoint, type JournalHooks, reachesDisk } from "./journal.ts";

export class StoreJournal implements Journal {
  private readonly journal: Journal;
  private readonly hooks: JournalHooks;
  /** Entries in memory that the next row will hold. */
  private waiting: Entry[] = [];

  constructor(journal: Journal, hooks: JournalHooks) {
    this.journal = journal;
    this.hooks = hooks;
  }

  transact(inside: () => TurnWrite): number {
    let write: TurnWrite = { entries: [], force: false };
    let crash: CrashPoint | null = null;
    const sequence = this.journal.transact(() => {
      write = inside();
      crash = this.hooks.crashAt(write.force);
      // An exception inside `transact` makes the journal roll everything back, as SQLite does when it finds half a
      // transaction.
      if (crash !== null && !reachesDisk(crash)) throw new Crash(crash.tail);
      return write;
    });
    this.tell(sequence, write);
    if (crash !== null) throw new Crash((crash as CrashPoint).tail);
    return sequence;
  }

  append(entries: readonly Entry[]): number {
    const sequence = this.journal.append(entries);
    this.waiting.push(...entries);
    this.hooks.appended(entries);
    return sequence;
  }

  flush(): void {
    this.journal.flush();
    this.tell(this.size.nextSequence - 1, { entries: [], force: false });
  }

  get size(): Journal["size"] {
    return this.journal.size;
  }

  get archive(): Journal["archive"] {
    return this.journal.archive;
  }

  get shortage(): Journal["shortage"] {
    return this.journal.shortage;
  }

  sequenceForBytes(bytes: number): number {
    return this.journal.sequenceForBytes(bytes);
  }

  private tell(sequence: number, { entries, force }: TurnWrite): void {
    const all = [...this.waiting, ...entries];
    this.waiting = [];
    if (all.length > 0) this.hooks.wrote({ sequence, entries: all, volatile: null }, force);
  }
}
