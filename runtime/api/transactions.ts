/**
 * What clients can ask of a coordinator, independent of the transport. A coordinator implements it within its process
 * (coordinator/api/transactions.ts), a client over gRPC (grpc/remote.ts).
 */

import type { BranchOperation, OperationResult, RequestOrigin, SqlOperation } from "../base/values/index.ts";
import type { TraceContext } from "../base/telemetry/trace-context/index.ts";
import type { AnswerWhen, TransactionOutcome } from "./outcome.ts";
import type { AbortReason, PublicState } from "../../protocols/index.ts";

/** The caller of a method, who waits for an answer. */
export interface Caller {
  /** The name that the caller's certificate or token has; null, or absent as in clients: none is known. */
  readonly identity?: string | null;
  /** For whom the caller asks, if it is a participant that passes something on; null, or absent: nobody else. */
  readonly askedBy?: string | null;
  /** How long the caller still waits, in milliseconds. */
  readonly leftMs: number;
  /** Aborted when the caller no longer wants an answer. The transaction goes on; `abort` ends it. */
  readonly signal: AbortSignal | null;
  /** The caller's trace context; absent: none. */
  readonly traceContext?: TraceContext | undefined;
}

/** @typeParam Operations `Uint8Array`: they are packed by `packWork` */
export interface BranchRequest<Operations = readonly BranchOperation[]> {
  readonly participant: string;
  readonly operations: Operations;
}

export interface SubmitRequest<Operations = readonly BranchOperation[]> {
  /**
   * An id that this coordinator gave out before: its first use starts the transaction, any other asks for the outcome.
   * null: the coordinator creates an id.
   */
  readonly transaction: string | null;
  /** Empty: the coordinator's default. */
  readonly protocol: string;
  /** How long votes may take, in milliseconds; 0: the coordinator's default. */
  readonly timeoutMs: number;
  /** For a retry: milliseconds since the first attempt at the same work was submitted; 0: this is the first. */
  readonly ageMs: number;
  /**
   * An idempotency key. If a transaction with this key has committed, its outcome is the answer, and nothing is done.
   * Empty: none.
   */
  readonly key: string;
  /** Default: `applied` if a participant has an external database. */
  readonly answerWhen?: AnswerWhen | undefined;
  readonly branches: readonly BranchRequest<Operations>[];
}

export interface BeginRequest {
  /** Empty: the coordinator's default. */
  readonly protocol: string;
  /** The commit's timeout if `commit` names none, in milliseconds; 0: the coordinator's default. */
  readonly timeoutMs: number;
  /** The participant whose last work begins the commit; empty: only `commit` begins it. */
  readonly initiator: string;
  /** For a retry: the `Begun.began` of the first attempt at the same work; 0: this is the first. */
  readonly since: number;
  /** How long the transaction may stay open, in milliseconds; 0: no limit except the idle timeout. */
  readonly openTimeoutMs: number;
  /** An idempotency key; empty: none. */
  readonly key: string;
  /** The participant that holds the key, and alone is asked for it. A key needs it. */
  readonly keyAt?: string;
  /** Describes the request that the key stands for, so that another one gets KEY_REUSED; empty: none. */
  readonly fingerprint?: string;
  /** Only asks `keyAt` for the key, and begins nothing. */
  readonly lookUp?: boolean;
  readonly origin?: RequestOrigin | null;
  /** In place of `keyAt`. If the key is held or this home is down, the begin gives an abort, and no error. */
  readonly defaultKeyAt?: string;
  /** The participants whose services will be called. The answer brings a ticket for each entry. */
  readonly tickets?: readonly string[];
  /** The participants at which all calls share one database session. */
  readonly shared?: readonly string[];
  /** The client that keeps it open (coordinator/transactions/client-presence.ts); empty: if its client dies, only a timeout aborts it. */
  readonly client: string;
}

export interface Begun {
  readonly transaction: string;
  readonly protocol: string;
  /** The transaction aborts if it gets no work for this long, in milliseconds. */
  readonly idleTimeoutMs: number;
  /** When it began, in microseconds of a clock shared by all coordinators. In a conflict the older one wins. */
  readonly began: number;
  /**
   * The outcome of the transaction that has used the key; then none was begun. With `tickets` it may also be the abort of
   * the new transaction. null: the new transaction is open.
   */
  readonly used: TransactionOutcome | null;
  /** The request's `keyAt`, if the transaction has its key there. */
  readonly keyAt?: string;
  /** In the order of the request's `tickets`. */
  readonly tickets?: readonly string[];
  /** The participants of `tickets` that can wait for a part whose PREPARE is under way. */
  readonly awaitingClosing?: readonly string[];
  /** A hint that the coordinator's process holds most of its participants. */
  readonly isBesideParticipants?: boolean;
}

export interface ExecuteRequest {
  readonly transaction: string;
  readonly participant: string;
  readonly operations: readonly BranchOperation[];
  /** How long to wait for locks, in milliseconds; 0: the coordinator's default. */
  readonly timeoutMs: number;
  /** Whether this is the transaction's last work, at its initiator, which begins the commit. */
  readonly last: boolean;
  /** The ticket with which the caller has joined; empty or absent: the caller has begun the transaction. */
  readonly ticket?: string;
}

export interface JoinedTicket {
  readonly transaction: string;
  /** The one for which the ticket was given. */
  readonly participant: string;
  /** The time until the transaction's deadline, in milliseconds. 0 or absent: none is known. */
  readonly leftMs?: number;
}

export interface LeaveRequest {
  readonly ticket: string;
  /** How the holder's work has failed; empty: it has not. */
  readonly failed: string;
  /** The caller who began the transaction returns a ticket that it has sent to no service. */
  readonly unused?: boolean;
}

export interface Executed {
  /** Empty if the transaction aborted. */
  readonly results: readonly OperationResult[];
  /** The transaction's outcome, if this work was the last or caused an abort. null: the transaction is open. */
  readonly outcome: TransactionOutcome | null;
}

export interface CommitRequest {
  readonly transaction: string;
  /** In milliseconds; 0: the transaction's own timeout. */
  readonly timeoutMs: number;
  /** JSON that is stored with the idempotency key, for those who use it again; empty: nothing. */
  readonly value: string;
  /** Whether a part's PREPARE may still be under way, at a participant of `awaitingClosing`. */
  readonly isClosing?: boolean;
}

export interface AwaitLockRequest {
  /** The participant that keeps the lock. */
  readonly participant: string;
  readonly lock: string;
  /** How long the caller has waited for the lock before this request, in milliseconds: the one with the longest time is told first. */
  readonly waitedMs: number;
  readonly timeoutMs: number;
}

export interface LockHolderRequest extends Omit<AwaitLockRequest, "waitedMs"> {
  /** The wait ends when a holder has a higher token. */
  readonly afterToken: number;
}

/** A lock as its participant has it. While it is free, the holder is empty, and the numbers are 0. */
export interface LockHolding {
  readonly lock: string;
  readonly holder: string;
  readonly token: number;
  /** When it ends if it is not renewed, in milliseconds from now. */
  readonly leftMs: number;
}

export interface ListRequest {
  /** Only transactions in this state; empty: all. in-doubt: also transactions that wait for a server, in whatever state. */
  readonly state: string;
  /** 0: the default size. */
  readonly pageSize: number;
  /** `next` of the previous page; empty for the first page. */
  readonly pageToken: string;
}

export interface Page {
  readonly transactions: readonly TransactionStatus[];
  /** The token of the next page; empty after the last page. */
  readonly next: string;
}

/**
 * The operations that a coordinator offers. An abort is returned as an outcome, not thrown. So is `unknown`, when the
 * caller's time ends before the outcome is known. Each method throws NemconError if the request is refused.
 */
export interface TransactionService {
  /** Runs a whole transaction with one request. */
  submit(caller: Caller, request: SubmitRequest): Promise<TransactionOutcome>;
  /** Opens an interactive transaction. */
  begin(caller: Caller, request: BeginRequest): Promise<Begun>;
  /** Executes operations in a participant's branch of an open transaction. */
  execute(caller: Caller, request: ExecuteRequest): Promise<Executed>;
  /** Joins another caller's open transaction. A second join with the same ticket aborts it, unless both have one `requestId`. */
  join(caller: Caller, ticket: string, requestId?: string): Promise<JoinedTicket>;
  /** Ends the work of a ticket's holder. @returns the outcome if the transaction has aborted; null: it is open */
  leave(caller: Caller, request: LeaveRequest): Promise<TransactionOutcome | null>;
  /** Commits an open transaction; for a finished one, returns its outcome. */
  commit(caller: Caller, request: CommitRequest): Promise<TransactionOutcome>;
  /** Aborts the transaction if it is not decided yet. */
  abort(caller: Caller, transaction: string): Promise<TransactionOutcome>;
  get(caller: Caller, transaction: string): Promise<TransactionStatus>;
  /** Lists open transactions, then finished ones, each with the newest first. */
  list(caller: Caller, request: ListRequest): Promise<Page>;
  /** Yields all open transactions, then every change, until the signal is aborted. @param transaction empty: all */
  watch(caller: Caller, transaction: string): AsyncIterable<TransactionStatus>;
  /** Reads committed data at one participant. */
  query(caller: Caller, participant: string, operation: SqlOperation): Promise<OperationResult>;
  /** Waits until a lock is free, or the request's time is over. */
  awaitLock(caller: Caller, request: AwaitLockRequest): Promise<void>;
  /** Waits for a lock's next holder. @returns the lock then, or when the time is over */
  lockHolder(caller: Caller, request: LockHolderRequest): Promise<LockHolding>;
}

export interface TransactionStatus {
  readonly transaction: string;
  readonly protocol: string;
  readonly state: PublicState | "forgotten";
  /** The reason of an abort (docs/reference/errors.md); otherwise empty. */
  readonly reason: AbortReason | "";
  readonly detail: string;
  readonly participants: readonly string[];
  /** null: not known. */
  readonly startedAt: Date | null;
  readonly endedAt: Date | null;
  /** Of a heuristic outcome: an operator has checked the data (`nemcon operator forget`). */
  readonly settled: boolean;
  /**
   * Its idempotency key and its caller, for that caller and for those who may read. Absent: there is none, or the coordinator
   * no longer knows.
   */
  readonly key?: string;
  readonly caller?: string;
}
