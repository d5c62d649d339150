/**
 * Tells those who wait for a lock when it is free: first the one who has waited for the longest time. Nothing here is
 * durable, and nothing depends on it: who gets the lock is decided when a transaction takes it
 * (participant/tables/operations.ts).
 */

import type { Scheduler } from "../../runtime/engine/index.ts";
import type { LockHolding } from "../../runtime/api/index.ts";
import type { StoredTables, TableChange } from "../tables/index.ts";

export interface LeaseQueueOptions {
  readonly tables: Pick<StoredTables, "get" | "ageMs" | "lastLostNumber">;
  readonly scheduler: Pick<Scheduler, "after">;
}

interface Waiter {
  /** The participant's age when it began to wait. */
  readonly since: number;
  tell(): void;
}

interface Queue {
  /** The one who has waited for the longest time is the first. */
  readonly waiters: Waiter[];
  /** How many are told next. It doubles while nobody takes the lock: those who were told may be gone. */
  next: number;
  /** Fires when the lock ends if it is not renewed, or when somebody who was told should have taken it. */
  timer: { cancel(): void };
}

/** How long those who were told have for taking the lock, before others are told. */
const TURN_MS = 250;

export class LeaseQueue {
  private readonly options: LeaseQueueOptions;
  private readonly queues = new Map<string, Queue>();
  /** Those who wait for a lock's next holder. */
  private readonly watchers = new Set<{ readonly lock: string; readonly after: number; tell(): void }>();

  constructor(options: LeaseQueueOptions) {
    this.options = options;
  }

  /** Resolves when it is the caller's turn, or after `timeoutMs`. @param waitedMs how long the caller has waited before */
  wait(lock: string, waitedMs: number, timeoutMs: number): Promise<void> {
    const { tables, scheduler } = this.options;
    return new Promise((resolve) => {
      const timeout = scheduler.after(timeoutMs, () => waiter.tell());
      const waiter: Waiter = {
        since: tables.ageMs - waitedMs,
        tell: () => {
          timeout.cancel();
          this.leave(lock, waiter);
          resolve();
        },
      };
      const known = this.queues.get(lock);
      const queue = known ?? { waiters: [], next: 1, timer: { cancel: () => undefined } };
      const place = queue.waiters.findIndex(({ since }) => since > waiter.since);
      queue.waiters.splice(place < 0 ? queue.waiters.length : place, 0, waiter);
      this.queues.set(lock, queue);
      if (known === undefined) this.look(lock, queue);
    });
  }

  /** Resolves when the lock has a holder with a higher token than `after`, or after `timeoutMs`. */
  holder(lock: string, after: number, timeoutMs: number): Promise<LockHolding> {
    const now = this.holding(lock);
    if (now.token > after) return Promise.resolve(now);
    return new Promise((resolve) => {
      const timeout = this.options.scheduler.after(timeoutMs, () => watcher.tell());
      const tell = (): void => {
        timeout.cancel();
        this.watchers.delete(watcher);
        resolve(this.holding(lock));
      };
      const watcher = { lock, after, tell };
      this.watchers.add(watcher);
    });
  }

  private holding(lock: string): LockHolding {
    const { tables } = this.options;
    const { holder = "", token = 0, granted = 0, duration = 0 } = tables.get("locks", { lock }) ?? {};
    const leftMs = Math.ceil(granted + duration - tables.ageMs);
    return leftMs > 0 && token > tables.lastLostNumber
      ? { lock, holder, token, leftMs }
      : { lock, holder: "", token: 0, leftMs: 0 };
  }

  /** Changes of nemcon's own tables are committed. */
  committed(changes: readonly TableChange[]): void {
    for (const change of changes) {
      if (change.table === "locks")
        for (const watcher of this.watchers)
          if (watcher.lock === change.key.lock && this.holding(watcher.lock).token > watcher.after) watcher.tell();
      const queue = change.table === "locks" ? this.queues.get(change.key.lock) : undefined;
      if (change.table !== "locks" || queue === undefined) continue;
      queue.next = 1;
      this.look(change.key.lock, queue);
    }
  }

  /** Tells everybody. */
  close(): void {
    const all = [...this.queues.values()].flatMap(({ waiters }) => waiters);
    for (const waiter of [...all, ...this.watchers]) waiter.tell();
  }

  private look(lock: string, queue: Queue): void {
    const { tables, scheduler } = this.options;
    const { granted, duration } = tables.get("locks", { lock }) ?? { granted: 0, duration: 0 };
    const leftMs = granted + duration - tables.ageMs;
    queue.timer.cancel();
    queue.timer = scheduler.after(leftMs > 0 ? Math.ceil(leftMs) : TURN_MS, () => this.look(lock, queue));
    if (leftMs > 0) return;
    const told = queue.waiters.slice(0, queue.next);
    queue.next *= 2;
    for (const waiter of told) waiter.tell();
  }

  private leave(lock: string, waiter: Waiter): void {
    const queue = this.queues.get(lock);
    if (queue === undefined) return;
    queue.waiters.splice(queue.waiters.indexOf(waiter), 1);
    if (queue.waiters.length > 0) return;
    queue.timer.cancel();
    this.queues.delete(lock);
  }
}
