/**
 * Shares a pool among transactions (docs/use/calls.md). A part keeps its connection while it calls other services and
 * waits for locks, so work needs a place here before it may take one:
 *
 * - There is one place fewer than the pool has connections, which leaves one to requests without a ticket.
 * - A free place goes to the step that has the fewest. Later steps can't starve then, and earlier ones wait for them.
 * - A call for which all holders may be waiting gets the last connection too.
 *
 * When the pool is full, each value of `step` in the header Nemcon-Call gets an equal share of it. A call for which all
 * running work may be waiting can also borrow the connection that is left to other requests.
 */

import { NemconError } from "../../../runtime/base/errors/index.ts";
import type { CallProgress } from "../../../runtime/base/values/index.ts";
import type { EnlistOptions } from "../options.ts";
import { GateCounts } from "./metrics.ts";
import { GateQueue, type Queued } from "./queue.ts";
import { RunningLimit } from "./running-limit.ts";
import { SPARE_SHARE, UsualTime } from "./usual-time.ts";

/** The service's own transactions have the step 0, unless they run within another one. */
export interface Applicant extends CallProgress {
  /** begin: `transact` has not begun it. own: the work of `transact` needs its connection now. call: a joined request. */
  readonly kind: "begin" | "own" | "call";
  /** null: it has not begun. */
  readonly transaction: string | null;
  /** Calls the listener if the work is given up. @returns what removes the listener */
  readonly onCancel: (listener: (reason: unknown) => void) => () => void;
}

export interface Place {
  /** false: the transaction may begin, and has to apply again for its connection. */
  readonly hasConnection: boolean;
  /** May be called again. */
  free(): void;
}

interface Waiter extends Queued {
  readonly applicant: Applicant;
  admit(): void;
}

export interface GateSize {
  /** The connections that exist. */
  readonly connections: number;
  /** How many of them transactions may hold, unless the option `connections` says otherwise. */
  readonly places: number;
}

/** How long begun work waits while nobody gets a place, in milliseconds. */
export const EXHAUSTED_MS = 3_000;
/** A call that has waited for so long behind the service's own transactions may have been in a deadlock with them. */
const CROWDED_MS = 100;
/** After such a wait half of the places are left to calls, until no two calls have overlapped for so long. */
const HALVED_MS = 500;
/** A refusal takes this long, or a caller that tries again in a loop would keep the event loop from all other work. */
const REFUSAL_MS = 10;
const REMEMBERED_TRANSACTIONS = 1_024;
const UNLIMITED: GateSize = { connections: Number.POSITIVE_INFINITY, places: Number.POSITIVE_INFINITY };

export class Gate {
  readonly counts = new GateCounts();
  readonly transactions = new RunningLimit();
  /** How many places are taken. */
  taken = 0;
  /** Rises whenever work gets its place, or its connection. */
  progress = 0;
  private readonly options: Pick<EnlistOptions, "connections" | "waitMs">;
  private readonly size: () => GateSize;
  /** The taken places, by step. */
  private readonly takenAt = new Map<number, number>();
  private readonly queues = new Map<string, GateQueue<Waiter>>();
  /** The latest transactions that have had a place. Their prepared parts may hold the locks for which others wait. */
  private readonly served = new Set<string | null>();
  /** Ends the time in which half of the places are left to calls; null: they are not. */
  private halved: NodeJS.Timeout | null = null;
  /** Whether the last transaction waited over a tenth of its remaining time for a connection. */
  private hasOwnWaitedLong = false;
  private readonly usual = { begin: new UsualTime(), own: new UsualTime(), call: new UsualTime() };

  constructor(options: Gate["options"], size: () => GateSize = () => UNLIMITED) {
    this.options = options;
    this.size = size;
  }

  get places(): number {
    return Math.max(1, this.options.connections ?? this.size().places);
  }

  /** After a `begin`, the end of the transaction has to be reported by `noteEnd`. @throws NemconError OVERLOADED */
  async enter(applicant: Applicant): Promise<Place> {
    const { kind, step, leftMs, transaction } = applicant;
    const name = `${kind} ${step} ${this.served.has(transaction)}`;
    const queue = this.queues.get(name) ?? new GateQueue<Waiter>();
    this.queues.set(name, queue);
    if (this.taken === 0 && this.counts.waiting[kind] === 0) this.usual[kind].noteIdle();
    if (queue.length === 0 && this.hasRoomFor(applicant)) return this.place(applicant, 0);
    const queued = { sinceMs: performance.now(), patienceMs: this.usual[kind].patienceMs(leftMs) };
    if (!queue.isTooLongFor(queued)) return this.wait(applicant, queue, queued);
    await new Promise((resolve) => setTimeout(resolve, REFUSAL_MS));
    throw this.refusal(applicant, "More work waits than it can finish in time.");
  }

  noteEnd(hasFailedForLoad: boolean, usedMs: number, timeoutMs: number): void {
    this.usual.begin.note(usedMs, timeoutMs);
    const { own } = this.counts.waiting;
    const backlog = own > this.places && this.hasOwnWaitedLong ? "long" : "short";
    this.transactions.noteEnd(performance.now(), hasFailedForLoad, own === 0 ? "none" : backlog);
    this.admitWaiters();
  }

  private wait(applicant: Applicant, queue: GateQueue<Waiter>, queued: Queued): Promise<Place> {
    const { promise, resolve, reject } = Promise.withResolvers<Place>();
    const { kind, step } = applicant;
    const stops: (() => void)[] = [];
    const leave = (isAdmitted: boolean): number => {
      for (const stop of stops) stop();
      queue.remove(waiter, isAdmitted);
      this.counts.waiting[kind] -= 1;
      const waitedMs = performance.now() - queued.sinceMs;
      if (step > 0 && waitedMs > CROWDED_MS && this.isHalfOwn) this.halve();
      return waitedMs;
    };
    const giveUp = (reason: unknown): void => {
      leave(false);
      reject(reason);
      this.admitWaiters();
    };
    const waiter: Waiter = { ...queued, applicant, admit: () => resolve(this.place(applicant, leave(true))) };
    queue.add(waiter);
    this.counts.waiting[kind] += 1;
    stops.push(this.limitWait(waiter, (why) => giveUp(this.refusal(applicant, why))));
    stops.push(applicant.onCancel(giveUp));
    return promise;
  }

  /** @returns what stops the timers */
  private limitWait(waiter: Waiter, refuse: (why: string) => void): () => void {
    const { applicant } = waiter;
    const { waitMs = applicant.kind === "begin" ? null : EXHAUSTED_MS } = this.options;
    const onLate = (): void => {
      // Work may have become faster during the wait.
      waiter.patienceMs = this.usual[applicant.kind].patienceMs(applicant.leftMs);
      const waitedMs = performance.now() - waiter.sinceMs;
      if (waiter.patienceMs - waitedMs >= 1) late = setTimeout(onLate, waiter.patienceMs - waitedMs);
      else refuse(`After a wait of ${Math.round(waitedMs)} ms, too little time is left.`);
    };
    let late = Number.isFinite(waiter.patienceMs) ? setTimeout(onLate, waiter.patienceMs) : undefined;
    let seen = this.progress;
    const checkProgress = (): void => {
      if (seen === this.progress) refuse(`Its pool has had no free connection for ${waitMs} ms (option waitMs).`);
      seen = this.progress;
    };
    const stuck = waitMs === null ? undefined : setInterval(checkProgress, waitMs);
    return () => {
      clearTimeout(late);
      clearInterval(stuck);
    };
  }

  private get isHalfOwn(): boolean {
    return (this.takenAt.get(0) ?? 0) >= Math.max(1, Math.floor(this.places / 2));
  }

  private halve(): void {
    clearTimeout(this.halved ?? undefined);
    this.halved = setTimeout(() => {
      this.halved = null;
      this.admitWaiters();
    }, HALVED_MS).unref();
  }

  hasRoomFor(applicant: Applicant): boolean {
    if (applicant.kind !== "begin" || applicant.step > 0) return this.hasConnectionFor(applicant);
    return this.transactions.hasRoom && (this.transactions.isPacing || this.hasConnectionFor(applicant));
  }

  private hasConnectionFor({ kind, step, transaction }: Applicant): boolean {
    if (step === 0) {
      const isBehindBegun = kind === "begin" && this.counts.waiting.own > 0;
      return this.taken < this.places && !isBehindBegun && (this.halved === null || !this.isHalfOwn);
    }
    if (this.taken < this.places) return true;
    if (this.taken >= this.size().connections) return false;
    const isFirstBeyond = this.taken === this.places;
    return (isFirstBeyond && this.served.has(transaction)) || this.takenAt.keys().every((other) => other < step);
  }

  private admitWaiters(): void {
    const stepOf = ({ applicant }: Waiter): number => applicant.step;
    const shareOf = (waiter: Waiter): number => this.takenAt.get(stepOf(waiter)) ?? 0;
    for (;;) {
      const nowMs = performance.now();
      const [next] = [...this.queues.values()]
        .flatMap((queue) => queue.next(nowMs) ?? [])
        .filter(({ applicant }) => this.hasRoomFor(applicant))
        .toSorted((a, b) => shareOf(a) - shareOf(b) || a.sinceMs - b.sinceMs);
      if (next === undefined) return;
      next.admit();
    }
  }

  private place(applicant: Applicant, waitedMs: number): Place {
    const { kind, step, leftMs, transaction } = applicant;
    const sinceMs = performance.now();
    this.counts.waits[kind].add(waitedMs);
    if (kind === "own") this.hasOwnWaitedLong = waitedMs > leftMs * SPARE_SHARE;
    if (kind === "begin") this.transactions.noteBegin(sinceMs);
    if (kind === "begin" && !this.hasConnectionFor(applicant)) return { hasConnection: false, free: () => undefined };
    if (step > 0 && this.halved !== null && this.taken > (this.takenAt.get(0) ?? 0)) this.halve();
    this.progress += 1;
    this.count(step, 1);
    if (transaction !== null) this.remember(transaction);
    let isFree = false;
    const free = (): void => {
      if (isFree) return;
      isFree = true;
      if (kind !== "begin") this.usual[kind].note(performance.now() - sinceMs, leftMs);
      this.count(step, -1);
      this.admitWaiters();
    };
    return { hasConnection: true, free };
  }

  private count(step: number, change: 1 | -1): void {
    const taken = (this.takenAt.get(step) ?? 0) + change;
    if (taken === 0) this.takenAt.delete(step);
    else this.takenAt.set(step, taken);
    this.taken += change;
  }

  remember(transaction: string): void {
    const [oldest = null] = this.served.add(transaction);
    if (this.served.size > REMEMBERED_TRANSACTIONS) this.served.delete(oldest);
  }

  private refusal({ kind }: Applicant, why: string): NemconError {
    this.counts.refused[kind] += 1;
    const state = kind === "begin" ? "This attempt was not begun" : "The transaction is rolled back";
    return new NemconError(
      "OVERLOADED",
      `The service is overloaded. ${why} ${state}. Try again later. Unless a row is hot, a larger pool helps (docs/use/calls.md#load).`,
      { retryAfterMs: 1_000 },
    );
  }
}
