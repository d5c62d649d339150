/** What may leave a node only when the rows written so far are durable, where its journal answers later. */

import type { LaterJournal } from "../ports.ts";

export class Durability {
  private readonly journal: LaterJournal | undefined;
  /** In the order in which they were added. `count` is the last write that `run` may rely on. */
  private readonly waiting: { readonly count: number; readonly run: () => void }[] = [];

  /** @param journal undefined: rows are durable when they are written */
  constructor(journal: LaterJournal | undefined) {
    this.journal = journal;
    journal?.onDurable(() => {
      while ((this.waiting[0]?.count ?? Number.POSITIVE_INFINITY) <= journal.durableCount) this.waiting.shift()?.run();
    });
  }

  /** Calls `run` when all rows written so far are durable, at once if they are; never before an earlier `run`. */
  after(run: () => void): void {
    const { journal, waiting } = this;
    if (journal === undefined || (waiting.length === 0 && journal.writtenCount <= journal.durableCount)) run();
    else waiting.push({ count: journal.writtenCount, run });
  }

  /** Resolves when all rows written so far are durable; never if the node ends before. */
  reached(): Promise<void> {
    return this.answer(undefined);
  }

  /** Resolves with a caller's answer when all rows written so far are durable, since it may rest on them. */
  answer<Answer>(answer: Answer): Promise<Answer> {
    return new Promise((resolve) => this.after(() => resolve(answer)));
  }

  /** Drops what waits, as a crash would. */
  close(): void {
    this.waiting.length = 0;
  }
}
