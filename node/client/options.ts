/** The options of a client and of its calls. */

import { checkName, NemconError } from "../../runtime/base/errors/index.ts";
import type { TlsFiles } from "../../runtime/net/index.ts";
import type { AnswerWhen } from "../../runtime/api/index.ts";
import type { BudgetOptions } from "./connection/budget.ts";
import type { ConsumeOptions } from "./messaging/consume.ts";
import type { LockOptions } from "./messaging/lock.ts";
import { optionNames } from "./option-names.ts";
import type { ResultOptions } from "./results.ts";
import type { CallOptions } from "./transaction.ts";
import type { Operation } from "./values.ts";

export interface ConnectOptions extends ResultOptions {
  /** The timeout of calls without `timeoutMs`, in milliseconds. Default 10,000. */
  readonly defaultTimeoutMs?: number;
  /**
   * PEM files for TLS. Default: the files that NEMCON_TLS_CERTIFICATE, NEMCON_TLS_KEY and NEMCON_TLS_AUTHORITY name. Without TLS
   * only coordinators on this machine are used.
   */
  readonly tls?: Pick<TlsFiles, "authority"> & Partial<TlsFiles>;
  /** Says who the caller is, in place of a certificate: then `tls` needs only the authority. Default: NEMCON_CALLER_TOKEN. */
  readonly token?: string;
  /** The protocol of transactions that name none. Default: the coordinator's. */
  readonly protocol?: string;
  /** How many retries a client may make. Default: 10 % of its requests, and a reserve of 10. */
  readonly retryBudget?: BudgetOptions;
  /** The most submits that wait for an answer of one coordinator; others wait in the client. Default 1,024. */
  readonly inFlight?: number;
}

export interface SubmitOptions extends CallOptions {
  readonly branches: readonly { readonly participant: string; readonly operations: readonly Operation[] }[];
  /** Default: the coordinator's. */
  readonly protocol?: string;
  /**
   * After a CONFLICT, submit the work again as a new transaction while there is time. It keeps its age, so it wins
   * conflicts with transactions that began later. Default false.
   */
  readonly retryConflicts?: boolean;
  /**
   * An idempotency key: the name of this request. If a transaction with this key has committed, its outcome is
   * returned, and nothing is done. Send a repeated request unchanged. Participants keep a key for
   * their `keys.keepMs`, by default 24 hours.
   */
  readonly key?: string;
  /** A participant that holds the key even if it has no work, so that no other request with the key can commit. */
  readonly keyAt?: string;
  /**
   * When a commit is answered. `decided`: as soon as it can't be lost. `applied`: when every participant has committed
   * its branch, so that any later read sees it. Default: `applied` if a participant has an external database.
   */
  readonly answerWhen?: AnswerWhen;
}

export interface BeginOptions extends CallOptions {
  /** An idempotency key, as for `submit`: see `AlreadyCommitted`. */
  readonly key?: string;
  /** The participant that holds the key, which a key needs. For an enlisted service's `transact`, the default is its own. */
  readonly keyAt?: string;
  /** Describes the request that the key stands for, such as its body. A repeat with another one aborts with KEY_REUSED. */
  readonly fingerprint?: string;
  /** Default: the coordinator's. */
  readonly protocol?: string;
  /** The participant whose `last` statement also begins the commit, if the protocol allows it. */
  readonly initiator?: string;
  /**
   * The participants whose services the transaction will call, once for each call. Their tickets come with the begin,
   * which saves a round trip for each. A participant that is named and not called still has to vote.
   */
  readonly tickets?: readonly string[];
  /**
   * The participants at which a call must see the writes of earlier calls. Without this option, `transact` finds them
   * out by a run that aborts (docs/use/calls.md#flows).
   */
  readonly shared?: readonly string[];
}

export interface TransactOptions extends BeginOptions {
  /**
   * The largest number of times that `work` runs. Default: 1 for a service's `transact` and `atomic`, where a higher number
   * promises that the work can be repeated. The client's own `transact` has no limit but the timeout.
   */
  readonly attempts?: number;
  /** Whether `work` runs again after a CONFLICT. Default true. */
  readonly retryConflicts?: boolean;
}

/**
 * Joins a submit with the options of a second argument, where `transact` takes its own. The request's options go first.
 *
 * @throws NemconError INVALID_REQUEST if both have a key, and these differ
 */
export function withOptions(request: SubmitOptions, options: Partial<SubmitOptions>): SubmitOptions {
  if (request.key !== undefined && options.key !== undefined && request.key !== options.key)
    throw new NemconError("INVALID_REQUEST", "The option key is given twice, with different values.");
  const given = Object.entries(request).filter(([, value]) => value !== undefined);
  return { ...options, ...Object.fromEntries(given), branches: request.branches };
}

/** A key that is undefined, as that of an event without an id, must not count as no key. @throws NemconError INVALID_REQUEST */
export function checkKey(options: Pick<BeginOptions, "key" | "keyAt" | "fingerprint">): void {
  if (Object.hasOwn(options, "fingerprint") && typeof options.fingerprint !== "string")
    throw new NemconError("INVALID_REQUEST", "The option fingerprint must be a text, such as JSON.stringify(order).");
  if (Object.hasOwn(options, "key") && options.key === undefined)
    throw new NemconError(
      "INVALID_REQUEST",
      "The option key is undefined, so it identifies no request. Check the event's id, or leave the option out.",
    );
  if (options.key !== undefined) checkName(options.key, "An idempotency key");
  if (options.keyAt !== undefined) checkName(options.keyAt, "The option keyAt");
}

const ofCall = { timeoutMs: true, signal: true } as const;
const ofTransaction = { ...ofCall, protocol: true, key: true, keyAt: true } as const;

export const checkOptionsOf = {
  connect: optionNames<ConnectOptions>("A client", {
    defaultTimeoutMs: true,
    protocol: true,
    retryBudget: true,
    inFlight: true,
    bigint: true,
    values: true,
    tls: true,
    token: true,
  }),
  tls: optionNames<Partial<TlsFiles>>("tls", { authority: true, certificate: true, key: true }),
  retryBudget: optionNames<BudgetOptions>("retryBudget", { ratio: true, reserve: true }),
  submit: optionNames<SubmitOptions>("submit", {
    ...ofTransaction,
    branches: true,
    retryConflicts: true,
    answerWhen: true,
  }),
  branch: optionNames<SubmitOptions["branches"][number]>("A branch", { participant: true, operations: true }),
  begin: optionNames<BeginOptions>("begin", {
    ...ofTransaction,
    fingerprint: true,
    initiator: true,
    tickets: true,
    shared: true,
  }),
  transact: optionNames<TransactOptions>("transact", {
    ...ofTransaction,
    fingerprint: true,
    initiator: true,
    tickets: true,
    shared: true,
    attempts: true,
    retryConflicts: true,
  }),
  join: optionNames<CallOptions>("join", ofCall),
  query: optionNames<CallOptions>("query", ofCall),
  transaction: optionNames<CallOptions>("transaction", ofCall),
  transactions: optionNames<CallOptions & { state?: string }>("transactions", { ...ofCall, state: true }),
  watch: optionNames<CallOptions & { transaction?: string }>("watch", { ...ofCall, transaction: true }),
  lock: optionNames<LockOptions>("lock", { ...ofCall, at: true, keepMs: true, holder: true }),
  consume: optionNames<ConsumeOptions>("consume", {
    ...ofCall,
    at: true,
    as: true,
    lanes: true,
    atOnce: true,
    most: true,
    attempts: true,
    protocol: true,
    onFailure: true,
    onNotice: true,
  }),
} as const;
