/**
 * One side's claim on the next turn: an empty file beside the database, whose modification time is the claim's expiry. So
 * a claim needs no lock on the database, and lapses when its process dies. Only fairness relies on claims, never safety.
 *
 * While the application claims, the participant postpones new votes and reruns for up to a second, so that the prepared
 * branches end. The participant claims while it waits for the write lock, and for up to 2 seconds while a transaction
 * runs again after an outside write. A dead process's claim lapses at the latest after 250 ms.
 *
 * If a transaction loses to an outside write and does not run again, its client may repeat it as a new one. So for the
 * next 5 seconds every open transaction counts as a rerun.
 */

import { closeSync, openSync, rmSync, statSync, utimesSync } from "node:fs";

/** A later expiry stems from a clock that was set back. */
const LONGEST_MS = 1_000;

export class WriteClaim {
  private readonly path: string;

  /** @param database its path, without symbolic links */
  constructor(database: string, side: "participant" | "application") {
    this.path = `${database}-claim-${side}`;
  }

  get isActive(): boolean {
    return this.leftMs > 0;
  }

  /** Makes the claim last at least this long from now on. */
  extend(durationMs: number): void {
    if (this.leftMs >= durationMs) return;
    const expiry = (Date.now() + durationMs) / 1_000;
    unlessRefused(() => {
      closeSync(openSync(this.path, "a"));
      utimesSync(this.path, expiry, expiry);
    });
  }

  withdraw(): void {
    unlessRefused(() => rmSync(this.path, { force: true }));
  }

  private get leftMs(): number {
    const expiryMs = unlessRefused(() => statSync(this.path, { throwIfNoEntry: false }))?.mtimeMs ?? 0;
    const leftMs = expiryMs - Date.now();
    return leftMs > LONGEST_MS ? 0 : leftMs;
  }
}

/** On a full disk, or without rights in the folder, a side goes on without claims. */
function unlessRefused<Result>(act: () => Result): Result | undefined {
  try {
    return act();
  } catch {
    return undefined;
  }
}
