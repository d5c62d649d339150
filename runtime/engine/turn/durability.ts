/**
 * What may leave a node only when the rows written so far are durable, where a write ends later.
 *
 * Outside the turn this queue is applied where something leaves the node: in the coordinator's network
 * (`durableNetwork`), in the operator's calls (`durableCalls`), in status queries, and in a participant's control
 * messages and requests to its database.
 */

import { assert } from "../../../protocols/index.ts";
import type { LaterJournal } from "../ports.ts";

export class Durability {
  private readonly journal: LaterJournal | undefined;
  /** In the order in which they were added. `count` is the last write that `run` may rely on. */
  private readonly waiting: { readonly count: number; readonly run: () => void }[] = [];
  private isPaused = false;

  /** @param journal undefined: rows are durable when they are written */
  constructor(journal: LaterJournal | undefined) {
    this.journal = journal;
    journal?.onDurable(() => this.runThrough(journal.durableCount));
  }

  /** Holds everything back until `resume`, since the node's memory is ahead of a local journal (postponed-write.ts). */
  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    assert(this.isPaused, "only what was held back is resumed");
    this.isPaused = false;
    for (const { run } of this.waiting.splice(0)) this.after(run);
  }

  private runThrough(count: number): void {
    while ((this.waiting[0]?.count ?? Number.POSITIVE_INFINITY) <= count) this.waiting.shift()?.run();
  }

  /** Calls `run` when all rows written so far are durable, at once if they are; never before an earlier `run`. */
  after(run: () => void): void {
    const { journal, waiting } = this;
    assert(journal === undefined || journal.durableCount <= journal.writtenCount, "only written rows are durable");
    if (this.isPaused) waiting.push({ count: 0, run });
    else if (journal === undefined || (waiting.length === 0 && journal.writtenCount <= journal.durableCount)) run();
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
