/** An interactive transaction: statements at participants, then a commit. */

import { checkName, NemconError, type Reason } from "../../runtime/base/errors/index.ts";
import {
  enlistedRequest,
  jsonOf,
  limits,
  PORT,
  ticketOperation,
  toNativeOperation,
  toSqlOperation,
  type BranchOperation,
  type BranchPort,
  type Result,
} from "../../runtime/base/values/index.ts";
import { pauseMs } from "../../runtime/base/timers/index.ts";
import { timeForServer } from "../../runtime/api/grpc/index.ts";
import {
  aborted,
  unknown,
  type AbortReason,
  type TransactionOutcome,
  type TransactionService,
} from "../../runtime/api/index.ts";
import type { KnownCoordinator, Coordinators } from "./connection/coordinators.ts";
import { Deadline } from "./deadline.ts";
import { checkOptionsOf, type Branch, type CallOptions, type CommitOptions, type LastOption } from "./branch.ts";
import { AlreadyCommitted, outcomeOf, TransactionAborted, type Committed, type Outcome } from "./outcome.ts";
import type { ResultReader } from "./results.ts";
import { inSpan } from "./spans.ts";
import { storedForm } from "./stored-result.ts";
import { TicketCalls, type CallingTransaction, type TicketContext } from "./ticket-calls.ts";
import type { Time } from "./time.ts";
import { toBranchOperation } from "./values.ts";

export type { Branch, CallOptions, CommitOptions };

export interface TransactionContext extends TicketContext {
  readonly coordinators: Coordinators;
  /** The coordinator that began the transaction. */
  readonly coordinator: KnownCoordinator;
  readonly time: Time;
  readonly defaultTimeoutMs: number;
  readonly read: ResultReader;
  /** An earlier attempt ended in a conflict, so each statement locks rows that it reads as if it wrote them. */
  readonly forUpdate: boolean;
  /** The participant whose last statement begins the commit; empty: only `commit` begins it. */
  readonly initiator: string;
}

/** After these errors nobody knows whether the work was done. All others come from a server that did nothing. */
const fateUnknown: ReadonlySet<Reason> = new Set<Reason>([
  "COORDINATOR_UNREACHABLE",
  "DEADLINE_EXCEEDED",
  "CLIENT_CLOSED",
  "INTERNAL",
]);

/** How long the coordinator may take to say why a call with a ticket has failed, in milliseconds. */
const FAIL_MS = 2_000;

const KEPT_MESSAGE = { rowsAffected: 1, columns: [], rows: [] };

/** State of the `last` statement. open: not called. lost: it may have begun the commit, but its answer was lost. */
type Last = "open" | "called" | "lost";

/** What programs get of a transaction. A member that is not named here is no API. */
export type Transaction = Pick<
  ClientTransaction,
  | "id"
  | "on"
  | "commit"
  | "abort"
  | "settle"
  | "used"
  | "isBusy"
  | "wasLost"
  | "isLastLost"
  | "longestWaitMs"
  | "releaseResponses"
>;

export class ClientTransaction {
  readonly id: string;
  private readonly context: TransactionContext;
  private readonly calls: TicketCalls;
  private over: Outcome | null = null;
  private ending: Promise<Outcome> | null = null;
  private last: Last = "open";
  private readonly running = new Set<Promise<unknown>>();
  private readonly invitations = new WeakSet<Promise<unknown>>();
  private waitsSinceMs = 0;
  private waitedMs = 0;
  /** The last call at each participant; the next one waits for it. */
  private readonly tails = new Map<string, Promise<unknown>>();
  /** Each frees a response's body from the deadline; null: the transaction's function has ended. */
  private responses: (() => void)[] | null = [];
  /** Whether the connection was lost during a statement. The whole work may then run again. */
  wasLost = false;

  /** @param used the outcome of the transaction that has used its key; null: it is open */
  constructor(id: string, context: TransactionContext, used: Outcome | null = null) {
    this.id = id;
    this.context = context;
    this.over = used;
    this.calls = new TicketCalls(context, this.forCalls());
    if (used === null && id !== "" && context.ticket === undefined) context.coordinator.endpoint.open.add(id);
  }

  /** Another transaction had committed with the same idempotency key before this one began. */
  get used(): Committed | null {
    return this.over?.kind === "committed" && this.ending === null ? this.over : null;
  }

  /** Whether operations are under way. */
  get isBusy(): boolean {
    return this.running.size > 0;
  }

  /** The longest time for which operations were under way and none was answered, in milliseconds. */
  get longestWaitMs(): number {
    return Math.max(this.waitedMs, this.isBusy ? this.context.time.nowMs() - this.waitsSinceMs : 0);
  }

  /** @throws NemconError INVALID_REQUEST if the participant has no name */
  on(participant: string): Branch {
    checkName(participant, "The participant of a branch");
    const send = this.send.bind(this, participant);
    const run: Branch["run"] = (operation, options) => send(() => toBranchOperation(operation), options);
    const branch: Branch & { readonly [PORT]: BranchPort } = {
      [PORT]: {
        overlaps: this.calls.overlaps,
        prove: (address, ticket, probe) => this.context.proofs.check(participant, address, ticket, probe),
        returnTicket: (ticket) => this.returnTicket(ticket, this.deadline(undefined, undefined)),
        sendAll: async (operations) => {
          await this.tails.get(participant);
          this.checkTakesWork();
          return this.execute(participant, operations, this.deadline(undefined, undefined), false);
        },
      },
      run: (operation, options = {}) => {
        checkOptionsOf.run(options);
        return run(operation, options);
      },
      invite: async (call, options = {}) => {
        checkOptionsOf.invite(options);
        return this.calls.invite(participant, call, options);
      },
      fetch: async (url, init = {}, options = {}) => {
        checkOptionsOf.fetch(options);
        return this.calls.fetch(participant, url, init, options);
      },
      sql: (sql, parameters = [], { expect, forUpdate = false, native, ...options } = {}) => {
        checkOptionsOf.sql(options);
        const statement = { sql, parameters, forUpdate, ...(expect !== undefined && { expect }) };
        if (native !== undefined) return send(() => toNativeOperation(statement, native), options);
        if (forUpdate || !this.context.forUpdate) return run(statement, options);
        return send(() => ({ ...toSqlOperation(statement), forUpdate: true, isLockOptional: true }), options);
      },
      call: (operation, given = {}, options = {}) => {
        checkOptionsOf.call(options);
        return run({ call: operation, arguments: given }, options);
      },
      send: async (topic, body, { key = "", delayMs = 0, ...options } = {}) => {
        checkOptionsOf.send(options);
        await run({ message: { topic, key, body, delayMs } }, options);
      },
      fence: async (lock, options) => {
        await run({ fence: lock }, options);
      },
    };
    return branch;
  }

  /**
   * Waits for running statements, then asks every branch to vote. An abort is returned as an outcome, and so is a
   * timeout. If the signal aborts, the coordinator is asked to abort the transaction, and its outcome is returned.
   *
   * @throws the error of a statement that nobody waited for; LAST_WORK_MISSING if the transaction has an initiator
   * whose last statement was not called or has failed. The transaction is aborted then
   */
  async commit(options: CommitOptions = {}): Promise<Outcome> {
    const { timeoutMs, signal, value } = options;
    checkOptionsOf.commit(options);
    enlistedRequest()?.checkCommit(this.id);
    this.ending ??= this.end(this.deadline(timeoutMs, signal), value);
    return this.ending;
  }

  /** Aborts the transaction. Returns `committed` if a commit came first. */
  async abort({ timeoutMs }: Pick<CallOptions, "timeoutMs"> = {}): Promise<Outcome> {
    if (this.over !== null) return this.over;
    // Not the deadline or signal of the whole transaction: they may be the reason for this abort.
    const deadline = new Deadline(timeoutMs ?? this.context.defaultTimeoutMs, null, this.context.time);
    try {
      return this.ended(await this.ask(deadline, (transactions) => transactions.abort(deadline, this.id)));
    } finally {
      // Without an answer, the transaction's own timeout ends it.
      this.context.coordinator.endpoint.open.delete(this.id);
    }
  }

  /** A response whose body stalls must not keep the transaction's function beyond its deadline. */
  private limitResponse(participant: string, cancel: AbortController): void {
    const { deadline } = this.context;
    if (deadline === null || this.responses === null) return;
    const passed = (): void => cancel.abort(deadline.exceeded(`The service of ${participant}`));
    this.responses.push(deadline.watch({ passed, cancelled: (reason) => cancel.abort(reason) }));
  }

  /** Lets responses be read at any later time. `transact` and `join` call it when their function has ended. */
  releaseResponses(): void {
    for (const release of this.responses ?? []) release();
    this.responses = null;
  }

  private async send(
    participant: string,
    convert: () => BranchOperation,
    options: CallOptions & LastOption = {},
  ): Promise<Result> {
    const { timeoutMs, signal, last = false } = options;
    this.checkTakesWork();
    const converted = convert();
    if (last) enlistedRequest()?.checkCommit(this.id);
    const mayWait = converted.kind === "message" && !last;
    if (mayWait && enlistedRequest()?.keepsMessage(this.id, participant, converted))
      return this.context.read(KEPT_MESSAGE);
    const deadline = this.deadline(timeoutMs, signal);
    const execute = (): Promise<Result> => this.execute(participant, [converted], deadline, last);
    const before = this.tails.get(participant);
    const result = last ? this.endWith(execute, deadline) : (before ?? Promise.resolve()).then(execute);
    enlistedRequest()?.noteWait(result);
    this.tails.set(participant, this.track(result));
    return result;
  }

  private forCalls(): CallingTransaction {
    return {
      deadline: (timeoutMs, signal) => this.deadline(timeoutMs, signal),
      checkTakesWork: () => this.checkTakesWork(),
      awaitTurn: async (participant) => {
        await this.tails.get(participant);
        this.checkOpen();
      },
      requestTicket: async (participant, afterClosing, options) =>
        String((await this.send(participant, () => ticketOperation("", afterClosing), options)).rows[0]?.[0]),
      track: (call) => {
        this.invitations.add(call);
        void this.track(call);
      },
      limitResponse: (participant, cancel) => this.limitResponse(participant, cancel),
      reportFailure: (participant, failure) =>
        this.execute(participant, [ticketOperation(failure)], new Deadline(FAIL_MS, null, this.context.time), false),
      giveUp: (detail, reason, participant) => this.giveUp(detail, reason, participant),
      explain: (outcome) => {
        this.over = outcome;
      },
      wasLost: () => this.wasLost,
    };
  }

  /** Waits for the operations under way. @throws the error of one that has failed; TransactionAborted */
  settle(): Promise<void> {
    return this.settleThese(this.running);
  }

  /** As `settle`, but without the calls with a ticket, since an enlisted request's other pools keep theirs until it ends. */
  settleOperations(): Promise<void> {
    return this.settleThese(this.running.values().filter((each) => !this.invitations.has(each)));
  }

  private async settleThese(operations: Iterable<Promise<unknown>>): Promise<void> {
    const failed = await this.failedOfRunning(operations);
    this.checkOpen();
    if (failed !== undefined) throw failed.reason;
  }

  /** Waits for all other statements first: if one of them failed, the commit could no longer be stopped. */
  private async endWith(execute: () => Promise<Result>, deadline: Deadline): Promise<Result> {
    const { open } = this.context.coordinator.endpoint;
    this.last = "called";
    try {
      const failed = await this.failedOfRunning();
      if (failed !== undefined) throw failed.reason;
      if (this.calls.unusedTickets.length > 0) await this.returnTickets(deadline);
      open.delete(this.id);
      return await execute();
    } catch (thrown) {
      if (this.isLastLost || this.over !== null) throw thrown;
      this.last = "open";
      open.add(this.id);
      throw thrown;
    }
  }

  private async failedOfRunning(
    operations: Iterable<Promise<unknown>> = this.running,
  ): Promise<PromiseRejectedResult | undefined> {
    const left = await Promise.allSettled(operations);
    return left.find((each) => each.status === "rejected");
  }

  /** Whether the last statement may have begun the commit, but its answer did not arrive. */
  get isLastLost(): boolean {
    return this.last === "lost";
  }

  private end(deadline: Deadline, value: unknown): Promise<Outcome> {
    return inSpan("client.commit", () => this.endWithin(deadline, value));
  }

  private async endWithin(deadline: Deadline, value: unknown): Promise<Outcome> {
    const failed = await this.failedOfRunning();
    if (this.over === null && this.calls.unusedTickets.length > 0) await this.returnTickets(deadline);
    if (this.over !== null) return this.over;
    // If the last statement never arrived, a commit would leave it out.
    if (this.isLastLost) return this.abort({ timeoutMs: Math.max(1, deadline.leftMs) });
    if (failed !== undefined) {
      await this.abort();
      throw failed.reason;
    }
    const { coordinators, coordinator, initiator } = this.context;
    if (initiator !== "" && this.last === "open") {
      await this.abort();
      throw new NemconError(
        "LAST_WORK_MISSING",
        `${this.id} was aborted, since it has an initiator and no statement at ${initiator} has begun its commit. Give the last statement there { last: true }, or begin without an initiator.`,
      );
    }
    // The coordinator aborts it about now, and a commit would have no time to hear that.
    if (this.last === "open" && this.context.deadline?.leftMs === 0) return this.timeOut();
    const stored = await this.toStore(value);
    coordinator.endpoint.open.delete(this.id);
    const stop = deadline.watch({
      passed: () => undefined,
      cancelled: () => coordinators.giveUp(coordinator.endpoint, this.id),
    });
    try {
      return this.ended(this.calls.overlaps.explained(await this.askToCommit(deadline.withoutSignal(), stored)));
    } finally {
      stop();
    }
  }

  private askToCommit(deadline: Deadline, value: string): Promise<Outcome> {
    const request = { transaction: this.id, value, ...(this.calls.overlaps.isClosing && { isClosing: true }) };
    return this.ask(deadline, (transactions) =>
      transactions.commit(deadline, { ...request, timeoutMs: timeForServer(deadline.leftMs) }),
    );
  }

  /** @throws NemconError INVALID_REQUEST, MESSAGE_TOO_LARGE; the transaction is aborted then */
  private async toStore(value: unknown): Promise<string> {
    if (!this.context.isKeyed || value === undefined) return "";
    try {
      const text = storedForm(value, jsonOf(value, "a transaction with a key"));
      if (text.length <= limits.keyValueLength) return text;
      throw new NemconError(
        "MESSAGE_TOO_LARGE",
        `The value that ${this.id} returns has ${text.length} characters as it is stored, and with an idempotency key it may have at most ${limits.keyValueLength}. Return a reference to it.`,
      );
    } catch (thrown) {
      await this.abort();
      throw thrown;
    }
  }

  private async execute(
    participant: string,
    operations: readonly BranchOperation[],
    deadline: Deadline,
    last: boolean,
  ): Promise<Result> {
    const { coordinators, coordinator, read, ticket = "" } = this.context;
    const { endpoint } = coordinator;
    for (let failures = 1; ; failures += 1) {
      this.checkOpen();
      deadline.signal?.throwIfAborted();
      let sent = false;
      try {
        const transactions = await deadline.race(endpoint.connected(), endpoint.address);
        sent = true;
        const timeoutMs = timeForServer(deadline.leftMs);
        const request = { transaction: this.id, participant, operations, timeoutMs, last, ticket };
        const { results, outcome } = await transactions.execute(deadline, request);
        if (outcome !== null) this.ended(outcomeOf(outcome, read));
        this.checkOpen();
        const [result] = results;
        // A coordinator that stops, or has lost its name, answers so for work that is under way.
        if (result === undefined && outcome?.kind === "unknown")
          throw new NemconError("COORDINATOR_UNREACHABLE", `${endpoint.address} gave no result: ${outcome.detail}`);
        if (result === undefined) throw new NemconError("INTERNAL", `${participant} answered without a result.`);
        return read(result);
      } catch (thrown) {
        if (thrown instanceof TransactionAborted) throw thrown;
        if (!NemconError.is(thrown)) {
          // Not an error of the call, but the signal's reason.
          if (sent && last) this.last = "lost";
          else if (sent) this.giveUp("a statement was given up in the middle");
          throw thrown;
        }
        // The coordinator can't be reached. The transaction there is lost or will abort, so the whole work can run
        // again elsewhere.
        if (!sent && thrown.reason === "COORDINATOR_UNREACHABLE" && coordinators.hasOther(endpoint)) {
          this.wasLost = true;
          this.giveUp(thrown.message);
          this.checkOpen();
        }
        if (sent && last && fateUnknown.has(thrown.reason)) {
          this.last = "lost";
          throw thrown;
        }
        if (sent && fateUnknown.has(thrown.reason)) {
          this.wasLost = thrown.reason === "COORDINATOR_UNREACHABLE";
          this.giveUp(`whether a statement at ${participant} ran is not known: ${thrown.message}`);
          if (this.wasLost) this.checkOpen();
          throw thrown;
        }
        if (!(await coordinators.mayRetry(thrown, failures, deadline))) throw thrown;
      }
    }
  }

  /**
   * Asks for the outcome until there is one or the time is over. A question takes nothing from the retry budget: it
   * repeats no work, and the connection's back-off limits its rate.
   */
  private async ask(
    deadline: Deadline,
    call: (transactions: TransactionService) => Promise<TransactionOutcome>,
  ): Promise<Outcome> {
    const { coordinators, coordinator, time } = this.context;
    const { endpoint } = coordinator;
    let trouble = `no outcome within ${Math.round(deadline.timeoutMs)} ms`;
    for (let failures = 1; ; failures += 1) {
      try {
        const outcome = await call(await deadline.race(endpoint.connected(), endpoint.address));
        if (outcome.kind !== "unknown") return outcomeOf(outcome, this.context.read);
      } catch (thrown) {
        if (!NemconError.is(thrown)) throw thrown;
        const isRefused = !(thrown.retryable || fateUnknown.has(thrown.reason));
        // An earlier try may have been accepted, so this refusal does not prove that nothing happened.
        if (isRefused && failures === 1) throw thrown;
        trouble = thrown.message;
        if (!thrown.retryable) return unknown(this.id, trouble);
        const outcome = endpoint.isDown ? await coordinators.askOthers(endpoint, this.id, deadline) : null;
        if (outcome !== null) return outcomeOf(outcome, this.context.read);
      }
      if (!(await deadline.sleep(pauseMs(failures, null, time.random())))) return unknown(this.id, trouble);
    }
  }

  /** Counts an operation as under way until it has finished. */
  private async track(result: Promise<unknown>): Promise<void> {
    if (!this.isBusy) this.waitsSinceMs = this.context.time.nowMs();
    this.running.add(result);
    await Promise.allSettled([result]);
    this.waitedMs = this.longestWaitMs;
    this.waitsSinceMs = this.context.time.nowMs();
    this.running.delete(result);
  }

  /** Stores the outcome. A known outcome never changes. */
  private ended(outcome: Outcome): Outcome {
    if (outcome.kind === "aborted" && outcome.reason === "NOT_JOINED") this.context.proofs.end(outcome.participant);
    if (outcome.kind !== "unknown") {
      this.over ??= outcome;
      this.context.coordinator.endpoint.open.delete(this.id);
    }
    return this.over ?? outcome;
  }

  private timeOut(): Outcome {
    return this.giveUp(`its client asked for no commit within its ${this.context.deadline?.timeoutMs} ms`, "TIMEOUT");
  }

  /** Aborts the transaction. Only this object could commit it, so the outcome is certain. */
  private giveUp(detail: string, reason: AbortReason = "CANCELLED", participant: string | null = null): Outcome {
    if (this.over !== null) return this.over;
    this.over = { ...aborted(this.id, reason, detail, participant), ...(this.wasLost && { retryable: true }) };
    const { coordinators, coordinator } = this.context;
    coordinator.endpoint.open.delete(this.id);
    coordinators.giveUp(coordinator.endpoint, this.id);
    return this.over;
  }

  /** The commit needs a service for every ticket that was not returned. */
  private async returnTickets(deadline: Deadline): Promise<void> {
    await Promise.all(this.calls.unusedTickets.splice(0).map(({ ticket }) => this.returnTicket(ticket, deadline)));
  }

  private async returnTicket(ticket: string, deadline: Deadline): Promise<void> {
    const { coordinators, coordinator, read } = this.context;
    const request = { ticket, failed: "", unused: true };
    try {
      const { answer } = await coordinators.call((one) => one.leave(deadline, request), deadline, coordinator);
      if (answer !== null) this.ended(outcomeOf(answer, read));
    } catch {
      // The ticket still counts. Unless a service has joined with it, the commit aborts, and says why.
    }
  }

  private checkTakesWork(): void {
    this.checkOpen();
    if (this.ending !== null || this.over !== null || this.last !== "open")
      throw new NemconError("NOT_ACTIVE", `${this.id} takes no more work: its commit has started.`);
  }

  private checkOpen(): void {
    if (this.over?.kind === "aborted") throw new TransactionAborted(this.over);
    if (this.over?.kind === "committed" && this.over.transaction !== this.id) throw new AlreadyCommitted(this.over);
  }

  private deadline(timeoutMs: number | undefined, signal: AbortSignal | undefined): Deadline {
    const { deadline, defaultTimeoutMs, time } = this.context;
    if (deadline !== null) return deadline.within(timeoutMs, signal ?? null);
    return new Deadline(timeoutMs ?? defaultTimeoutMs, signal ?? null, time);
  }
}
