/**
 * The idempotency keys of interactive transactions. As under a submit (keyed.ts), an abort is the answer only if no
 * earlier transaction with the key has committed. The coordinator can't run the client's function again, so it gives the
 * earlier outcome as soon as it learns of it: at the begin, or in place of an abort.
 */

import {
  assert,
  type AbortReason,
  type Answer,
  type Cause,
  type NodeId,
  type TransactionId,
} from "../../../protocols/index.ts";
import type { Engine, Scheduler } from "../../../runtime/engine/index.ts";
import { aborts, NemconError, reasonForAbort } from "../../../runtime/base/errors/index.ts";
import { limits, packWork, withHeading, type TransactionKey } from "../../../runtime/base/values/index.ts";
import type { AppliedAnswers } from "../applied-answers.ts";
import type { Sender } from "../calls.ts";
import type { InteractiveTransactions } from "../interactive.ts";
import { differ } from "./fingerprints.ts";
import { notKnown, type KeyedSubmits, type MissingAnswer, type UsedKey } from "./keyed.ts";
import type { ExecutedWork, OpenTransaction, OpenTransactions } from "../open-transactions.ts";

/** An outcome that is told in place of a begin or an abort, because of the key. */
export interface KeyOutcome {
  readonly kind: "key";
  /** The earlier transaction that has committed; or the caller's own, if it is not known whether there is one. */
  readonly transaction: TransactionId;
  readonly answer: Answer;
  /** What the client's function returned then, as JSON; empty: nothing. */
  readonly value: string;
}

/** The key of an open transaction, and the participant that stores it. */
export interface KeyPlace {
  readonly transaction: TransactionId;
  readonly key: TransactionKey;
  readonly home: NodeId;
}

export interface InteractiveKeysOptions {
  readonly openTransactions: Pick<OpenTransactions, "get">;
  readonly services: Pick<Engine["services"], "serviceOf">;
  readonly interactive: Pick<InteractiveTransactions, "execute" | "abort">;
  readonly keyed: Pick<KeyedSubmits, "ask" | "recall">;
  readonly applied: Pick<AppliedAnswers, "passAgain">;
  readonly scheduler: Pick<Scheduler, "after">;
}

type Waiting = Pick<Sender, "leftMs">;

const NO_WORK = packWork([]);
const KEY_AGAIN_MS = 100;
/** How long a participant is waited for at most, when it is asked for a key. */
const ASKING_MS = 10_000;
/** For how long an aborted transaction is expected to hold its key at most, and the first pause before the next question. */
const RELEASE_MS = { longest: 400, first: 25 } as const;
/** At most this much of a caller's time is reserved for the answer's way back. */
const ANSWER_MS = 100;

/**
 * The time for which a begin waits for its key. It ends before the caller's time, or a held key would look like a silent
 * coordinator. Over HTTP only the transaction's own limit says how long the caller waits.
 */
export function waitingForKey(open: OpenTransaction, caller: Waiting): Waiting {
  const wholeMs = (): number => Math.min(caller.leftMs, open.leftMs?.() ?? Number.POSITIVE_INFINITY);
  const reservedMs = Math.min(ANSWER_MS, wholeMs() / 10);
  return {
    get leftMs() {
      return Math.max(0, wholeMs() - reservedMs);
    },
  };
}

export class InteractiveKeys {
  private readonly options: InteractiveKeysOptions;
  /** Each function fails one question for a key at once. */
  private readonly asking = new Set<() => void>();

  constructor(options: InteractiveKeysOptions) {
    this.options = options;
  }

  /** To be called before the server stops: callers no longer wait for participants. */
  stopAsking(): void {
    for (const fail of this.asking) fail();
  }

  /** Asks for a key without taking it. @returns null: it is not used @throws NemconError if that is not known in time */
  async lookUp(key: TransactionKey, home: NodeId, caller: Waiting): Promise<KeyOutcome | null> {
    const asking = this.options.keyed.ask(key, [home], Math.min(caller.leftMs, ASKING_MS));
    const { used, unused, missing } = await this.unlessStopped(key, asking);
    if (used !== null) return this.outcomeOfUse(key, used, caller);
    if (missing !== null) throw unanswered(key, missing);
    const detail = `${home} can't tell whether the key "${key.key}" was used.`;
    return unused.length > 0 ? null : abortedBy("", { reason: "KEY_EXPIRED", detail, participant: home });
  }

  /**
   * Locks the key at its home for a new transaction, so that no other run with it begins meanwhile.
   *
   * @returns the outcome of an earlier transaction with the key; then this one has aborted
   * @throws NemconError if it is not known now whether the key was used
   */
  async take(id: TransactionId, key: TransactionKey, home: NodeId, caller: Waiting): Promise<KeyOutcome | null> {
    const taken = await this.unlessStopped(key, this.lock(id, home, caller));
    if (taken.kind !== "aborted") return null;
    const withinMs = Math.min(caller.leftMs, ASKING_MS);
    const { used, missing } = await this.unlessStopped(key, this.options.keyed.ask(key, [home], withinMs));
    if (used !== null) return this.outcomeOfUse(key, used, caller);
    if (missing !== null) {
      // A question waits for the key's holder, so silence until the caller's time is over shows no outage.
      const isCutOff = missing.isSilent && withinMs < ASKING_MS && taken.reason !== "PARTICIPANT_UNREACHABLE";
      throw unanswered(key, isCutOff ? { ...missing, reason: "OVERLOADED" } : missing);
    }
    // After a refusal that lasts, such as KEY_EXPIRED, the transaction's first call gets that outcome.
    if (aborts[taken.reason]?.retryable === false && taken.reason !== "KEY_USED") return null;
    const message = `${home} could not give the key "${key.key}" to a new transaction: ${taken.detail}`;
    throw new NemconError(reasonForAbort(taken.reason, "OPERATION_FAILED"), message, { retryAfterMs: KEY_AGAIN_MS });
  }

  /**
   * As `take`, for a default home. Whatever stops the transaction is an outcome, and no error.
   *
   * @param first the transaction's first work at the home, which carries the key; absent: the key travels alone
   */
  async takeAtDefault(
    open: OpenTransaction,
    home: NodeId,
    caller: Waiting,
    first?: Promise<ExecutedWork>,
  ): Promise<KeyOutcome | null> {
    const { id: transaction, key } = open;
    assert(key !== null, "only a key has a home");
    const taken = await this.unlessStopped(key, first ?? this.lock(transaction, home, caller));
    if (taken.kind !== "aborted") return null;
    const { reason, detail } = taken;
    const earlier = await this.insteadOfAbort({ transaction, key, home }, reason, caller);
    return earlier ?? abortedBy(transaction, { reason, detail, participant: home });
  }

  private lock(id: TransactionId, home: NodeId, caller: Waiting): Promise<ExecutedWork> {
    const { openTransactions, interactive } = this.options;
    const timeoutMs = Math.max(1, Math.floor(Math.min(caller.leftMs, ASKING_MS)));
    return interactive.execute(id, home, NO_WORK, timeoutMs).catch((thrown: unknown) => {
      if (openTransactions.get(id) !== undefined) interactive.abort(id, () => undefined);
      throw thrown;
    });
  }

  /** To be called before a request, since an abort ends the open transaction. @returns null: it is not open, or has no key */
  placeOf(transaction: TransactionId): KeyPlace | null {
    const { openTransactions, services } = this.options;
    const { key = null, keyAt = null } = openTransactions.get(transaction) ?? {};
    return key === null || keyAt === null ? null : { transaction, key, home: services.serviceOf(keyAt) };
  }

  /**
   * If an earlier transaction with the same key has committed, its outcome counts, and not the abort of this one. A
   * conflict is tried again anyway, and is asked about then.
   *
   * @returns null: the abort is the answer
   */
  async insteadOfAbort(place: KeyPlace | null, reason: AbortReason, caller: Waiting): Promise<KeyOutcome | null> {
    if (place === null || reason === "CONFLICT") return null;
    try {
      const used = await this.recallAfterAbort(place, caller);
      return used && (await this.outcomeOfUse(place.key, used, caller));
    } catch (thrown) {
      if (!NemconError.is(thrown)) throw thrown;
      return abortedBy(place.transaction, { reason: "KEY_IN_PROGRESS", detail: thrown.message, participant: null });
    }
  }

  /**
   * Stores a value with the transaction's key. If its home refuses the value, the transaction
   * aborts, because a retry would otherwise get a commit without its value.
   *
   * @throws NemconError MESSAGE_TOO_LARGE
   */
  async store(transaction: TransactionId, value: string, timeoutMs: number): Promise<void> {
    const { openTransactions, interactive } = this.options;
    const open = openTransactions.get(transaction);
    if (open === undefined || open.key === null || open.keyAt === null) return;
    if (value.length > limits.keyValueLength)
      throw new NemconError(
        "MESSAGE_TOO_LARGE",
        `The value that the commit stores with the idempotency key has ${value.length} characters, and it may have at most ${limits.keyValueLength}. Store a reference to it.`,
      );
    const work = withHeading({ kind: "value", value });
    await interactive.execute(transaction, open.keyAt, work, timeoutMs).catch((thrown: unknown) => {
      if (!NemconError.is(thrown)) throw thrown;
      // Another call has begun to end the transaction, and the commit says so.
      if (open.isEnding || openTransactions.get(transaction) !== open) return;
      const detail = `The value could not be stored with the idempotency key. ${thrown.message}`;
      interactive.abort(transaction, () => undefined, detail);
    });
  }

  /**
   * The transaction that has just aborted may still hold the key, and a participant with a short `lockWaitMs` does not wait
   * for it. Without another question each run would hide the cause of its abort behind KEY_IN_PROGRESS.
   */
  private async recallAfterAbort({ key, home }: KeyPlace, caller: Waiting): Promise<UsedKey | null> {
    const { scheduler } = this.options;
    const late = Promise.withResolvers<void>();
    let isLate = false;
    const timer = scheduler.after(Math.max(0, Math.min(RELEASE_MS.longest, caller.leftMs / 4)), () => {
      isLate = true;
      late.resolve();
    });
    try {
      for (let pauseMs: number = RELEASE_MS.first; ; pauseMs *= 2) {
        try {
          return await this.recall(key, home, caller);
        } catch (thrown) {
          if (isLate || !NemconError.is(thrown, "OVERLOADED")) throw thrown;
        }
        const paused = new Promise<void>((resolve) => void scheduler.after(pauseMs, resolve));
        await this.unlessStopped(key, Promise.race([paused, late.promise]));
      }
    } finally {
      timer.cancel();
    }
  }

  /** What an earlier transaction has left under the key. @throws NemconError if that is not known in time */
  private recall(key: TransactionKey, home: NodeId, caller: Waiting): Promise<UsedKey | null> {
    return this.unlessStopped(key, this.options.keyed.recall(key, [home], Math.min(caller.leftMs, ASKING_MS)));
  }

  /** The timers of a node that has stopped never fire. @throws NemconError SHUTTING_DOWN */
  private unlessStopped<T>({ key }: TransactionKey, waiting: Promise<T>): Promise<T> {
    const { promise: stopped, reject } = Promise.withResolvers<never>();
    const fail = (): void =>
      reject(
        new NemconError(
          "SHUTTING_DOWN",
          `The coordinator stopped before it knew whether the idempotency key "${key}" was used. Retry with the same key.`,
        ),
      );
    this.asking.add(fail);
    return Promise.race([waiting, stopped]).finally(() => this.asking.delete(fail));
  }

  /** One participant knows the earlier transaction, and others may not have committed it yet. */
  private outcomeOfUse(key: TransactionKey, used: UsedKey, caller: Waiting): Promise<KeyOutcome> {
    const { transaction, results, value } = used;
    if (differ(key.fingerprint, used.fingerprint)) {
      const detail = `${transaction} has used the key "${key.key}" with another fingerprint. Give each request its own key.`;
      return Promise.resolve(abortedBy("", { reason: "KEY_REUSED", detail, participant: null }));
    }
    const committed = { outcome: "committed", results, heuristic: false } as const;
    return new Promise((resolve) =>
      this.options.applied.passAgain(transaction, committed, undefined, caller.leftMs / 2, (answer) =>
        resolve({ kind: "key", transaction, answer, value }),
      ),
    );
  }
}

/** A held key at a named home is an error, since clients would run their function after an aborted outcome. */
function unanswered(key: TransactionKey, missing: MissingAnswer): NemconError {
  const held = missing.reason === "OVERLOADED" && { details: { abortReason: "KEY_IN_PROGRESS" } };
  return new NemconError(missing.reason, notKnown(key, missing), { retryAfterMs: 1_000, ...held });
}

function abortedBy(transaction: TransactionId, cause: Cause): KeyOutcome {
  return { kind: "key", transaction, answer: { outcome: "aborted", ...cause }, value: "" };
}
