/** A simulated journal that answers later: a row reaches the disk some time after it was written, or never. */

import type { Archive, Entry, Journal, LaterJournal, Shortage, TurnWrite } from "../../../runtime/engine/index.ts";
import type { Disk } from "./disk.ts";
import { FakeJournal, type JournalHooks } from "./journal.ts";

const unwatched: JournalHooks = {
  crashAt: () => null,
  wrote: () => undefined,
  appended: () => undefined,
  lies: () => false,
};

export class FakeLaterJournal implements Journal, LaterJournal {
  readonly later: LaterJournal = this;
  /** What the process has written, durable or not. */
  private readonly written: Journal;
  private readonly durable: Journal;
  private readonly soon: (run: () => void) => void;
  private readonly underWay: ((journal: Journal) => unknown)[] = [];
  private readonly listeners: (() => void)[] = [];

  /** @param durable writes to `disk` @param soon runs a function after some time, unless the process has ended */
  constructor(disk: Disk, durable: Journal, soon: (run: () => void) => void) {
    this.written = new FakeJournal(disk.copy(), unwatched);
    this.durable = durable;
    this.soon = soon;
  }

  get isIdle(): boolean {
    return this.underWay.length === 0;
  }

  transact(inside: () => TurnWrite): number {
    const write = inside();
    return this.write((journal) => journal.transact(() => write));
  }

  append(entries: readonly Entry[]): number {
    return this.write((journal) => journal.append(entries));
  }

  flush(): void {
    this.write((journal) => journal.flush());
  }

  private write<Result>(write: (journal: Journal) => Result): Result {
    this.underWay.push(write);
    this.soon(() => {
      this.underWay.shift()?.(this.durable);
      for (const listener of this.listeners) listener();
    });
    return write(this.written);
  }

  onDurable(listener: () => void): void {
    this.listeners.push(listener);
  }

  /** A simulated journal has no other writer. */
  confirm(): void {}

  get writtenCount(): number {
    return this.written.size.nextSequence - 1;
  }

  get durableCount(): number {
    return this.durableSequence;
  }

  get durableSequence(): number {
    return this.durable.size.nextSequence - 1;
  }

  get size(): Journal["size"] {
    return this.written.size;
  }

  get archive(): Archive {
    return this.written.archive;
  }

  get shortage(): Shortage | null {
    return this.durable.shortage;
  }

  sequenceForBytes(bytes: number): number {
    return this.written.sequenceForBytes(bytes);
  }
}
