/**
 * Admission control of a coordinator: it refuses new work that it could not answer in time, before anything has begun.
 * Only new transactions are limited; requests that finish transactions always pass. A caller who uses less than a fair
 * share is not refused because of others (shares.ts).
 */

import { assert, type NodeId, type TransactionId } from "../../protocols/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { SequenceMap } from "../../runtime/base/packing/index.ts";
import { ConcurrencyLimit, type Slot } from "./concurrency-limit.ts";
import { Shares } from "./shares.ts";

/**
 * The largest share of all transactions for one participant, and for interactive ones, so that a stuck participant or
 * slow clients leave capacity for others.
 */
const MAX_SHARE = 1 / 2;
/** The limit for work under way in all transactions, in bytes. */
const WORK_BYTES = 64 * 1024 * 1024;

/** A caller with a rate may begin as many transactions at once as in this time, in milliseconds. */
const BURST_MS = 1_000;
/** The retry delay sent when work is refused for its size, in milliseconds. */
const SIZE_HINT_MS = 100;
/** The longest retry delay sent to a client that has not named a participant yet, in milliseconds. */
const BEGIN_HINT_MS = 500;

export interface AdmissionOptions {
  /** Monotonic clock, in milliseconds. */
  readonly nowMs: () => number;
  /** The limit for transactions under way, at all participants together. */
  readonly limit: number;
  /** How many transactions a caller may begin in a second; null: as many as can be answered. Default: null for all. */
  readonly rateOf?: (caller: string) => number | null;
}

export interface Refusals {
  readonly refused: number;
  readonly waiting: Readonly<Record<NodeId, number>>;
}

/** The resources that an admitted transaction uses until it ends. */
export interface Permit {
  readonly caller: string;
  readonly sizeBytes: number;
  readonly timeoutMs: number;
  readonly sinceMs: number;
  /** By participant; null: it has answered. */
  readonly places: (Slot | null)[];
}

export class Admission {
  private readonly nowMs: () => number;
  private readonly most: { readonly all: number; readonly participant: number; readonly interactive: number };
  private readonly limits = new Map<NodeId, ConcurrencyLimit>();
  private readonly permits = new SequenceMap<TransactionId, Permit>();
  /** By caller: transactions under way, and the bytes of their work. */
  private readonly transactions = new Shares();
  private readonly work = new Shares();
  private readonly rateOf: (caller: string) => number | null;
  /** The next free time of the rate limiter, for each caller that has a rate. */
  private readonly busyUntilMs = new Map<string, number>();
  private bytes = 0;
  private refused = 0;
  /** Requests refused until the last report. */
  private refusedBefore = 0;

  constructor({ nowMs, limit, rateOf = () => null }: AdmissionOptions) {
    this.nowMs = nowMs;
    this.rateOf = rateOf;
    const part = Math.ceil(limit * MAX_SHARE);
    this.most = { all: limit, participant: part, interactive: part };
  }

  /**
   * Checks whether a transaction with these participants may begin.
   *
   * @param underway number of all transactions under way
   * @param timeoutMs of the caller
   * @param caller its name; empty: none is known
   * @throws NemconError OVERLOADED, with the time after which there may be capacity
   */
  check(underway: number, participants: readonly NodeId[], timeoutMs: number, caller = ""): void {
    const common = this.overloadReason(underway, caller);
    const nowMs = this.nowMs();
    let why = common;
    let retryAfterMs = 0;
    for (const participant of participants) {
      const limit = this.limitOf(participant);
      const refused = common ?? limit.refusal(nowMs, timeoutMs, caller);
      if (refused === null) continue;
      why ??= refused;
      retryAfterMs = Math.max(retryAfterMs, limit.retryAfterMs(nowMs));
    }
    if (why === null) return;
    this.refused += 1;
    throw overloaded(why, retryAfterMs);
  }

  /**
   * Checks whether a transaction may begin whose participants are not known yet.
   *
   * @param open number of interactive transactions that wait for their clients
   * @param caller its name; empty: none is known
   * @param shares how many of them are each caller's
   * @throws NemconError OVERLOADED, with the time after which there may be capacity
   */
  checkBegin(underway: number, open: number, caller = "", shares = new Shares()): void {
    const limits = [...this.limits.values()];
    const { interactive } = this.most;
    let why = this.overloadReason(underway, caller);
    if (open >= interactive && !shares.isBelowShare(caller, interactive))
      why ??= `${open} transactions are open, and the limit is ${interactive}`;
    // A single participant at its limit is ignored. If most are, the transaction's first work would be refused anyway.
    const full = limits.filter((limit) => limit.isFull);
    if (full.length * 2 > limits.length)
      why ??= `${full.length} of ${limits.length} participants can't answer more requests in time`;
    if (why === null) return;
    this.refused += 1;
    throw overloaded(why, Math.min(BEGIN_HINT_MS, ...full.map((limit) => limit.retryAfterMs(this.nowMs()))));
  }

  /** Counts a transaction for the caller's rate. @throws NemconError OVERLOADED, with the time after which it may begin */
  checkRate(caller: string): void {
    const rate = this.rateOf(caller);
    if (rate === null) return;
    const nowMs = this.nowMs();
    const busyMs = Math.max(0, (this.busyUntilMs.get(caller) ?? 0) - nowMs);
    if (busyMs <= BURST_MS) {
      this.busyUntilMs.set(caller, nowMs + busyMs + 1_000 / rate);
      return;
    }
    this.refused += 1;
    throw overloaded(`${caller || "a caller"} may begin ${rate} transactions a second`, Math.ceil(busyMs - BURST_MS));
  }

  /** Checks the limit for work under way; a single request may have any size. @throws NemconError OVERLOADED */
  checkSize(sizeBytes: number, caller = ""): void {
    if (this.bytes === 0 || this.bytes + sizeBytes <= WORK_BYTES) return;
    if (this.work.isBelowShare(caller, WORK_BYTES)) return;
    this.refused += 1;
    throw overloaded(`${this.bytes} bytes of operations are in flight, and the limit is ${WORK_BYTES}`, SIZE_HINT_MS);
  }

  /** Transactions that wait for an answer of this participant. */
  waitingFor(participant: NodeId): TransactionId[] {
    const waiting = [...this.permits].filter(([, { places }]) =>
      places.some((place) => place?.limit.participant === participant),
    );
    return waiting.map(([id]) => id);
  }

  /** How many transactions have begun and are not decided. */
  get underway(): number {
    return this.permits.size;
  }

  /** Requests refused since the start. */
  get refusedInAll(): number {
    return this.refusedBefore + this.refused;
  }

  /** Requests refused since the last report, and how many wait for each participant; null: none were refused. */
  report(): Refusals | null {
    const { refused } = this;
    this.refused = 0;
    this.refusedBefore += refused;
    if (refused === 0) return null;
    const waiting = Object.fromEntries(
      [...this.limits.values()].map(({ participant, underway }) => [participant, underway]),
    );
    return { refused, waiting };
  }

  /** Counts a transaction. It occupies a slot at each participant until that answers, or until the transaction ends. */
  enter(participants: readonly NodeId[], sizeBytes: number, timeoutMs: number, caller = ""): Permit {
    this.bytes += sizeBytes;
    this.transactions.add(caller, 1);
    this.work.add(caller, sizeBytes);
    const places = participants.map((participant) => this.limitOf(participant).enter(caller));
    return { caller, sizeBytes, timeoutMs, sinceMs: this.nowMs(), places };
  }

  /** Counts a transaction under its id, so that `answered` and `end` find it. */
  begin(
    id: TransactionId,
    participants: readonly NodeId[],
    sizeBytes: number,
    timeoutMs: number,
    caller?: string,
  ): void {
    assert(!this.permits.has(id), "a transaction is admitted once");
    this.permits.set(id, this.enter(participants, sizeBytes, timeoutMs, caller));
  }

  /** Who began a transaction that is under way; undefined: it is not counted. */
  callerOf(id: TransactionId): string | undefined {
    return this.permits.get(id)?.caller;
  }

  /**
   * A participant has answered: its slot is free.
   *
   * @param nowMs when its answer came
   * @param mayHaveWaited whether it may have waited for another transaction before it answered
   */
  answered(id: TransactionId, participant: NodeId, nowMs: number, mayHaveWaited = false): void {
    const permit = this.permits.get(id);
    if (permit === undefined) return;
    const { places, sinceMs, timeoutMs } = permit;
    for (let at = 0; at < places.length; at += 1) {
      const place = places[at] ?? null;
      if (place?.limit.participant !== participant) continue;
      places[at] = null;
      place.limit.leave(place, nowMs - sinceMs, timeoutMs, mayHaveWaited);
      return;
    }
  }

  /** @returns how long the transaction was under way, in milliseconds; 0: it was not counted */
  end(id: TransactionId): number {
    const permit = this.permits.get(id);
    if (permit === undefined) return 0;
    this.permits.delete(id);
    const tookMs = this.nowMs() - permit.sinceMs;
    // If it ended before its timeout, the participants that did not answer were not necessarily slow.
    this.free(permit, tookMs >= permit.timeoutMs ? tookMs : null);
    return tookMs;
  }

  /** Frees the slots of work whose participants have answered, or that was abandoned. */
  leave(permit: Permit): void {
    this.free(permit, this.nowMs() - permit.sinceMs);
  }

  private free({ caller, sizeBytes, timeoutMs, places }: Permit, tookMs: number | null): void {
    this.bytes -= sizeBytes;
    this.transactions.add(caller, -1);
    this.work.add(caller, -sizeBytes);
    for (const place of places) place?.limit.leave(place, tookMs, timeoutMs);
  }

  private overloadReason(underway: number, caller: string): string | null {
    const { all } = this.most;
    return underway < all || this.transactions.isBelowShare(caller, all)
      ? null
      : `${underway} transactions are in flight, and the limit is ${all}`;
  }

  private limitOf(participant: NodeId): ConcurrencyLimit {
    let limit = this.limits.get(participant);
    if (limit === undefined) {
      limit = new ConcurrencyLimit(participant, this.most.participant);
      this.limits.set(participant, limit);
    }
    return limit;
  }
}

/** Without a stack trace: under overload thousands of these are created, and time is short. */
function overloaded(why: string, retryAfterMs: number): NemconError {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  const message = `Overloaded: ${why}. Nothing was begun; retry in ${retryAfterMs} ms.`;
  const error = new NemconError("OVERLOADED", message, { retryAfterMs });
  Error.stackTraceLimit = stackTraceLimit;
  return error;
}
