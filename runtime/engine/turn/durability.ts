/** What may leave a node only when the rows written so far are durable, where its journal answers later. */

import type { LaterJournal } from "../ports.ts";

export class Durability {
  private readonly journal: LaterJournal | undefined;
  /** In the order in which they were added. `sequence` is the last row that `run` may rely on. */
  private readonly waiting: { readonly sequence: number; readonly run: () => void }[] = [];

  /** @param journal undefined: rows are durable when they are written */
  constructor(journal: LaterJournal | undefined) {
    this.journal = journal;
    journal?.onDurable(() => {
      while ((this.waiting[0]?.sequence ?? Number.POSITIVE_INFINITY) <= journal.durableSequence)
        this.waiting.shift()?.run();
    });
  }

  /** Calls `run` when all rows written so far are durable, at once if they are; never before an earlier `run`. */
  after(run: () => void): void {
    const { journal, waiting } = this;
    if (journal === undefined || (waiting.length === 0 && journal.writtenSequence <= journal.durableSequence)) run();
    else waiting.push({ sequence: journal.writtenSequence, run });
  }

  /** Drops what waits, as a crash would. */
  close(): void {
    this.waiting.length = 0;
  }
}
