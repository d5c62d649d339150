/**
 * Which messages may be deleted. Those that all consumers have taken are kept for a time, for consumers that start later.
 * If their space is needed, the oldest of all topics go first.
 */

import type { Clock } from "../../runtime/engine/index.ts";
import type { SqliteResource } from "../resources/sqlite/index.ts";
import type { Deliveries } from "./deliveries.ts";
import type { StoreLimits } from "./store-limits.ts";

export interface HandledMessagesOptions {
  readonly tables: Pick<SqliteResource["tables"], "topics" | "ageMs" | "rewoundAtMs">;
  readonly deliveries: Pick<Deliveries, "drainAdvancedTopics" | "takenByAll">;
  readonly limits: Pick<StoreLimits, "needsSpace" | "noteNothingToDelete">;
  readonly clock: Pick<Clock, "calendarMs">;
  /** How long after its commit a message is kept, in milliseconds. Default: a day. */
  readonly messageKeepMs?: number | undefined;
}

export interface Deletion {
  readonly topic: string;
  readonly through: number;
  /** Later commits stay, in milliseconds since 1970. */
  readonly untilMs: number;
}

const DAY_MS = 86_400_000;
/** A rewind is nearly always decided within this time. */
const REWIND_MS = 60_000;

export class HandledMessages {
  private readonly options: HandledMessagesOptions;
  private readonly keepMs: number;
  /** By topic whose first message all consumers have taken: when that was committed. */
  private readonly firstMs = new Map<string, number>();
  /** The topics whose entry there may be outdated. */
  private readonly changed = new Set<string>();

  constructor(options: HandledMessagesOptions) {
    this.options = options;
    this.keepMs = options.messageKeepMs ?? DAY_MS;
  }

  /** @returns what may be deleted now; null: nothing */
  next(): Deletion | null {
    const { tables, deliveries, limits, clock } = this.options;
    for (const topic of this.changed.union(deliveries.drainAdvancedTopics())) this.look(topic);
    this.changed.clear();
    const { topic, atMs } = this.oldest();
    if (topic === null) limits.noteNothingToDelete();
    const untilMs = limits.needsSpace ? Number.POSITIVE_INFINITY : clock.calendarMs() - this.keepMs;
    if (topic === null || atMs > untilMs || tables.ageMs < tables.rewoundAtMs + REWIND_MS) return null;
    this.changed.add(topic);
    return { topic, through: deliveries.takenByAll(topic), untilMs };
  }

  /** How long it is until the next message may be deleted, in milliseconds; infinite: there is none. */
  get dueInMs(): number {
    const leftMs = this.oldest().atMs + this.keepMs - this.options.clock.calendarMs();
    // The calendar may be set meanwhile.
    return Number.isFinite(leftMs) ? Math.min(leftMs, DAY_MS) : leftMs;
  }

  private look(topic: string): void {
    const { tables, deliveries } = this.options;
    const atMs = tables.topics.firstCommitMs(topic, deliveries.takenByAll(topic));
    if (atMs === null) this.firstMs.delete(topic);
    else this.firstMs.set(topic, atMs);
  }

  private oldest(): { readonly topic: string | null; readonly atMs: number } {
    let oldest: ReturnType<HandledMessages["oldest"]> = { topic: null, atMs: Number.POSITIVE_INFINITY };
    for (const [topic, atMs] of this.firstMs) if (atMs < oldest.atMs) oldest = { topic, atMs };
    return oldest;
  }
}
