/**
 * Callers that watch transactions. Changes that a watcher has not read yet wait in memory, which all watchers share: if
 * too many wait, the slowest watcher is ended.
 */

import { NemconError } from "../../runtime/base/errors/index.ts";
import type { TransactionStatus } from "../../runtime/api/index.ts";

/** The largest number of waiting changes of all watchers together: about 20 MiB. */
const MOST_WAITING = 20_000;

interface Watcher {
  /** The id of the watched transaction; empty: all. */
  readonly only: string;
  /** Changes since it last read some. */
  changes: TransactionStatus[];
  /** How many changes it has not read yet. */
  waiting: number;
  ended: NemconError | "by itself" | null;
  /** Wakes the watcher when there is a change, or when it has ended. */
  wake: (() => void) | null;
}

type Subscribe = (listener: (status: TransactionStatus) => void) => () => void;

export class Watchers {
  private readonly watchers = new Set<Watcher>();
  private readonly subscribe: Subscribe;
  private unsubscribe: (() => void) | null = null;
  private waiting = 0;

  /** @param subscribe to all changes. Used only while there is a watcher, since computing states costs time. */
  constructor(subscribe: Subscribe) {
    this.subscribe = subscribe;
  }

  /**
   * Watches from this call on, even if the first change is read later.
   *
   * @param now the open transactions, which are returned first
   * @param signal ends the watch
   * @throws NemconError OVERLOADED, from the iterator, if this watcher was the slowest
   */
  watch(
    only: string,
    now: readonly TransactionStatus[],
    signal: AbortSignal | null,
  ): AsyncGenerator<TransactionStatus, void, undefined> {
    const watcher: Watcher = { only, changes: [], waiting: 0, ended: null, wake: null };
    this.watchers.add(watcher);
    this.unsubscribe ??= this.subscribe((status) => this.tell(status));
    const end = (): void => this.end(watcher, "by itself");
    if (signal?.aborted === true) end();
    signal?.addEventListener("abort", end, { once: true });
    for (const status of now) this.add(watcher, status);
    return this.changesOf(watcher, () => {
      signal?.removeEventListener("abort", end);
      end();
    });
  }

  private async *changesOf(watcher: Watcher, end: () => void): AsyncGenerator<TransactionStatus, void, undefined> {
    try {
      for (;;) {
        const { changes } = watcher;
        watcher.changes = [];
        for (const status of changes) {
          if (watcher.ended !== null) break;
          watcher.waiting -= 1;
          this.waiting -= 1;
          yield status;
        }
        if (watcher.ended instanceof NemconError) throw watcher.ended;
        if (watcher.ended !== null) return;
        if (watcher.changes.length > 0) continue;
        await new Promise<void>((resolve) => {
          watcher.wake = resolve;
        });
      }
    } finally {
      end();
    }
  }

  private tell(status: TransactionStatus): void {
    for (const watcher of this.watchers) this.add(watcher, status);
  }

  private add(watcher: Watcher, status: TransactionStatus): void {
    if (watcher.ended !== null || (watcher.only !== "" && watcher.only !== status.transaction)) return;
    watcher.changes.push(status);
    watcher.waiting += 1;
    this.waiting += 1;
    watcher.wake?.();
    if (this.waiting > MOST_WAITING) this.endSlowest();
  }

  private endSlowest(): void {
    let slowest: Watcher | null = null;
    for (const watcher of this.watchers) if (watcher.waiting > (slowest?.waiting ?? 0)) slowest = watcher;
    if (slowest === null) return;
    const message = `This watcher was ${slowest.waiting} changes behind, further than any other. Watch again, and read faster; changes in between are lost.`;
    this.end(slowest, new NemconError("OVERLOADED", message));
  }

  private end(watcher: Watcher, how: NonNullable<Watcher["ended"]>): void {
    if (watcher.ended !== null) return;
    watcher.ended = how;
    this.watchers.delete(watcher);
    this.waiting -= watcher.waiting;
    watcher.changes = [];
    watcher.wake?.();
    if (this.watchers.size > 0) return;
    this.unsubscribe?.();
    this.unsubscribe = null;
  }
}
