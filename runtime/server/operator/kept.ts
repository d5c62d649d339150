/** An answer that costs more the larger a node is, kept so that those who watch the node take little of its time. */

/** It is kept for so many times as long as it took to make: half a percent of the node's time. */
const FACTOR = 200;
const LONGEST_MS = 5_000;

export class KeptAnswer<Answer> {
  private readonly make: () => Answer;
  private readonly nowMs: () => number;
  private kept: { readonly answer: Answer; readonly untilMs: number } | null = null;

  constructor(make: () => Answer, nowMs: () => number = () => performance.now()) {
    this.make = make;
    this.nowMs = nowMs;
  }

  get(): Answer {
    const startMs = this.nowMs();
    if (this.kept !== null && startMs < this.kept.untilMs) return this.kept.answer;
    const answer = this.make();
    const endMs = this.nowMs();
    this.kept = { answer, untilMs: endMs + Math.min(LONGEST_MS, FACTOR * (endMs - startMs)) };
    return answer;
  }

  /** Somebody has changed what it tells, and expects to see that. */
  drop(): void {
    this.kept = null;
  }
}
