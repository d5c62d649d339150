/**
 * Transactions with an idempotency key. The key is stored in each participant that the transaction changes, together
 * with what the branch returned (participant/tables). So a second transaction with the same key is refused there, at
 * whatever coordinator it was submitted and after any restart, and its caller gets the answer of the first one.
 *
 * An abort is the answer only if the request has not committed before. It may have, while this one aborted because a
 * participant was down, because the earlier request had changed the data, or because of a restart. So the participants are
 * asked for the key. Since each participant of a request stores it, one that does not know it proves that the request has
 * not committed.
 */

import { hash } from "node:crypto";
import {
  unreachable,
  type AbortReason,
  type Answer,
  type NodeId,
  type TransactionId,
} from "../../../protocols/index.ts";
import type { Clock, Scheduler } from "../../../runtime/engine/index.ts";
import { NemconError, reasonForAbort, type Reason } from "../../../runtime/base/errors/index.ts";
import { SequenceMap, Writer } from "../../../runtime/base/packing/index.ts";
import {
  inNameOrder,
  limits,
  packHeading,
  unpackResults,
  withHeading,
  withPackedHeading,
  type TransactionKey,
} from "../../../runtime/base/values/index.ts";
import { UNAPPLIED } from "../applied-answers.ts";
import type { OnOutcome } from "../enlistment.ts";
import type { InteractiveTransactions } from "../interactive.ts";
import type { SubmitCall } from "../calls.ts";
import { storedAtHome } from "./fingerprints.ts";
import { doubledMs } from "../../../runtime/base/timers/index.ts";

export interface KeyedCall extends SubmitCall {
  readonly key: TransactionKey;
}

/** A request under way. */
export interface KeyedSubmission {
  /** The transaction that tries to carry it out now. */
  readonly transaction: TransactionId;
}

/** What a transaction has left under its key. */
export interface UsedKey extends Pick<TransactionKey, "fingerprint"> {
  readonly transaction: TransactionId;
  /** What a client's function returned, as JSON; empty: nothing. */
  readonly value: string;
  /** What the branches returned, packed. */
  readonly results: ReadonlyMap<NodeId, Uint8Array>;
}

/** What participants say about a key. */
export interface Recalled {
  /** null: no participant that has answered knows the key. */
  readonly used: UsedKey | null;
  /** The participants where no transaction that committed has used it. */
  readonly unused: readonly NodeId[];
  /** null: all have answered. */
  readonly missing: MissingAnswer | null;
}

export interface MissingAnswer {
  readonly participant: NodeId;
  /** Of the error for a caller who needs the answer. */
  readonly reason: Reason;
  /** As text for people. */
  readonly why: string;
  /** The participant is down: to wait for its answer may take long. */
  readonly isDown: boolean;
  /** It has a link, and has said nothing in time. */
  readonly isSilent: boolean;
}

export interface KeyedOptions {
  readonly runner: Pick<InteractiveTransactions, "read"> & {
    submit(call: SubmitCall, onOutcome: OnOutcome): TransactionId;
  };
  readonly clock: Pick<Clock, "nowMs">;
  readonly scheduler: Pick<Scheduler, "after">;
  /** How long a request may take that names no time, in milliseconds. */
  readonly voteMs: number;
}

/** The first pause before a request is tried again, and the longest, in milliseconds. Participants wait for a key, too. */
const PAUSE_MS = { first: 25, longest: 400 } as const;
/** The part of a request's time, and the most milliseconds, that are kept back for asking participants whether they know the key. */
const RECALL_TIME = { part: 1 / 4, mostMs: 500 } as const;
/** How long a request that was carried out waits for the results of a participant that is down: as long as a restart takes. */
const RESULTS_MS = 5_000;

/** Says by a stored key's payload whether the key counts as used. */
type PayloadFilter = (payload: Uint8Array) => boolean;

export class KeyedSubmits {
  private readonly options: KeyedOptions;
  /** By key: the request under way. */
  private readonly running = new SequenceMap<string, SharedRequest>();

  constructor(options: KeyedOptions) {
    this.options = options;
  }

  /** @throws NemconError if the request is refused */
  submit(call: KeyedCall, onOutcome: OnOutcome): KeyedSubmission {
    const works = call.branches.map(({ participant, work }) => ({ participant, work: work() }));
    const { caller, key } = call.key;
    const payload = hashOf(works);
    const heading = packHeading({ kind: "key", caller, key, payload });
    const branches = works.map(({ participant, work }) => ({
      participant,
      work: () => withPackedHeading(heading, work),
    }));
    const whole = { ...call, branches };
    const name = `${caller}\0${key}`;
    const same = this.running.get(name);
    if (same !== undefined && Buffer.compare(same.payload, payload) === 0) {
      same.join(whole, onOutcome);
      return same;
    }
    const request = new SharedRequest(this.options, payload, () => {
      if (this.running.get(name) === request) this.running.delete(name);
    });
    request.join(whole, onOutcome);
    request.begin();
    if (same === undefined && !request.isOver) this.running.set(name, request);
    return request;
  }

  /**
   * What the transaction with this key has left at these participants; null: nothing. Waits for one that is under way.
   *
   * @throws NemconError if it is not known in time
   */
  async recall(key: TransactionKey, participants: readonly NodeId[], withinMs: number): Promise<UsedKey | null> {
    const { used, missing } = await this.ask(key, participants, withinMs);
    if (used !== null || missing === null) return used;
    throw new NemconError(missing.reason, notKnown(key, missing), { retryAfterMs: 1_000 });
  }

  /** As `recall`, with what is missing in place of an error. */
  ask(key: TransactionKey, participants: readonly NodeId[], withinMs: number): Promise<Recalled> {
    return new Promise((resolve) =>
      recallAt(this.options.runner, { key, counts: () => true }, participants, withinMs, resolve),
    );
  }
}

type Committed = Answer & { readonly outcome: "committed" };

interface KeyedCaller {
  readonly call: KeyedCall;
  readonly onOutcome: OnOutcome;
  /** When its time is over, by the monotonic clock. */
  readonly untilMs: number;
}

/** The same request of one caller or several. Who sends it again waits for its answer, and costs participants nothing. */
class SharedRequest implements KeyedSubmission {
  readonly payload: Uint8Array;
  private readonly options: KeyedOptions;
  private readonly over: () => void;
  private callers: readonly KeyedCaller[] = [];
  private request: KeyedRequest | null = null;
  private triedUntilMs = 0;
  /** Callers that came after participants were last asked for the key. It may have been used in between. */
  private readonly newcomers = new Set<KeyedCaller>();

  /** @param over called when all callers are answered */
  constructor(options: KeyedOptions, payload: Uint8Array, over: () => void) {
    this.options = options;
    this.payload = payload;
    this.over = over;
  }

  get transaction(): TransactionId {
    return this.request?.transaction ?? "";
  }

  get isOver(): boolean {
    return this.callers.length === 0;
  }

  join(call: KeyedCall, onOutcome: OnOutcome): void {
    const { clock, voteMs } = this.options;
    if (this.callers.length > limits.waitingRetries) return onOutcome(NOT_ASKED, this.transaction);
    const untilMs = clock.nowMs() + Math.min(call.patienceMs, call.timeoutMs || voteMs);
    const caller = { call, onOutcome, untilMs };
    this.newcomers.add(caller);
    this.callers = this.isOver ? [caller] : [...this.callers, caller].toSorted((a, b) => b.untilMs - a.untilMs);
  }

  /** Carries the request out for the caller that has the most time. @throws NemconError if it is refused */
  begin(): void {
    const [first] = this.callers;
    if (first === undefined) return;
    this.triedUntilMs = first.untilMs;
    this.request = new KeyedRequest(this.options, first, this.payload, {
      onOutcome: (answer, id) => this.answered(answer, id),
      onRecall: () => this.newcomers.clear(),
    });
    this.request.begin();
  }

  private answered(answer: Answer, transaction: TransactionId): void {
    const { callers, triedUntilMs } = this;
    // Callers that came later may have more time than the one that it was tried for.
    const isLate = answer.outcome === "aborted" && LATE.has(answer.reason);
    const isDenial =
      answer.outcome === "forgotten" || (answer.outcome === "aborted" && answer.reason !== "KEY_IN_PROGRESS");
    const unproven = new Set(isDenial ? this.newcomers : []);
    const nowMs = this.options.clock.nowMs();
    this.callers = callers.filter(
      (caller) =>
        (isLate && caller.untilMs > triedUntilMs + PAUSE_MS.first) || (unproven.has(caller) && caller.untilMs > nowMs),
    );
    const onOutcome = (caller: KeyedCaller): void =>
      caller.onOutcome(unproven.has(caller) ? NOT_ASKED : answer, transaction);
    for (const caller of callers) if (!this.callers.includes(caller)) onOutcome(caller);
    try {
      this.begin();
    } catch (thrown) {
      // Such as an overload: the answer that is known tells more.
      if (!NemconError.is(thrown)) throw thrown;
      for (const caller of this.callers) onOutcome(caller);
      this.callers = [];
    }
    if (this.isOver) this.over();
  }
}

/** Reasons for an abort that a caller with more time need not accept. */
const LATE: ReadonlySet<AbortReason> = new Set<AbortReason>(["KEY_IN_PROGRESS", "TIMEOUT"]);

const NOT_ASKED: Answer = {
  outcome: "aborted",
  reason: "KEY_IN_PROGRESS",
  detail:
    "It is not known yet whether an earlier request with this key was carried out. Send it again, with the same key.",
  participant: null,
};

interface RequestEvents {
  readonly onOutcome: OnOutcome;
  /** Participants are asked for the key now. */
  readonly onRecall: () => void;
}

/** One request, tried until its key is free, its answer is known, or its time is over. */
class KeyedRequest implements KeyedSubmission {
  private readonly options: KeyedOptions;
  private readonly call: KeyedCall;
  private readonly payload: Uint8Array;
  private readonly onOutcome: OnOutcome;
  private readonly onRecall: () => void;
  private readonly untilMs: number;
  private readonly sinceMs: number;
  private pauseMs: number = PAUSE_MS.first;
  transaction: TransactionId = "";

  constructor(options: KeyedOptions, { call, untilMs }: KeyedCaller, payload: Uint8Array, events: RequestEvents) {
    this.options = options;
    this.call = call;
    this.payload = payload;
    this.onOutcome = events.onOutcome;
    this.onRecall = events.onRecall;
    this.untilMs = untilMs;
    this.sinceMs = options.clock.nowMs();
  }

  /** @throws NemconError if the request is refused */
  begin(): void {
    this.run(this.call.id);
  }

  private get leftMs(): number {
    return this.untilMs - this.options.clock.nowMs();
  }

  private run(chosen: TransactionId | null): void {
    const { leftMs } = this;
    const timeoutMs = Math.max(1, Math.floor(leftMs - Math.min(leftMs * RECALL_TIME.part, RECALL_TIME.mostMs)));
    const call = { ...this.call, id: chosen, timeoutMs, patienceMs: timeoutMs };
    this.transaction = this.options.runner.submit(call, (answer, id) => this.answered(answer, id));
  }

  private answered(answer: Answer, id: TransactionId): void {
    switch (answer.outcome) {
      case "committed":
        // A transaction that is asked for again has no results, and neither has one that acceptors decided late.
        if (this.call.branches.every(({ participant }) => answer.results.has(participant))) this.onOutcome(answer, id);
        else
          this.recall(({ used, missing }) => {
            const known = used === null ? answer : committedWith(used, answer);
            if (missing === null) this.onOutcome(known, id);
            else this.waitForResults(missing, known, id, () => this.answered(answer, id));
          });
        return;
      case "aborted":
        if (answer.reason === "KEY_IN_PROGRESS") this.again(answer, id, () => this.run(null));
        else this.notDone(answer, id);
        return;
      case "forgotten":
        this.notDone(answer, id);
        return;
      case "pending":
      case "not-mine":
      case "unknown":
        this.onOutcome(answer, id);
        return;
      default:
        unreachable(answer);
    }
  }

  /** This transaction has not carried the request out. An earlier one with the same key may have. */
  private notDone(answer: Answer, id: TransactionId): void {
    this.recall(({ used, unused, missing }) => {
      if (used !== null && missing !== null)
        this.waitForResults(missing, committedWith(used), used.transaction, () => this.notDone(answer, id));
      else if (used !== null) this.onOutcome(committedWith(used), used.transaction);
      // The first transaction's key has just expired.
      else if (answer.outcome === "aborted" && answer.reason === "KEY_USED")
        this.again(answer, id, () => this.run(null));
      else if (missing === null || unused.length > 0) this.onOutcome(answer, id);
      else {
        const { participant, isDown } = missing;
        const detail = notKnown(this.call.key, missing);
        const inProgress = { outcome: "aborted", reason: "KEY_IN_PROGRESS", detail, participant } as const;
        if (isDown) this.onOutcome(inProgress, id);
        else this.again(inProgress, id, () => this.notDone(answer, id));
      }
    });
  }

  /** The request was carried out. A participant that has not answered may have more results, and may not have committed yet. */
  private waitForResults({ isDown }: MissingAnswer, answer: Committed, id: TransactionId, run: () => void): void {
    const known = this.call.answerWhen === "decided" ? answer : { ...answer, detail: UNAPPLIED };
    if (isDown && this.options.clock.nowMs() - this.sinceMs >= RESULTS_MS) this.onOutcome(known, id);
    else this.again(known, id, run);
  }

  private get participants(): NodeId[] {
    return this.call.branches.map(({ participant }) => participant);
  }

  private recall(done: (recalled: Recalled) => void): void {
    const { payload, call, participants, options } = this;
    this.onRecall();
    const counts: PayloadFilter = (stored) => Buffer.compare(stored, payload) === 0;
    recallAt(options.runner, { key: call.key, counts }, participants, this.leftMs, done);
  }

  /** Goes on after a pause, or gives the answer if there is no time left. */
  private again(answer: Answer, id: TransactionId, run: () => void): void {
    const { pauseMs } = this;
    if (this.leftMs <= pauseMs) {
      this.onOutcome(answer, id);
      return;
    }
    this.pauseMs = doubledMs(pauseMs, 1, PAUSE_MS.longest);
    this.options.scheduler.after(pauseMs, () => {
      try {
        run();
      } catch (thrown) {
        if (!NemconError.is(thrown)) throw thrown;
        // A caller that still waits when this coordinator has stopped sends its request to another one.
        if (thrown.reason === "SHUTTING_DOWN") this.again(answer, id, run);
        // Such as an overload: the answer that is known tells more.
        else this.onOutcome(answer, id);
      }
    });
  }
}

/**
 * Asks each participant for what a transaction with the key has left there. A participant waits for a transaction that
 * uses the key.
 */
function recallAt(
  runner: KeyedOptions["runner"],
  { key, counts }: { readonly key: TransactionKey; readonly counts: PayloadFilter },
  participants: readonly NodeId[],
  withinMs: number,
  done: (recalled: Recalled) => void,
): void {
  const work = withHeading({ kind: "recall", ...key });
  const timeoutMs = Math.max(1, Math.floor(withinMs));
  const found: UsedKey[] = [];
  const unused: NodeId[] = [];
  const missing: MissingAnswer[] = [];
  let left = participants.length;
  const answered = (): void => {
    left -= 1;
    if (left > 0) return;
    // To wait makes sense as long as one of them may answer soon.
    const [first = null] = missing.toSorted((a, b) => Number(a.isDown) - Number(b.isDown));
    done({ used: together(found), unused, missing: first });
  };
  if (left === 0) done({ used: null, unused, missing: null });
  for (const participant of participants) {
    try {
      runner.read(
        participant,
        work,
        timeoutMs,
        (read) => {
          if ("result" in read) {
            const used = usedKeyIn(participant, read.result, counts);
            if (used === "unused") unused.push(participant);
            else if (used !== null) found.push(used);
          } else {
            const isDown = read.reason === "PARTICIPANT_UNREACHABLE";
            const reason = reasonForAbort(read.reason, "OPERATION_FAILED");
            missing.push({ participant, reason, why: read.detail, isDown, isSilent: read.reason === "TIMEOUT" });
          }
          answered();
        },
        key.caller,
      );
    } catch (thrown) {
      // Such as an overload, or the coordinator is stopping.
      if (!NemconError.is(thrown)) throw thrown;
      missing.push({ participant, reason: thrown.reason, why: thrown.message, isDown: false, isSilent: false });
      answered();
    }
  }
}

/** What one participant has stored, as its resource answers (participant/tables). null: it can't know any more. */
function usedKeyIn(participant: NodeId, packed: Uint8Array, counts: PayloadFilter): UsedKey | "unused" | null {
  const [row] = unpackResults(packed)[0]?.rows ?? [];
  if (row === undefined) return "unused";
  const [transaction, request, own, value] = row;
  if (typeof transaction !== "string" || !(request instanceof Uint8Array) || !(own instanceof Uint8Array)) return null;
  if (!counts(request)) return "unused";
  const atHome = storedAtHome(request);
  const results = new Map(atHome === null ? [[participant, own]] : []);
  return { transaction, value: typeof value === "string" ? value : "", results, ...atHome };
}

function together([first, ...others]: readonly UsedKey[]): UsedKey | null {
  if (first === undefined) return null;
  return { ...first, results: new Map([first, ...others].flatMap(({ results }) => [...results])) };
}

function committedWith({ results }: UsedKey, known: Partial<Committed> = {}): Committed {
  const { heuristic = false, results: earlier = [] } = known;
  return { outcome: "committed", results: new Map([...results, ...earlier]), heuristic };
}

/** Why it is not known whether a request was carried out before, and what to do, as text for people. */
export function notKnown({ key }: TransactionKey, { participant, why, isDown }: MissingAnswer): string {
  const next = "Send the request again, with the same key.";
  if (isDown)
    return `${participant} is down, and may have carried out an earlier request with the key "${key}". ${next}`;
  const named = why.includes(participant) ? why : `${participant}: ${why}`;
  const reason = /[.?!]$/.test(named) ? named : `${named}.`;
  return `It is not known yet whether an earlier request with the key "${key}" was carried out: ${reason} ${next}`;
}

/** Equal requests have the same hash, whatever the order of their branches and names. */
function hashOf(works: readonly { readonly participant: NodeId; readonly work: Uint8Array }[]): Uint8Array {
  const isSorted = works.every((each, at) => at === 0 || (works[at - 1]?.participant ?? "") < each.participant);
  hashed.clear();
  for (const { participant, work } of isSorted
    ? works
    : works.toSorted((a, b) => (a.participant < b.participant ? -1 : 1)))
    hashed.text(participant).bytes(inNameOrder(work));
  // As text with a character for each byte, which is several times faster than as a buffer.
  const digest = hash("sha256", hashed.take(), "binary");
  const payload = new Uint8Array(HASH_BYTES);
  for (let at = 0; at < HASH_BYTES; at += 1) payload[at] = digest.charCodeAt(at);
  return payload;
}

const hashed = new Writer();
const HASH_BYTES = 16;
