/** How long branches were in doubt, out of a trace. */

import type { TraceEvent } from "../../protocols/trace/index.ts";

/** One branch that voted yes. Times are calendar milliseconds. */
export interface BranchTimes {
  readonly transaction: string;
  readonly protocol: string;
  readonly node: string;
  /** When its yes was on the disk. From then on it can't end without the decision, and holds its locks. */
  readonly preparedMs: number;
  /** When it learned the decision, if that was before its end. A database server applies the decision later. */
  learnedMs?: number;
  /** When it had applied and recorded the decision; null: it had not by the end of the trace. */
  endedMs: number | null;
}

export class BranchWatch {
  readonly branches: BranchTimes[] = [];
  /** By node and transaction. */
  private readonly open = new Map<string, BranchTimes>();
  private readonly latestMs = new Map<string, number>();

  /** Notes the branches while somebody else reads the trace. */
  *notedFrom(events: Iterable<TraceEvent>): Generator<TraceEvent, void> {
    for (const event of events) {
      if (event.kind === "start") this.endUntilAdopted(event.node);
      this.take(event);
      this.latestMs.set(event.node, event.atMs);
      yield event;
    }
  }

  /** A step is traced before its record is durable, so a branch outlives its process only if the next one adopts it. */
  private endUntilAdopted(node: string): void {
    for (const branch of this.open.values())
      if (branch.node === node) branch.endedMs ??= this.latestMs.get(node) ?? branch.preparedMs;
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
    if (branch === undefined) return;
    if (event.resource.includes("adopt") || prepares(event)) {
      branch.endedMs = null;
      delete branch.learnedMs;
    }
    if (!decides(event)) {
      if (event.resource.includes("commit") || event.resource.includes("abort")) branch.learnedMs ??= atMs;
      return;
    }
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
