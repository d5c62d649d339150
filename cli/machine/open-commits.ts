/**
 * Checks the commits whose acknowledgements a backup lacks. A coordinator calls each of them heuristic, since a restored
 * participant may lack it. A restore of all journals has read every copy, so it can do the operator's check and `forget`.
 */

import { setTimeout as delay } from "node:timers/promises";
import { withCoordinator } from "../../node/client/connection/coordinator.ts";
import { using } from "../recovery/index.ts";
import type { RestoredJournal, RestoreProgress } from "./restore-progress.ts";

/** A type and not an interface, so that it is JSON to the compiler. */
export type CheckedCommits = {
  /** Open commits that the restored journals of all their participants have. */
  readonly settled: readonly string[];
  /** The transactions that still wait at a coordinator, such as heuristic ones. */
  readonly unsettled: readonly { readonly transaction: string; readonly state: string; readonly detail: string }[];
};

const POLL_MS = 50;
/** How long the restored participants may take to link with a coordinator. */
const LINK_MS = 30_000;
const REASON = "the restored journals of all its participants have the commit";

export class OpenCommits {
  private readonly progress: RestoreProgress;
  private readonly signal: AbortSignal;

  constructor(progress: RestoreProgress, signal: AbortSignal) {
    this.progress = progress;
    this.signal = signal;
  }

  /** Whether a coordinator's backup has this open commit, and the restored journals of all its participants have it. */
  isComplete(transaction: string): boolean {
    return this.progress.journals.some((journal) =>
      this.amongRestored(journal)
        .get(transaction)
        ?.every(({ commits }) => commits.includes(transaction)),
    );
  }

  /** @param coordinators the addresses of the restored coordinators by name; their participants must be running */
  async settle(coordinators: ReadonlyMap<string, string>): Promise<CheckedCommits> {
    const settled: string[] = [];
    const unsettled: CheckedCommits["unsettled"][number][] = [];
    for (const [name, address] of coordinators) {
      const journal = this.progress.journals.find(({ report }) => report.service === name);
      await this.untilEnded(address, journal === undefined ? [] : [...this.amongRestored(journal).keys()]);
      await using(this.signal, address, async (operator) => {
        for (const { transaction, state, detail } of (await operator.list()).transactions)
          if (state === "heuristic" && this.isComplete(transaction)) {
            await operator.forget(transaction, REASON);
            settled.push(transaction);
          } else unsettled.push({ transaction, state, detail });
      });
    }
    return { settled, unsettled };
  }

  /** The open commits whose participants were all restored, with those participants. */
  private amongRestored({ openCommits }: RestoredJournal): Map<string, RestoredJournal[]> {
    const commits = new Map<string, RestoredJournal[]>();
    for (const [transaction, participants] of Object.entries(openCommits)) {
      const restored = this.progress.journals.filter(({ formerNode }) => participants.includes(formerNode));
      if (restored.length === participants.length) commits.set(transaction, restored);
    }
    return commits;
  }

  private untilEnded(address: string, transactions: readonly string[]): Promise<void> {
    const { signal } = this;
    const endMs = performance.now() + LINK_MS;
    return withCoordinator(signal, address, async (coordinator, caller) => {
      for (const transaction of transactions)
        while (performance.now() < endMs && (await coordinator.get(caller, transaction)).state === "committing")
          await delay(POLL_MS, null, { signal });
    });
  }
}
