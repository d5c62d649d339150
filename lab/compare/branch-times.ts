/** How long branches were in doubt, out of a trace. */

import type { TraceEvent } from "../../trace/index.ts";

/** One branch that voted yes. Times are calendar milliseconds. */
export interface BranchTimes {
  readonly transaction: string;
  readonly protocol: string;
  readonly node: string;
  /** When its yes was on the disk. From then on it can't end without the decision, and holds its locks. */
  readonly preparedMs: number;
  /** When it learned the decision; null: it had not by the end of the trace. */
  endedMs: number | null;
}

export class BranchWatch {
  readonly branches: BranchTimes[] = [];
  /** By node and transaction. */
  private readonly open = new Map<string, BranchTimes>();

  /** Notes the branches while somebody else reads the trace. */
  *notedFrom(events: Iterable<TraceEvent>): Generator<TraceEvent, void> {
    for (const event of events) {
      this.take(event);
      yield event;
    }
  }

  private take(event: TraceEvent): void {
    if (event.kind !== "step") return;
    const { node, transaction, protocol, atMs } = event;
    const key = `${node} ${transaction}`;
    if (!this.open.has(key) && prepares(event)) {
      const branch = { transaction, protocol, node, preparedMs: atMs, endedMs: null };
      this.open.set(key, branch);
      this.branches.push(branch);
    }
    const branch = this.open.get(key);
    if (!decides(event) || branch === undefined) return;
    branch.endedMs = atMs;
    this.open.delete(key);
  }
}

type Step = TraceEvent & { readonly kind: "step" };

export function prepares({ records }: Step): boolean {
  return records.some(({ kind }) => kind === "prepare" || kind === "paxos-prepare");
}

/** Under three-phase commit a participant that decides has committed, though it waits for acknowledgements. */
export function decides({ records, outcome }: Step): boolean {
  return (
    outcome !== null ||
    records.some(({ kind, decision }) => decision !== undefined || kind === "commit" || kind === "abort")
  );
}
