/**
 * One request with a ticket, or one run of `transact`. It has a part for each pool that it uses. Its first failure rolls
 * all of them back, whether or not the service catches the error.
 */

import { setImmediate as nextTurn } from "node:timers/promises";

import { NemconError } from "../../../runtime/base/errors/index.ts";
import {
  afterRefusal,
  ALONE,
  CallRepeats,
  FailedCall,
  failureOf,
  isSharedTicket,
  PART_HEADER,
  portOf,
  type CallProgress,
  type RefusedCall,
} from "../../../runtime/base/values/index.ts";
import { warnOnce } from "../warnings.ts";
import { awaitedWithin, withoutContext } from "../core/context.ts";
import type { PendingEffect } from "../core/effect-ports.ts";
import { HeldMessages } from "../core/held-messages.ts";
import { ScopePlaces } from "./places.ts";
import { checkResult } from "../core/lazy-results.ts";
import { invalid } from "../options.ts";
import type { ScopeOrigin } from "./origins.ts";
import { markOutage } from "../core/outage.ts";
import { PoolPart } from "./part.ts";
import type { Loan, PartRoute } from "../core/ports.ts";
import type { EnlistedPool, ScopeTransaction, TransactionScope } from "../core/scope-ports.ts";
import { expectUnhandled } from "../core/rejections.ts";
import { WaitClock } from "../core/wait-clock.ts";
import { delayShutdown } from "../core/waiting-work.ts";

/** How long a borrowed connection may stay unused after the response, in milliseconds. */
const DRAIN_MS = 5_000;
const LOOKS_PER_WAIT = 4;
const REFUSED_AFTER_CALL = "The service has answered with a failure after a call that may write, so both roll back.";

const usedPools = new WeakSet<EnlistedPool>();
const UNUSED =
  "No joined request has used the enlisted pool yet. If the service writes through another pool, those writes commit even when the caller aborts.";

export class RunningScope implements TransactionScope {
  readonly kind = "scope";
  readonly home: EnlistedPool;
  readonly ticket: string | null;
  readonly transactionId: string;
  readonly timeout: TransactionScope["timeout"];
  readonly heldMessages = new HeldMessages();
  readonly waits = new WaitClock();
  readonly repeats = new CallRepeats();
  readonly redirectedTo = new Set<string>();
  failure: Error | null = null;
  rollbackMark: Error | null = null;
  refusedCall: RefusedCall | null = null;
  isClosed = false;
  mayHoldOutsideLock = false;
  hasWritingCall = false;
  hasRefused = false;
  prismaOperations = 0;
  finished = 0;
  /** Resolves with the error of the PREPARE that was under way when the scope closed. It only explains an abort. */
  lateFailure: Promise<Error | null> | null = null;
  private readonly origin: ScopeOrigin;
  private readonly places: ScopePlaces;
  private readonly parts = new Map<EnlistedPool, Promise<PoolPart>>();
  private readonly openParts: PoolPart[] = [];
  private readonly failureListeners = new Set<(failure: Error) => void>();
  /** End the calls of `client.join` and `invite` that last as long as the scope, by the pool that has their ticket. */
  private readonly endings = new Map<EnlistedPool, (account?: string) => Promise<unknown>>();
  private readonly holds = new Set<Promise<void>>();
  /** Resolves when the scope has closed, with whether all its parts are prepared. */
  private readonly prepared = Promise.withResolvers<boolean>();
  /** Whether the first failure is the work's own error, which `transact` owes to its caller. */
  private hasWorkThrown = false;
  private running = 0;
  private joined: Promise<ScopeTransaction> | null;
  private closing: Promise<void> | null = null;
  private decision: Promise<boolean> | null = null;

  constructor(home: EnlistedPool, origin: ScopeOrigin) {
    this.home = home;
    this.origin = origin;
    this.ticket = origin.ticket;
    this.transactionId = origin.transactionId;
    this.timeout = origin.timeout;
    this.joined = origin.transaction && Promise.resolve(origin.transaction);
    this.places = new ScopePlaces(this, origin.progress);
  }

  get mayHaveSurvivors(): boolean {
    return !this.isClosed && this.openParts.some((part) => part.mayHaveSurvivors);
  }

  get mayHaveInvited(): boolean {
    return this.joined !== null;
  }

  /** What the response to a request with a ticket tells its caller of the part. */
  get partHeaders(): Record<string, string> {
    return this.origin.part === undefined || this.mayHaveInvited ? {} : { [PART_HEADER]: ALONE };
  }

  /** Joins with the ticket, which a request without statements has to do too. @throws the failure */
  async open(): Promise<void> {
    if (this.ticket !== null) await this.partOf(this.home).catch(() => this.close());
  }

  /** Opens, runs the work, and closes. @throws the first failure, which may be what `work` throws */
  async run<T>(work: () => T | PromiseLike<T>): Promise<T> {
    await this.open();
    const value = await awaitedWithin(this, async () => checkResult(this, await work())).catch(
      async (thrown: unknown) => {
        this.hasWorkThrown = this.failure === null;
        const failure = this.fail(thrown);
        await this.close();
        throw failure;
      },
    );
    await this.close();
    return value;
  }

  fail(thrown: unknown): Error {
    expectUnhandled(this.failure ?? thrown);
    if (this.failure !== null) return this.failure;
    // Work may throw null, which must not read as no failure.
    const failure = (this.failure = (thrown ?? new Error("The work has thrown.")) as Error);
    for (const listener of this.failureListeners) listener(failure);
    this.close().catch(() => undefined);
    return failure;
  }

  explain(failure: Error): void {
    this.fail(failure);
    this.failure = failure;
  }

  async report(pool: EnlistedPool, account: string): Promise<void> {
    // A coordinator that refuses the join has aborted the transaction already.
    await this.transaction(pool.options.client).catch(() => undefined);
    await this.endings.get(pool)?.(account);
  }

  refuse(why: string): Error {
    return this.fail(invalid(why));
  }

  setRollbackOnly(mark?: Error): void {
    if (this.isClosed && this.failure === null)
      throw new NemconError("NOT_ACTIVE", "setRollbackOnly comes too late: the request has answered, and is prepared.");
    // A service that asks for the rollback knows of it, whatever has marked it before.
    if (mark === undefined && this.failure === null) this.rollbackMark = null;
    this.rollbackMark ??= mark ?? new NemconError("NOT_ACTIVE", "The service has marked its work for rollback.");
  }

  onFailure(listener: (failure: Error) => void): () => void {
    if (this.failure === null) this.failureListeners.add(listener);
    else listener(this.failure);
    return () => void this.failureListeners.delete(listener);
  }

  hold(): () => void {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.holds.add(promise);
    return () => (this.holds.delete(promise), resolve());
  }

  async track<T>(work: Promise<T>): Promise<T> {
    const release = this.hold();
    this.waits.time(work);
    this.running += 1;
    try {
      return await work;
    } finally {
      this.running -= 1;
      this.finished += 1;
      release();
    }
  }

  async waitFor(awaited: Promise<unknown>, idleMs: number): Promise<boolean> {
    const { promise, resolve, reject } = Promise.withResolvers<boolean>();
    let [seen, idleLooks] = [this.finished, 0];
    // Looks are counted, and not time, so that a blocked event loop fails no request.
    const timer = setInterval(() => {
      idleLooks = this.running === 0 && this.finished === seen ? idleLooks + 1 : 0;
      seen = this.finished;
      if (idleLooks === LOOKS_PER_WAIT) resolve(false);
    }, idleMs / LOOKS_PER_WAIT);
    const stop = this.onFailure(reject);
    awaited.then(() => resolve(true), reject);
    return promise.finally(() => (clearInterval(timer), stop()));
  }

  async borrow(pool: EnlistedPool): Promise<Loan | null> {
    if (this.isClosed || this.failure !== null) return this.waitForCommit().then(() => null);
    return (await this.track(this.partOf(pool))).borrow();
  }

  newEffect(): PendingEffect {
    const open = this.openParts.flatMap((part) => part.openLocal() ?? []);
    const isAmbiguous = open.length > 1 || open.some(({ isAlone }) => !isAlone);
    const effect = { isLocal: open.length > 0, isAmbiguous, isUndone: false };
    for (const { effects } of open) effects.add(effect);
    return effect;
  }

  nextCall(): CallProgress {
    return { ...this.places.nextCall(), isKeyed: this.origin.isKeyed };
  }

  async transaction(client = this.home.options.client): Promise<ScopeTransaction> {
    if (this.joined !== null) return this.joined;
    if (client === undefined)
      throw this.refuse("This call needs a connection to the coordinator: give enlist the option client.");
    return (this.joined = this.untilClosed(this.home, (body) => client.join(this.ticket, body)));
  }

  async ticketFor(pool: EnlistedPool): Promise<string | null> {
    if (pool === this.home && this.ticket !== null) return this.ticket;
    const { participant, client = this.home.options.client } = pool.options;
    if (participant === undefined || client === undefined) return null;
    const transaction = await this.transaction(client);
    return this.untilClosed(pool, (body) => transaction.on(participant).invite(body));
  }

  mayCloseEarly(ticket: string): boolean {
    const { transaction, part } = this.origin;
    if (this.parts.size > 1) return false;
    if (transaction === null) return part === "early" && !this.mayHaveInvited;
    return portOf(transaction.on(this.home.options.participant ?? "")).overlaps.closeBesideCommit(ticket);
  }

  closeEarly(prepared: Promise<Error | null>): void {
    this.lateFailure = prepared;
  }

  /** Waits for work that nobody has awaited, and prepares the parts. @throws the failure, after the rollback */
  close(): Promise<void> {
    return (this.closing ??= withoutContext(() => this.end()));
  }

  hasCommitted(): Promise<boolean> {
    this.decision ??= delayShutdown(
      this.home,
      withoutContext(() => this.decide()),
    );
    return this.decision;
  }

  async waitForCommit(): Promise<void> {
    try {
      if (this.failure === null && (await this.hasCommitted())) return;
    } catch (thrown) {
      throw this.fail(thrown);
    }
    throw this.fail(
      new NemconError(
        "NOT_ACTIVE",
        "This work was begun by a request whose transaction has not committed, so it does not run. Start work that does not belong to the request in service.outside.",
      ),
    );
  }

  private partOf(pool: EnlistedPool): Promise<PoolPart> {
    let part = this.parts.get(pool);
    if (part === undefined) {
      part = withoutContext(() => this.admittedRoute(pool)).then(
        (route) => {
          const opened = new PoolPart(this, route, pool.options);
          this.openParts.push(opened);
          return opened;
        },
        (thrown: unknown) => Promise.reject(this.fail(markOutage(thrown))),
      );
      this.parts.set(pool, part);
    }
    return part;
  }

  /**
   * A shared call first waits for a connection of the participant. With a place, it would hold up the later calls of the
   * transactions that have those connections.
   */
  private async admittedRoute(pool: EnlistedPool): Promise<PartRoute> {
    const shared = pool === this.home && isSharedTicket(this.ticket ?? "") ? await pool.openRoute(this) : null;
    await this.places.enter(pool);
    return shared ?? pool.openRoute(this);
  }

  /** Calls `wrap` with a function that returns, or throws the failure, when the scope closes. @returns its argument */
  private untilClosed<Given>(
    pool: EnlistedPool,
    wrap: (body: (given: Given) => Promise<void>) => Promise<unknown>,
  ): Promise<Given> {
    const [entered, closed] = [Promise.withResolvers<Given>(), Promise.withResolvers<string | undefined>()];
    const whole = withoutContext(() =>
      wrap(async (given) => {
        entered.resolve(given);
        const account = await closed.promise;
        if (account !== undefined) throw new FailedCall(account);
        if (this.failure !== null) throw forCoordinator(this.failure, this.refusedCall);
      }),
    ).catch((thrown: unknown) => {
      entered.reject(this.fail(thrown));
      // The coordinator may know that the failure was a conflict, a restart or the deadline, which `transact` then handles.
      if (this.ticket === null && isTheCause(thrown, this.hasWorkThrown)) this.failure = thrown as Error;
    });
    this.endings.set(pool, (account) => {
      closed.resolve(account);
      return whole;
    });
    return entered.promise;
  }

  private async end(): Promise<void> {
    const fail = (thrown: unknown): void => void this.fail(thrown);
    try {
      // A turn of the event loop lets a chain of promises borrow its next connection.
      for (await nextTurn(); this.holds.size > 0; await nextTurn())
        if (!(await this.waitFor(Promise.all(this.holds), this.home.options.waitMs ?? DRAIN_MS)))
          throw invalid("A connection was not released when the request had answered. Release it before the response.");
    } catch (thrown) {
      fail(thrown);
    }
    if (this.hasRefused && this.hasWritingCall) this.rollbackMark ??= new NemconError("NOT_ACTIVE", REFUSED_AFTER_CALL);
    if (this.rollbackMark !== null) fail(this.rollbackMark);
    this.isClosed = true;
    if (this.finished > 0) usedPools.add(this.home);
    else if (this.failure === null && this.ticket !== null && !usedPools.has(this.home))
      warnOnce("NEMCON_WROTE_NOTHING", UNUSED);
    if (this.failure === null && !this.heldMessages.isEmpty)
      await this.heldMessages.flush(async (at, client) => (await this.transaction(client)).on(at)).catch(fail);
    // The first part comes last, so that the ticket is not served unless all others are prepared.
    for (const part of [...this.parts.values()].toReversed()) await part.then((each) => each.end()).catch(fail);
    if (this.lateFailure === null) this.places.free();
    else void this.lateFailure.then(() => this.places.free());
    // Work without a statement has no ticket yet, and only a ticket's failure gives an abort its detail.
    if (this.failure !== null && this.refusedCall !== null && this.endings.size === 0)
      await this.ticketFor(this.home).catch(fail);
    for (const end of [...this.endings.values()].toReversed()) await end();
    this.failureListeners.clear();
    this.prepared.resolve(this.failure === null);
    if (this.failure !== null) throw this.failure;
  }

  private async decide(): Promise<boolean> {
    if (!(await this.prepared.promise)) return false;
    const appliedAt = async (pool: EnlistedPool): Promise<boolean> =>
      (await (await this.parts.get(pool))?.route.hasCommitted?.()) === true;
    const hasCommitted = await this.origin.hasCommitted(() => appliedAt(this.home));
    // Each database applies the decision in its own time.
    const others = [...this.parts.keys()].filter((pool) => pool !== this.home);
    await Promise.allSettled(others.map(appliedAt));
    return hasCommitted;
  }
}

/** The abort's detail has only the name of most errors, since they may hold data. nemcon's own refusals hold none. */
function forCoordinator(failure: Error, refused: RefusedCall | null): Error {
  const isRefusal = NemconError.is(failure) && ["INVALID_REQUEST", "NOT_ACTIVE", "OVERLOADED"].includes(failure.reason);
  if (isRefusal) return new FailedCall(afterRefusal(failure.message, refused));
  if (refused === null || failure instanceof FailedCall) return failure;
  return new FailedCall(afterRefusal(failureOf(failure), refused));
}

const FROM_OUTSIDE: ReadonlySet<unknown> = new Set([
  "BRANCH_LOST",
  "COORDINATOR_RESTARTED",
  "PARTICIPANT_UNREACHABLE",
  "TIMEOUT",
]);

function isTheCause(thrown: unknown, hasWorkThrown: boolean): boolean {
  const reason = (thrown as { readonly outcome?: { readonly reason?: unknown } } | null)?.outcome?.reason;
  return reason === "CONFLICT" || (!hasWorkThrown && FROM_OUTSIDE.has(reason));
}
