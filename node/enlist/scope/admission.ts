/** One call of `service.transact` at its gate: it waits there before it begins, without a ticket or a lock. */

import type { Transacted } from "../../client/index.ts";
import type { TransactDeadline } from "../../../runtime/base/values/index.ts";
import type { EnlistedPool } from "../core/scope-ports.ts";
import { enterGate } from "./enter-gate.ts";
import type { Place } from "../gate/gate.ts";

/** A transaction that fails with less than this share of its time left has failed for lack of time. */
const LATE_SHARE = 0.1;

/** How long a begin keeps its place while it waits for its key. The key's holder may need that place to finish. */
const KEY_WAIT_MS = 100;

export class TransactAdmission {
  readonly step: number;
  private readonly pool: EnlistedPool;
  private admittedMs = 0;
  /** null: it has not been admitted. */
  private deadline: TransactDeadline | null = null;
  private place: Place | null = null;
  private runs = 0;
  private readonly hasKey: boolean;
  private keyTimer: NodeJS.Timeout | undefined;

  constructor(pool: EnlistedPool, step: number, hasKey = false) {
    this.hasKey = hasKey;
    this.pool = pool;
    this.step = step;
  }

  get leftMs(): number {
    return this.deadline?.leftMs ?? Number.POSITIVE_INFINITY;
  }

  /** @throws NemconError OVERLOADED; the reason of the deadline's signal */
  async enter(deadline: TransactDeadline): Promise<void> {
    const { signal, leftMs } = deadline;
    const onCancel = (listener: (reason: unknown) => void): (() => void) => {
      const cancel = (): void => listener(signal?.reason);
      signal?.addEventListener("abort", cancel);
      return () => signal?.removeEventListener("abort", cancel);
    };
    this.place = await enterGate(this.pool, { kind: "begin", step: this.step, leftMs, transaction: null, onCancel });
    if (!this.place.hasConnection) this.takePlace()?.free();
    else if (this.hasKey) this.keyTimer = setTimeout(() => this.takePlace()?.free(), KEY_WAIT_MS);
    this.admittedMs = performance.now();
    this.deadline = deadline;
  }

  /** Work that begins with anything but a statement may not need a connection for a long time, so its place is freed. */
  noteRun(): void {
    this.runs += 1;
    if (this.runs > 1) this.pool.gate.counts.reruns += 1;
    else setImmediate(() => this.takePlace()?.free());
  }

  /** @returns the place with which it was admitted; null: that is taken or free */
  takePlace(): Place | null {
    const { place } = this;
    this.place = null;
    clearTimeout(this.keyTimer);
    return place;
  }

  noteEnd(kind: Transacted<unknown>["kind"] | "threw", hasMetOverload: boolean): void {
    if (this.deadline === null) return;
    this.takePlace()?.free();
    this.pool.gate.counts.outcomes[kind === "forgotten" ? "unknown" : kind] += 1;
    const isLate = this.leftMs < this.deadline.timeoutMs * LATE_SHARE;
    const hasFailedForLoad = kind !== "committed" && (isLate || hasMetOverload);
    this.pool.gate.noteEnd(hasFailedForLoad, performance.now() - this.admittedMs, this.deadline.timeoutMs);
  }
}
