/**
 * What a participant does with messages and keys by itself: messages with a delay get their positions when their time has
 * come, and held ones when the branch before them has aborted; old messages that all consumers have taken are deleted,
 * and so are old keys. Each step is one short transaction of the journal, since votes and commits wait for it.
 */

import { CLOSING_WAIT_MS, type Clock, type Journal, type Scheduler } from "../../runtime/engine/index.ts";
import type { Deliveries } from "./deliveries.ts";
import type { HandledMessages } from "./handled-messages.ts";
import type { SqliteResource } from "../resources/sqlite/index.ts";
import type { TableChange } from "../tables/index.ts";

export interface UpkeepOptions {
  readonly journal: Pick<Journal, "transact" | "tryLock" | "shortage">;
  readonly tables: SqliteResource["tables"];
  readonly deliveries: Deliveries;
  readonly handled: HandledMessages;
  readonly clock: Pick<Clock, "calendarMs">;
  readonly scheduler: Pick<Scheduler, "after">;
  /** How long a key is kept, in milliseconds in which the participant runs. Default: a day. */
  readonly keyKeepMs?: number | undefined;
}

const DAY_MS = 86_400_000;
/** How long messages that were taken may wait for their deletion, so that many are deleted at once. */
const PAUSE_MS = 1_000;
/** The pause if there is more to do. */
const SHORT_PAUSE_MS = 20;
/** How much of the participant's age a crash may lose, in milliseconds: delayed messages come later by as much. */
const UNSAVED_MS = 10_000;
/** The same if only keys depend on it, which are kept for longer by as much. */
const UNSAVED_FOR_KEYS_MS = 600_000;

export class Upkeep {
  private readonly options: UpkeepOptions;
  private readonly keyKeepMs: number;
  private timer: { cancel(): void } | null = null;
  private dueMs = Number.POSITIVE_INFINITY;
  private isClosed = false;
  /** From then on the tables are there. */
  private hasRun = false;

  constructor(options: UpkeepOptions) {
    this.options = options;
    this.keyKeepMs = options.keyKeepMs ?? DAY_MS;
    this.plan(PAUSE_MS);
  }

  /** Changes of nemcon's own tables are committed, or a branch has aborted: there may be something to do before the next look. */
  committed(changes: readonly TableChange[]): void {
    const { ageMs, order } = this.options.tables;
    if (order.hasDue && ageMs < this.dueMs) this.plan(0);
    for (const change of changes) {
      // The age is saved during a long delay, or a crash would begin that anew.
      const delayMs = (change.table === "messages" && Math.min(change.message.delayMs, UNSAVED_MS)) || PAUSE_MS;
      if (ageMs + delayMs < this.dueMs) this.plan(delayMs);
    }
  }

  /** Work was refused for lack of space. */
  makeRoom(): void {
    if (this.options.tables.ageMs + SHORT_PAUSE_MS < this.dueMs) this.plan(SHORT_PAUSE_MS);
  }

  /** Writes the participant's age, which counts from there after the next start. */
  close(): void {
    this.timer?.cancel();
    this.isClosed = true;
    if (this.hasRun && this.options.journal.shortage === null) this.tryWrite(() => undefined, CLOSING_WAIT_MS);
  }

  private plan(delayMs: number): void {
    if (this.isClosed) return;
    this.timer?.cancel();
    this.dueMs = this.options.tables.ageMs + delayMs;
    if (delayMs === Number.POSITIVE_INFINITY) return;
    this.timer = this.options.scheduler.after(Math.max(1, Math.ceil(delayMs)), () => this.run());
  }

  private run(): void {
    this.hasRun = true;
    const { journal, tables } = this.options;
    // What little space is left is for transactions that are under way.
    const hasMore = journal.shortage === null && this.step();
    if (hasMore) return this.plan(SHORT_PAUSE_MS);
    const { ageMs, topics, keys } = tables;
    const times = [
      tables.order.hasDue ? ageMs : never(topics.nextDueMs),
      never(keys.oldestMs) + this.keyKeepMs,
      ageMs + Math.max(PAUSE_MS, this.options.handled.dueInMs),
      ageMs + this.mostUnsavedMs - tables.unsavedAgeMs,
    ];
    this.plan(Math.max(journal.shortage === null ? 0 : PAUSE_MS, Math.min(...times) - ageMs));
  }

  /** How much of the participant's age may be lost now. */
  private get mostUnsavedMs(): number {
    const { topics, keys, hasLeases } = this.options.tables;
    if (topics.nextDueMs !== null || hasLeases) return UNSAVED_MS;
    return keys.oldestMs === null ? Number.POSITIVE_INFINITY : UNSAVED_FOR_KEYS_MS;
  }

  /** @returns whether there may be more to do */
  private step(): boolean {
    const { tables, deliveries, handled, clock } = this.options;
    const { topics, keys, ageMs } = tables;
    const oldMs = Math.floor(ageMs - this.keyKeepMs);
    const taken = handled.next();
    const isDue = never(topics.nextDueMs) <= ageMs;
    const hasOldKeys = never(keys.oldestMs) <= oldMs;
    const releases = tables.order.due();
    if (taken === null && !isDue && !hasOldKeys && releases.length === 0) {
      return tables.unsavedAgeMs >= this.mostUnsavedMs && !this.tryWrite(() => undefined);
    }
    let placed: readonly string[] = [];
    const isWritten = this.tryWrite(() => {
      if (isDue || releases.length > 0) placed = topics.placeDue(ageMs, releases);
      if (hasOldKeys) keys.deleteOld(oldMs, clock.calendarMs());
      if (taken !== null) topics.deleteThrough(taken.topic, taken.through, taken.untilMs);
    });
    if (!isWritten) return true;
    tables.order.placedDue();
    for (const topic of new Set(placed)) deliveries.wake(topic);
    return true;
  }

  /** @returns false: another program has the file locked */
  private tryWrite(change: () => void, waitMs = 0): boolean {
    const { journal, tables } = this.options;
    if (journal.tryLock?.("transact", waitMs) === false) return false;
    journal.transact(() => {
      change();
      tables.saveAge();
      return { entries: [], force: false };
    });
    return true;
  }
}

function never(ageMs: number | null): number {
  return ageMs ?? Number.POSITIVE_INFINITY;
}
