/**
 * One connection over which all replicas of a process watch the store. Their looks fall into the same turn, and share
 * their statements. Each holder keeps a session of its own, so names are still lost one by one.
 */

import type { Scheduler } from "../../engine/index.ts";
import { TurnBatch } from "./batch.ts";
import type { Head, LogRow, ReplicaStore } from "./log.ts";
import { MOST_NOTICES, type LogRead, type PostgresStore } from "./postgres.ts";

/** A follower that is further behind reads alone, which bounds the size of an answer. */
const NEAR_ROWS = 200;
/** For how long one replica's check of the store counts for the others, in milliseconds. */
const CHECKED_MS = 5_000;

export class SharedWatch {
  private readonly store: PostgresStore;
  /** The notices that each open view has not taken yet. */
  private readonly views = new Set<string[]>();
  private readonly heads = new TurnBatch<null, Head[]>(() => this.inTurn(() => this.store.heads(null)));
  private readonly reads = new TurnBatch((reads: readonly LogRead[]) => this.inTurn(() => this.store.readAll(reads)));
  private readonly setUp = new RecentAnswer(() => this.inTurn(() => this.store.setUp()));
  private readonly warnings = new RecentAnswer(() => this.inTurn(() => this.store.warnings()));
  private readonly login = new RecentAnswer(() => this.store.followAddress());
  private lastHeads: readonly Head[] = [];
  private lastRequest: Promise<unknown> | null = null;

  constructor(store: PostgresStore) {
    this.store = store;
  }

  /** The store for one replica. The connection ends with the last view. */
  view(): ReplicaStore {
    const { store, views } = this;
    const notices: string[] = [];
    views.add(notices);
    return {
      get session() {
        return store.session;
      },
      setUp: () => this.setUp.get(CHECKED_MS),
      warnings: () => this.warnings.get(CHECKED_MS),
      followAddress: (why) => this.login.get(why === "failure" ? 0 : CHECKED_MS),
      heads: (name) => this.headsOf(name),
      read: (name, from) => this.read({ name, from }),
      extent: (...request) => this.inTurn(() => store.extent(...request)),
      append: (...request) => this.inTurn(() => store.append(...request)),
      trim: (...request) => this.inTurn(() => store.trim(...request)),
      notify: (text) => this.inTurn(() => store.notify(text)),
      takeNotices: () => {
        const arrived = store.takeNotices();
        for (const each of views) if (each.length < MOST_NOTICES) each.push(...arrived);
        return notices.splice(0);
      },
      forHolder: (holder) => store.forHolder(holder),
      close: () => {
        views.delete(notices);
        if (views.size === 0) store.close();
      },
    };
  }

  private async headsOf(name: string | null): Promise<Head[]> {
    this.lastHeads = await this.heads.add(null);
    return this.lastHeads.filter((head) => name === null || head.name === name);
  }

  private async read(read: LogRead): Promise<LogRow[]> {
    const { name, from } = read;
    const { sequence = 0, base = 0 } = this.lastHeads.find((head) => head.name === name) ?? {};
    if (from <= base || sequence - from > NEAR_ROWS) return this.inTurn(() => this.store.read(name, from));
    return (await this.reads.add(read)).get(read) ?? [];
  }

  /** Requests that wait behind a failed one fail with it. Otherwise each would wait for its own timeout. */
  private inTurn<Answer>(request: () => Promise<Answer>): Promise<Answer> {
    const answer: Promise<Answer> = (this.lastRequest?.then(request) ?? request()).finally(() => {
      if (this.lastRequest === answer) this.lastRequest = null;
    });
    this.lastRequest = answer;
    return answer;
  }
}

/** An answer that callers share while it is awaited, and for a time after a success. */
class RecentAnswer<Answer> {
  private readonly ask: () => Promise<Answer>;
  private last: { readonly answer: Promise<Answer>; answeredMs: number } | null = null;

  constructor(ask: () => Promise<Answer>) {
    this.ask = ask;
  }

  get(mostAgeMs: number): Promise<Answer> {
    if (this.last !== null && performance.now() - this.last.answeredMs < mostAgeMs) return this.last.answer;
    const last = { answer: this.ask(), answeredMs: Number.POSITIVE_INFINITY };
    this.last = last;
    last.answer.then(
      () => (last.answeredMs = performance.now()),
      () => (this.last = null),
    );
    return last.answer;
  }
}

/** A timer joins the one with the same delay that is running. So it may fire early once, and is in step from then on. */
export function inStep(inner: Scheduler): Scheduler {
  const running = new Map<number, { readonly members: Set<() => void>; readonly timer: { cancel(): void } }>();
  const start = (delayMs: number) => {
    const members = new Set<() => void>();
    const timer = inner.after(delayMs, () => {
      running.delete(delayMs);
      for (const fire of members) fire();
    });
    return { members, timer };
  };
  return {
    soon: (turn) => inner.soon(turn),
    after: (delayMs, fire) => {
      const group = running.get(delayMs) ?? start(delayMs);
      const member = (): void => fire();
      running.set(delayMs, group);
      group.members.add(member);
      const cancel = (): void => {
        group.members.delete(member);
        if (group.members.size > 0 || running.get(delayMs) !== group) return;
        group.timer.cancel();
        running.delete(delayMs);
      };
      return { cancel };
    },
  };
}
