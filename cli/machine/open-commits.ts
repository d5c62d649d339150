/**
 * Checks the commits whose acknowledgements a backup lacks. A coordinator calls each of them heuristic, since a restored
 * participant may lack it. A restore of all journals has read every copy, so it can do the operator's check and `forget`.
 */

import { setTimeout as delay } from "node:timers/promises";
import { withCoordinator } from "../../client/connection/coordinator.ts";
import { using, type RestorePlan } from "../../recovery/index.ts";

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
  private readonly plans: RestorePlan[] = [];
  private readonly signal: AbortSignal;

  constructor(signal: AbortSignal) {
    this.signal = signal;
  }

  noteRestored(plan: RestorePlan): void {
    this.plans.push(plan);
  }

  /** Whether a coordinator's backup has this open commit, and the restored journals of all its participants have it. */
  isComplete(transaction: string): boolean {
    return this.plans.some((plan) => this.completeIn(plan).includes(transaction));
  }

  /** @param coordinators the addresses of the restored coordinators by name; their participants must be running */
  async settle(coordinators: ReadonlyMap<string, string>): Promise<CheckedCommits> {
    const settled: string[] = [];
    const unsettled: CheckedCommits["unsettled"][number][] = [];
    for (const [name, address] of coordinators) {
      const plan = this.plans.find(({ report }) => report.service === name);
      const complete = plan === undefined ? [] : this.completeIn(plan);
      await this.untilEnded(address, plan === undefined ? [] : [...this.amongRestored(plan).keys()]);
      await using(this.signal, address, async (operator) => {
        for (const { transaction, state, detail } of (await operator.list()).transactions)
          if (state === "heuristic" && complete.includes(transaction)) {
            await operator.forget(transaction, REASON);
            settled.push(transaction);
          } else unsettled.push({ transaction, state, detail });
      });
    }
    return { settled, unsettled };
  }

  private completeIn(coordinator: RestorePlan): string[] {
    return [...this.amongRestored(coordinator)].flatMap(([transaction, participants]) =>
      participants.every((participant) => hasCommit(participant, transaction)) ? transaction : [],
    );
  }

  /** The open commits whose participants were all restored by this run, with those participants. */
  private amongRestored({ copy }: RestorePlan): Map<string, RestorePlan[]> {
    const commits = new Map<string, RestorePlan[]>();
    for (const entry of copy.final) {
      if (entry.kind !== "record") continue;
      const { record } = entry;
      const isCommit = record.kind === "commit" || (record.kind === "decided" && record.decision === "commit");
      if (!isCommit) continue;
      const { participants } = record;
      const restored = this.plans.filter((plan) => participants.includes(plan.copy.meta?.node ?? ""));
      if (restored.length === participants.length) commits.set(entry.transaction, restored);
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

/** The operator's --decision proves nothing, and neither does a copy that can't be read to its end. */
function hasCommit({ copy, compared }: RestorePlan, transaction: string): boolean {
  return copy.damage === "" && (copy.has(transaction) || compared.prepared.get(transaction) === "commit");
}
