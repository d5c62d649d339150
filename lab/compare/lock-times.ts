/**
 * How long branches in SQLite held their locks, out of a trace: the participant itself keeps these locks. Unlike the time
 * in doubt, this includes the time before the vote.
 */

import type { TraceEvent } from "../../protocols/trace/index.ts";
import { decides, prepares } from "./branch-times.ts";

/** Times are calendar milliseconds. */
export interface LockTimes {
  readonly transaction: string;
  readonly protocol: string;
  readonly node: string;
  /** When the branch finished its first work, or voted yes. */
  readonly fromMs: number;
  /** null: it had not ended by the end of the trace. */
  untilMs: number | null;
}

export class LockTimeWatch {
  readonly locks: LockTimes[] = [];
  /** By node and transaction. */
  private readonly open = new Map<string, LockTimes>();
  private readonly voted = new WeakSet<LockTimes>();
  private readonly latestMs = new Map<string, number>();

  /** Notes the locks while somebody else reads the trace. */
  *notedFrom(events: Iterable<TraceEvent>): Generator<TraceEvent, void> {
    for (const event of events) {
      if (event.kind === "start") this.endWithProcess(event.node);
      if (event.kind === "step") this.take(event);
      this.latestMs.set(event.node, event.atMs);
      yield event;
    }
  }

  private take(step: TraceEvent & { readonly kind: "step" }): void {
    const { node, transaction, protocol, atMs, sends, resource } = step;
    const key = `${node} ${transaction}`;
    if (!this.open.has(key) && (prepares(step) || sends.includes("worked"))) {
      const begun = { transaction, protocol, node, fromMs: atMs, untilMs: null };
      this.open.set(key, begun);
      this.locks.push(begun);
    }
    const lock = this.open.get(key);
    if (lock === undefined) return;
    if (prepares(step)) this.voted.add(lock);
    if (resource.includes("adopt") || prepares(step)) lock.untilMs = null;
    if (decides(step) || (!this.voted.has(lock) && resource.includes("abort"))) this.end(key, lock, atMs);
  }

  /** A process ends without an event. A branch outlives it only if its vote was durable, so that the next one adopts it. */
  private endWithProcess(node: string): void {
    for (const [key, lock] of this.open) {
      if (lock.node !== node) continue;
      lock.untilMs ??= this.latestMs.get(node) ?? lock.fromMs;
      if (!this.voted.has(lock)) this.open.delete(key);
    }
  }

  private end(key: string, lock: LockTimes, atMs: number): void {
    lock.untilMs = atMs;
    this.open.delete(key);
  }
}
