/**
 * When one branch of a Promise.all throws, the ORM rolls back, and the other branches go on. What they send then looks like
 * the work that follows the rollback. Their sign is that the last statements before it overlapped on one loan.
 */

import type { DriverStatement } from "../core/ports.ts";

export class SurvivorWatch {
  private unfinished = 0;
  private hasOverlapped = false;
  private isRollingBack = false;
  private hasRolledBackOverlap = false;

  /** Whether code of a local transaction that was rolled back may still run. */
  get mayHaveSurvivors(): boolean {
    return this.isRollingBack || this.hasRolledBackOverlap;
  }

  /** To be called when the loan gets a statement, before its sender waits for the result. */
  note({ meaning, facts }: DriverStatement, result: Promise<unknown>): void {
    const isRollback = meaning.kind === "rollback" || facts.savepoint?.action === "rollback";
    const overlaps = this.unfinished > 0;
    this.hasRolledBackOverlap ||= isRollback ? overlaps || this.hasOverlapped : this.isRollingBack;
    this.hasOverlapped = overlaps;
    this.isRollingBack ||= isRollback;
    this.unfinished += 1;
    const finish = (): void => {
      this.unfinished -= 1;
      if (isRollback) this.isRollingBack = false;
    };
    result.then(finish, finish);
  }
}
