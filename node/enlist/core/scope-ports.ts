/** How routes, outgoing calls and effects see a scope, and how a scope sees its pools. */

import type { CallOptions, Client, JoinedTransaction } from "../../client/index.ts";
import type { CallProgress, CallRepeats, RefusedCall } from "../../../runtime/base/values/index.ts";
import type { PendingEffect } from "./effect-ports.ts";
import type { HeldMessages } from "./held-messages.ts";
import type { Gate } from "../gate/gate.ts";
import type { SingleRunQueue } from "../gate/single-runs.ts";
import type { EnlistOptions } from "../options.ts";
import type { Loan, PartRoute } from "./ports.ts";
import type { WaitClock } from "./wait-clock.ts";

/** A pool that was given to `enlist`. */
export interface EnlistedPool {
  readonly options: EnlistOptions;
  readonly gate: Gate;
  /** Where transactions wait whose work runs only once. Absent: they wait only at the gate. */
  readonly singleRuns?: SingleRunQueue;
  openRoute(scope: RouteScope): Promise<PartRoute>;
}

export type ScopeTransaction = Pick<JoinedTransaction, "id" | "on">;

/** What all code needs of a scope: whose it is, and whether it goes on. */
export interface ScopeState {
  readonly kind: "scope";
  /** The pool whose middleware, `join` or `transact` has opened it. */
  readonly home: EnlistedPool;
  /** null: `transact` has opened it. */
  readonly ticket: string | null;
  readonly transactionId: string;
  readonly failure: Error | null;
  /** The failure with which it will close, after `setRollbackOnly`; null: it is not marked. */
  readonly rollbackMark: Error | null;
  /** Whether it takes no more work. */
  readonly isClosed: boolean;
  /** @returns the first failure, to be thrown */
  fail(thrown: unknown): Error;
  /** Fails for what can't keep its meaning in a joined request. @param why has no data, since the caller gets it */
  refuse(why: string): Error;
  /**
   * Lets the work go on, and rolls it back at its end.
   *
   * @param mark says why, if the service has not asked for it. It has a `cause`
   * @throws NemconError NOT_ACTIVE if it is prepared already
   */
  setRollbackOnly(mark?: Error): void;
  /** @returns what removes the listener */
  onFailure(listener: (failure: Error) => void): () => void;
  /** Keeps the scope from closing until the returned function is called. */
  hold(): () => void;
  /** Holds the scope for a statement or a call. While one is under way, no wait counts as stuck. */
  track<T>(work: Promise<T>): Promise<T>;
  /** The transaction at its coordinator, which a request joins at the first call. */
  transaction(client?: Client): Promise<ScopeTransaction>;
}

/** A scope as the routes of its parts see it. */
export interface RouteScope extends ScopeState {
  /** The `timeoutMs` that `transact` was given, if any. */
  readonly timeout: Pick<CallOptions, "timeoutMs">;
  /** Whether other parts of the transaction may have been begun from here. */
  readonly mayHaveInvited: boolean;
  /** The operations under way that have passed `prismaExtension`. */
  prismaOperations: number;
  /** Fails with an error that accounts for the first failure, if there is one, and takes its place. */
  explain(failure: Error): void;
  /** Aborts a failed scope's transaction, with this account for the coordinator, under the ticket of that pool. */
  report(pool: EnlistedPool, account: string): Promise<void>;
  /** The request's own ticket for its first pool, and a new one for any other. @returns null: the pool can't get one */
  ticketFor(pool: EnlistedPool): Promise<string | null>;
  /** Whether the scope may close while the PREPARE of this ticket's part is under way. If so, the part has to begin it now. */
  mayCloseEarly(ticket: string): boolean;
  /** @param prepared resolves with the error of that PREPARE, or null. An error proves no abort: the part may be prepared */
  closeEarly(prepared: Promise<Error | null>): void;
}

/** A scope as its outgoing calls see it. */
export interface CallScope extends ScopeState {
  /** The first call that may write and was refused; null: none. */
  refusedCall: RefusedCall | null;
  /** Whether it has sent a ticket with a call that may write. */
  hasWritingCall: boolean;
  /** Whether its response reports a failure that its caller does not accept. Then no such call may commit. */
  hasRefused: boolean;
  readonly repeats: CallRepeats;
  /** The origins to which named services have redirected its calls. */
  readonly redirectedTo: Set<string>;
  /** Counts an outgoing call. @returns what its callee is told */
  nextCall(): CallProgress;
  /** For work that begins after the scope has closed. Waits for the decision. @throws unless it is a commit */
  waitForCommit(): Promise<void>;
}

/** A scope as its messages and hooks see it. */
export interface EffectScope extends ScopeState {
  /** Whether `afterDecision` was called, as for the release of a lock outside the database. */
  mayHoldOutsideLock: boolean;
  readonly heldMessages: HeldMessages;
  /** Whether the running code may belong to a local transaction that was rolled back (effects/survivors.ts). */
  readonly mayHaveSurvivors: boolean;
  /** Begins something outside the database, which the open local transaction undoes if it rolls back. */
  newEffect(): PendingEffect;
  /** Waits until the scope has closed, and its parts have applied the decision. @throws if that can never be learned */
  hasCommitted(): Promise<boolean>;
}

/** One request with a ticket, or one run of `transact`. Its own members are for the pools that lend its connections. */
export interface TransactionScope extends RouteScope, CallScope, EffectScope {
  readonly waits: WaitClock;
  /** How many of its statements and calls have finished. */
  readonly finished: number;
  /** @returns false: no statement or call was under way for that long, and it has not resolved @throws the failure */
  waitFor(awaited: Promise<unknown>, idleMs: number): Promise<boolean>;
  /** @returns null: the transaction has committed, so the work runs on a plain connection @throws the failure */
  borrow(pool: EnlistedPool): Promise<Loan | null>;
}
