/** A run that is stopped, or fails, still reports what it has measured. */

export class EarlyEnd {
  /** null: the run goes on, or is complete. */
  why: string | null = null;
  /** The highest round with a complete measurement; 0: there is nothing to report. */
  rounds = 0;
  private readonly signal: AbortSignal;

  constructor(signal: AbortSignal) {
    this.signal = signal;
  }

  /** @returns null: the run has ended before or during the work @throws the work's error, if there is nothing to report */
  async attempt<Result>(work: () => Promise<Result>): Promise<Result | null> {
    if (this.why !== null) return null;
    try {
      return await work();
    } catch (thrown) {
      if (this.rounds === 0) throw thrown;
      const cause = this.signal.aborted
        ? ""
        : ` by an error (${thrown instanceof Error ? thrown.message : String(thrown)})`;
      this.why = `Stopped before the end${cause}: the report has only the measurements that were complete, so some rows may have fewer rounds.`;
      return null;
    }
  }
}
