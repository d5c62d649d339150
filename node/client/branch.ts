/** What a program can do in one branch of an interactive transaction, and the options of those calls. */

import type { NativeOption, Parameters, Result, SqlStatement } from "../../runtime/base/values/index.ts";
import { optionNames } from "./option-names.ts";
import type { Arguments, Fence, MessageOptions, Operation } from "./values.ts";

export interface CallOptions {
  /** In milliseconds. Default: the client's. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
}

export interface FetchOptions extends CallOptions {
  /** false: the service does not have to prove that it joins (docs/use/calls.md#the-probe). Default true. */
  readonly probe?: boolean;
}

export interface CommitOptions extends CallOptions {
  /** For a transaction with an idempotency key: a JSON value for those who use the key again. Default: none. */
  readonly value?: unknown;
}

export interface Branch {
  /**
   * Executes one statement in this participant's branch. It sees the changes of earlier statements, which nobody else
   * sees before the commit. Statements at one participant run in the order of the calls.
   *
   * With `last`, at the transaction's initiator, the statement waits for all others, begins the commit, and returns
   * when the transaction has ended; `commit` then returns the outcome. If the answer is lost, `commit` aborts the
   * transaction unless it is already decided, and returns its outcome.
   *
   * @throws TransactionAborted if the transaction has ended; NemconError OPERATION_FAILED if only the statement failed
   * and the branch is unchanged; DEADLINE_EXCEEDED, and then the transaction is aborted, because nobody knows whether
   * the statement ran
   */
  sql(
    statement: string,
    parameters?: Parameters,
    options?: CallOptions & Pick<SqlStatement, "expect" | "forUpdate"> & LastOption & NativeOption,
  ): Promise<Result>;
  /**
   * Calls an operation that the participant's owner has defined, in place of SQL.
   *
   * @returns what the operation returns @throws as `sql`
   */
  call(operation: string, given?: Arguments, options?: CallOptions & LastOption): Promise<Result>;
  /**
   * Adds a message to a topic of this participant. Consumers get it once the transaction has committed, and never if it
   * aborts. The body is any JSON value.
   *
   * @throws as `sql`; NemconError INVALID_REQUEST if the body has no JSON form
   */
  send(topic: string, body: unknown, options?: CallOptions & MessageOptions & LastOption): Promise<void>;
  /**
   * Aborts the transaction (LOCK_LOST) if somebody else has held the lock since, as far as this participant knows: as it
   * keeps the lock, or has seen a later fence. Call it before the statements that the lock protects.
   *
   * @throws as `sql`
   */
  fence(lock: Fence, options?: CallOptions): Promise<void>;
  /**
   * Lets the service that owns this participant's database do a part of the transaction with its own code. `call` gets a
   * ticket, takes it to the service by any transport, and waits for the answer. The transaction commits only if the
   * service has joined with the ticket and finished; if `call` throws, it aborts (docs/reference/tickets.md). It also aborts
   * if `call` outlasts `timeoutMs` or the deadline of `transact`, or if the signal aborts.
   *
   * @returns what `call` returns
   * @throws what `call` throws; TransactionAborted in its place if the service lost a conflict or was too slow; as `sql`
   */
  invite<T>(call: (ticket: string) => T | PromiseLike<T>, options?: CallOptions): Promise<T>;
  /**
   * As `invite`, by `fetch` with the ticket in the header Nemcon-Ticket. Redirects are followed only if `init` says so.
   *
   * @throws TransactionAborted if there is no answer, or its status is neither 2xx nor in the call's header Nemcon-Accept: its
   * `cause` is the error or the response
   */
  fetch(url: string | URL, init?: RequestInit, options?: FetchOptions): Promise<Response>;
  /** Executes an operation in the form in which `submit` takes it. @throws as `sql` */
  run(operation: Operation, options?: CallOptions & LastOption): Promise<Result>;
}

export interface LastOption {
  /** Whether this operation begins the commit: see `sql`. Default false. */
  readonly last?: boolean;
}

const ofWork = { timeoutMs: true, signal: true, last: true } as const;
export const checkOptionsOf = {
  sql: optionNames<CallOptions & LastOption & Pick<SqlStatement, "expect" | "forUpdate"> & NativeOption>("sql", {
    ...ofWork,
    expect: true,
    forUpdate: true,
    native: true,
  }),
  send: optionNames<CallOptions & LastOption & MessageOptions>("send", { ...ofWork, key: true, delayMs: true }),
  call: optionNames<CallOptions & LastOption>("call", ofWork),
  commit: optionNames<CommitOptions>("commit", { timeoutMs: true, signal: true, value: true }),
  invite: optionNames<CallOptions>("invite", { timeoutMs: true, signal: true }),
  fetch: optionNames<FetchOptions>("fetch", { timeoutMs: true, signal: true, probe: true }),
  run: optionNames<CallOptions & LastOption>("run", ofWork),
} as const;
