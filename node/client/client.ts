/** A client of one or several coordinators. */

import { warnOfSharedRerun } from "./shared-rerun.ts";
import { checkArray, checkFunction, checkName, checkTime, NemconError } from "../../runtime/base/errors/index.ts";
import {
  enlistedRequest,
  parseJsonForProgram,
  portIn,
  Proofs,
  toNativeOperation,
  toSqlOperation,
  type NativeOption,
  type Parameters,
  type Result,
} from "../../runtime/base/values/index.ts";
import { hasTelemetry } from "../../runtime/base/telemetry/spans/index.ts";
import type { TraceContext } from "../../runtime/base/telemetry/trace-context/index.ts";
import { timeForServer } from "../../runtime/api/grpc/index.ts";
import {
  answerWhenOf,
  BeginCopies,
  withKeyHome,
  type MessageService,
  type TransactionStatus,
} from "../../runtime/api/index.ts";
import { LONGEST_TIMER_MS } from "../../runtime/base/timers/index.ts";
import { defaultBudget, RetryBudget } from "./connection/budget.ts";
import { Consumer, type ConsumeOptions, type ConsumerPorts, type Handler } from "./messaging/consume.ts";
import { messagesAt } from "./messaging/requests.ts";
import { Coordinators } from "./connection/coordinators.ts";
import { grpcDial, type Dial } from "./connection/connection.ts";
import { Deadline } from "./deadline.ts";
import { closedError } from "./connection/endpoint.ts";
import { joinWith, workIn, type JoinedTransaction } from "./join.ts";
import { withLock, type HeldLock, type LockOptions, type LockSurroundings } from "./messaging/lock.ts";
import {
  checkKey,
  checkOptionsOf,
  withOptions,
  type BeginOptions,
  type ConnectOptions,
  type SubmitOptions,
  type TransactOptions,
} from "./options.ts";
import { outcomeOf, TransactionAborted, type Outcome } from "./outcome.ts";
import { activeTraceContext, inSpan } from "./spans.ts";
import { resultReader, type ResultReader } from "./results.ts";
import { submitWithRetries } from "./submit/retries.ts";
import { systemTime, type Time } from "./time.ts";
import { FIRST, repeat, returnedBefore, runOnce, type Earlier, type Transacted } from "./transact.ts";
import { ClientTransaction, type CallOptions, type Transaction } from "./transaction.ts";
import { toBranchOperation } from "./values.ts";
import { watch } from "./watch.ts";
import { workOf } from "./submit/work.ts";

const DEFAULT_TIMEOUT_MS = 10_000;
const IN_FLIGHT = 1_024;
const PAGE = 500;

/** The network and the clock of a client; a simulated cluster has its own. */
export interface Surroundings {
  readonly dial: Dial;
  readonly time: Time;
}

/** What programs get of a client. A member that is not named here is no API. */
export type Client = Pick<
  ConnectedClient,
  | "submit"
  | "begin"
  | "transact"
  | "join"
  | "lock"
  | "query"
  | "consume"
  | "transaction"
  | "transactions"
  | "watch"
  | "close"
>;

export class ConnectedClient {
  readonly time: Time;
  private readonly coordinators: Coordinators;
  private readonly proofs: Proofs;
  private readonly budget: RetryBudget;
  private readonly defaultTimeoutMs: number;
  private readonly hasOwnTimeout: boolean;
  private readonly read: ResultReader;
  private readonly protocol: string;
  private readonly bodyOf: ConsumerPorts["bodyOf"];
  private readonly closed = new AbortController();

  /** @throws NemconError INVALID_REQUEST if `addresses` is empty */
  constructor(
    addresses: readonly string[],
    options: ConnectOptions = {},
    { dial, time }: Surroundings = { dial: grpcDial(), time: systemTime },
  ) {
    const { defaultTimeoutMs, retryBudget, inFlight, protocol = "" } = options;
    checkOptionsOf.connect(options);
    checkOptionsOf.retryBudget(retryBudget);
    this.time = time;
    const { ratio = defaultBudget.ratio, reserve = defaultBudget.reserve } = retryBudget ?? {};
    this.budget = new RetryBudget({ ratio, reserve }, () => time.nowMs());
    this.defaultTimeoutMs = defaultTimeoutMs ?? DEFAULT_TIMEOUT_MS;
    this.hasOwnTimeout = defaultTimeoutMs !== undefined;
    this.read = resultReader(options);
    this.bodyOf = (json) => parseJsonForProgram(json, options.bigint === true);
    this.protocol = protocol;
    this.coordinators = new Coordinators(addresses, {
      budget: this.budget,
      inFlight: inFlight ?? IN_FLIGHT,
      dial,
      time,
    });
    this.proofs = new Proofs(time);
  }

  /** Single requests about topics, each to any coordinator and without retries. */
  get messages(): MessageService {
    return messagesAt(this.coordinators, this.time);
  }

  /**
   * Runs a whole transaction with one request. An abort is returned as an outcome, and so is a timeout. If the signal
   * aborts after the transaction was sent, the coordinator is asked to abort it, and its outcome is returned.
   *
   * @throws NemconError if the request was refused or could not be sent: nothing was begun; the signal's reason if it
   * aborts before anything was sent
   */
  submit(request: SubmitOptions): Promise<Outcome>;
  submit(request: SubmitOptions, options?: object | null): Promise<Outcome> {
    const refusal = refusalWithinRequest("submit");
    return refusal === null ? this.submitAlone(request, options) : Promise.reject(refusal);
  }

  private submitAlone(request: SubmitOptions, options?: object | null): Promise<Outcome> {
    // Without OpenTelemetry this costs nothing more.
    if (!hasTelemetry()) return this.submitUnder(undefined, request, options);
    return inSpan("client.submit", (traceContext) => this.submitUnder(traceContext, request, options));
  }

  private async submitUnder(
    traceContext: TraceContext | undefined,
    given: SubmitOptions,
    options?: object | null,
  ): Promise<Outcome> {
    const request = typeof options === "object" && options !== null ? withOptions(given, options) : given;
    checkArray(request.branches, "The field branches");
    const { protocol = this.protocol, retryConflicts = false, key = "" } = request;
    checkOptionsOf.submit(request);
    checkKey(request);
    const deadline = this.deadline(request, traceContext);
    const branches = request.branches.map((branch) => {
      const { participant, operations } = branch;
      checkOptionsOf.branch(branch);
      checkName(participant, "The participant of a branch");
      checkArray(operations, "The field operations");
      return { participant, operations: operations.map(toBranchOperation) };
    });
    const work = workOf(protocol, withKeyHome(branches, key, request.keyAt), {
      key,
      answerWhen: answerWhenOf(request.answerWhen),
    });
    const { coordinators, budget, time, read } = this;
    return submitWithRetries({ coordinators, budget, time, read }, work, deadline, { key, retryConflicts });
  }

  /**
   * Opens an interactive transaction, which `commit` or `abort` ends.
   *
   * @throws NemconError DEADLINE_EXCEEDED, COORDINATOR_UNREACHABLE, OVERLOADED, …
   */
  async begin(options: BeginOptions = {}): Promise<Transaction> {
    const refusal = refusalWithinRequest("begin");
    if (refusal !== null) throw refusal;
    checkOptionsOf.begin(options);
    const deadline = this.deadline(options, await activeTraceContext());
    const { transaction } = await this.beginWithin(deadline, options, null, FIRST);
    return transaction;
  }

  /**
   * Runs `work` in a transaction and commits it. If `work` throws, the transaction is aborted and the error thrown
   * again. If the transaction aborts for a temporary reason (a conflict, a restart), `work` runs again from its start:
   * it may run several times, and only the last run counts. After a conflict the transaction keeps its age, so it wins
   * conflicts with transactions that began later, and its SELECTs lock rows as `forUpdate` does.
   *
   * @throws what `work` throws; NemconError if no transaction could be begun
   * @example
   * ```ts
   * const outcome = await client.transact(async (tx) => {
   *   await tx.on("orders").sql("INSERT INTO orders VALUES (7, 'lamp', 1)");
   *   await tx.on("stock").sql("UPDATE stock SET free = free - 1 WHERE item = 'lamp'");
   * });
   * if (outcome.kind === "aborted") console.log(outcome.reason);
   * ```
   */
  transact<T>(work: (transaction: Transaction) => Promise<T>, options: TransactOptions = {}): Promise<Transacted<T>> {
    const refusal = refusalWithinRequest("transact");
    if (refusal !== null) return Promise.reject(refusal);
    return inSpan("client.transact", (traceContext) => this.transactUnder(traceContext, work, options));
  }

  private async transactUnder<T>(
    traceContext: TraceContext | undefined,
    work: (transaction: Transaction) => Promise<T>,
    options: TransactOptions,
  ): Promise<Transacted<T>> {
    checkFunction(work, "The transaction's callback");
    checkOptionsOf.transact(options);
    const deadline = this.deadline(options, traceContext);
    const { admission, reruns } = portIn(options);
    if (admission !== undefined) await admission.enter(deadline);
    const run = async (earlier: Earlier) => {
      const { transaction, began, before } = await this.beginWithin(deadline, options, deadline, earlier);
      // The work must not run beside the run that holds its key.
      if (before?.kind === "aborted") return { outcome: before, began, wasLost: false, isUnstarted: true };
      const { used } = transaction;
      if (used !== null) return { outcome: returnedBefore(used), began, wasLost: false };
      const outcome = await runOnce(transaction, work, { transactionId: transaction.id, isOver: false });
      return { outcome, began, wasLost: transaction.wasLost };
    };
    const runInTime = async (earlier: Earlier) => {
      try {
        return await run(earlier);
      } catch (thrown) {
        // The outcome of the previous run tells more than this timeout.
        if (earlier !== FIRST && NemconError.is(thrown, "DEADLINE_EXCEEDED")) return null;
        throw thrown;
      }
    };
    return repeat(runInTime, {
      ...options,
      reruns,
      withdraw: () => this.budget.withdraw(),
      pause: (ms) => deadline.pause(ms),
      random: () => this.time.random(),
    });
  }

  /**
   * Runs `work` as a part of the transaction of another caller, who has sent a ticket (`Branch.invite`). That transaction
   * commits only if `work` has returned; if `work` throws, or this process dies, it aborts. `work` runs once, under this
   * client's own name and rights. Nothing is committed yet when this returns.
   *
   * @returns what `work` returns
   * @throws what `work` throws; TransactionAborted; NemconError TICKET_REFUSED if the ticket is missing, used or too late
   */
  async join<T>(
    ticket: string | null | undefined,
    work: (transaction: JoinedTransaction) => Promise<T>,
    options: CallOptions = {},
  ): Promise<T> {
    checkOptionsOf.join(options);
    checkFunction(work, "The transaction's callback");
    const request = enlistedRequest<Client, JoinedTransaction>();
    if (ticket && request?.ticket === ticket) {
      const limit = this.deadline({ ...options, timeoutMs: options.timeoutMs ?? LONGEST_TIMER_MS });
      return request.join(this, (transaction) => limit.race(workIn(transaction, work), "The work of join"));
    }
    const { coordinators, time, defaultTimeoutMs, read, proofs } = this;
    const deadline = this.deadline(options, await activeTraceContext());
    const isDefault = options.timeoutMs === undefined && !this.hasOwnTimeout;
    return joinWith({ coordinators, time, defaultTimeoutMs, read, proofs }, ticket ?? "", work, deadline, isDefault);
  }

  /**
   * Runs `work` while it holds a lock that only one process at a time can have. The lock is renewed until `work` is over,
   * and is free by itself soon after this process has died.
   *
   * @returns what `work` returns
   * @throws what `work` throws; NemconError LOCK_HELD if somebody else held the lock all the time, and LOCK_LOST if
   * somebody else may have held it while `work` ran; TransactionAborted if the participant refuses the lock
   */
  async lock<T>(name: string, options: LockOptions, work: (lock: HeldLock) => Promise<T>): Promise<T> {
    const { timeoutMs, signal } = options;
    checkOptionsOf.lock(options);
    checkName(name, "The name of a lock");
    checkName(options.at, "The option at, the participant that keeps the lock,");
    checkFunction(work, "The lock's callback");
    const deadline = this.deadline({ timeoutMs: timeoutMs || this.defaultTimeoutMs, ...(signal ? { signal } : {}) });
    const submit: LockSurroundings["submit"] = (participant, operation, call) =>
      this.submitAlone({ ...call, branches: [{ participant, operations: [operation] }], retryConflicts: true });
    const awaitLock: LockSurroundings["awaitLock"] = async (request, caller) => {
      await this.coordinators.call((transactions) => transactions.awaitLock(caller, request), caller, null);
    };
    return withLock({ time: this.time, submit, awaitLock }, name, options, deadline, work);
  }

  /**
   * Reads committed data.
   *
   * @throws NemconError QUERY_REFUSED, QUERY_FAILED, UNKNOWN_PARTICIPANT, TOO_MANY_ROWS, DEADLINE_EXCEEDED, …
   */
  async query(
    participant: string,
    sql: string,
    parameters: Parameters = [],
    { native, ...options }: CallOptions & NativeOption = {},
  ): Promise<Result> {
    checkOptionsOf.query(options);
    checkName(participant, "The participant of a query");
    const deadline = this.deadline(options);
    const operation = native ? toNativeOperation({ sql, parameters }, native) : toSqlOperation({ sql, parameters });
    const { answer } = await this.coordinators.call(
      (transactions) => transactions.query(deadline, participant, operation),
      deadline,
      null,
    );
    return this.read(answer);
  }

  /**
   * Handles the messages of a topic: calls `handler` with the next ones, in a transaction that also moves the consumer
   * past them, and so on until the signal aborts or the client is closed. What `handler` does in its transaction happens
   * once for each message, whatever crashes. Everything else that it does may happen again.
   *
   * If `handler` throws, the messages come again one by one. One that fails too often is parked, and the next ones are
   * handled (docs/use/messaging.md).
   *
   * @throws NemconError if the topic can't be read: UNKNOWN_PARTICIPANT, COORDINATOR_UNREACHABLE, …
   * @example
   * ```ts
   * await client.consume<{ id: number }>("placed", { at: "orders", as: "billing" }, async (messages, tx) => {
   *   for (const { body } of messages) await tx.on("billing").sql("INSERT INTO invoices VALUES (?)", [body.id]);
   * });
   * ```
   */
  async consume<Body = unknown>(topic: string, options: ConsumeOptions, handler: Handler<Body>): Promise<void> {
    const { coordinators, time, bodyOf, defaultTimeoutMs: connectMs } = this;
    const closed = this.closed.signal;
    if (closed.aborted) throw closedError();
    checkOptionsOf.consume(options);
    checkName(topic, "The topic");
    checkName(options.at, "The option at, the participant with the topic,");
    checkName(options.as, "The option as, the name of the consumer,");
    checkFunction(handler, "The message handler");
    const transact: ConsumerPorts["transact"] = (work, within) => this.transact(work, within);
    await new Consumer({ coordinators, time, connectMs, closed, transact, bodyOf }, topic, options, handler).run();
  }

  /**
   * Asks for a key without taking it, for the proxy. It waits for a transaction that holds the key.
   *
   * @returns the value that the key's transaction has stored; undefined: none has committed
   * @throws NemconError; TransactionAborted if a restore has lost the key
   */
  async valueOfKey(key: string, keyAt: string, options: CallOptions): Promise<unknown> {
    const deadline = this.deadline(options);
    const { before } = await this.beginWithin(deadline, { key, keyAt }, deadline, FIRST, true);
    if (before?.kind === "aborted" && before.reason === "KEY_EXPIRED") throw new TransactionAborted(before);
    return before?.kind === "committed" ? returnedBefore(before).value : undefined;
  }

  /**
   * The status of a transaction.
   *
   * @throws NemconError UNKNOWN_TRANSACTION, NOT_MINE, RECORD_LOST, INVALID_TRANSACTION_ID, COORDINATOR_UNREACHABLE,
   * DEADLINE_EXCEEDED
   */
  async transaction(id: string, options: CallOptions = {}): Promise<TransactionStatus> {
    checkOptionsOf.transaction(options);
    const deadline = this.deadline(options);
    return this.coordinators.about(id, (transactions) => transactions.get(deadline, id), deadline);
  }

  /** Lists each coordinator's open transactions, then finished ones, newest first. The timeout is for each page. */
  async *transactions(
    options: CallOptions & { readonly state?: string } = {},
  ): AsyncGenerator<TransactionStatus, void, undefined> {
    checkOptionsOf.transactions(options);
    const { state = "" } = options;
    for (const coordinator of this.coordinators.all) {
      let pageToken = "";
      do {
        const page = { state, pageSize: PAGE, pageToken };
        const deadline = this.deadline(options);
        const { answer } = await this.coordinators.call(
          (transactions) => transactions.list(deadline, page),
          deadline,
          coordinator,
        );
        yield* answer.transactions;
        pageToken = answer.next;
      } while (pageToken !== "");
    }
  }

  /**
   * Yields the open transactions of all coordinators, then every change of state, until the loop is left. If the
   * connection to a coordinator is lost it throws, since changes may have been missed: call `watch` again.
   *
   * @throws NemconError COORDINATOR_UNREACHABLE, OVERLOADED if the reader was too slow; the signal's reason
   */
  async *watch(
    options: CallOptions & { readonly transaction?: string } = {},
  ): AsyncGenerator<TransactionStatus, void, undefined> {
    checkOptionsOf.watch(options);
    yield* watch(this.coordinators, options.transaction ?? "", this.deadline(options));
  }

  /**
   * Ends all calls at once. Submits and commits that were sent return `unknown` and continue at the coordinator; other
   * calls throw CLIENT_CLOSED. Interactive transactions without a commit are aborted, which frees their locks.
   */
  close(): void {
    this.closed.abort();
    this.coordinators.close();
  }

  private async beginWithin(
    deadline: Deadline,
    options: BeginOptions,
    whole: Deadline | null,
    { since, forUpdate }: Earlier,
    lookUp = false,
  ): Promise<{ readonly transaction: ClientTransaction; readonly began: number; readonly before: Outcome | null }> {
    const { coordinators, defaultTimeoutMs, read, time } = this;
    const { protocol = this.protocol, initiator = "", key = "", keyAt, tickets, shared = [] } = options;
    checkKey(options);
    const invited = [...(tickets ?? [])];
    const { origin, defaultKeyAt } = portIn(options);
    const request = () => ({
      protocol,
      initiator,
      since,
      key,
      keyAt: keyAt ?? "",
      ...(defaultKeyAt !== undefined && { defaultKeyAt }),
      tickets: invited,
      ...(shared.length > 0 && { shared }),
      ...(options.fingerprint !== undefined && { fingerprint: options.fingerprint }),
      ...(lookUp && { lookUp }),
      ...(origin && { origin }),
      client: "",
      timeoutMs: timeForServer(deadline.leftMs),
      openTimeoutMs: whole === null ? 0 : timeForServer(whole.leftMs),
    });
    const copies = new BeginCopies();
    const { answer, from } = await coordinators.call(
      (transactions) => copies.send(request(), (copy) => transactions.begin(deadline, copy)),
      deadline,
      null,
      { awaitsParticipant: true, purpose: "begin" },
    );
    if (answer.used === null && answer.transaction !== "") coordinators.learn(answer.transaction, from);
    const context = {
      coordinators,
      coordinator: from,
      time,
      defaultTimeoutMs,
      read,
      deadline: whole,
      forUpdate,
      initiator,
      isKeyed: key !== "",
      proofs: this.proofs,
      onTicket: (participant: string, ticket: string) => warnOfSharedRerun(participant, ticket, shared),
      tickets: (answer.tickets ?? []).map((ticket, at) => {
        const participant = invited[at] ?? "";
        return { participant, ticket, awaitsClosing: answer.awaitingClosing?.includes(participant) === true };
      }),
    };
    const { used, began } = answer;
    const before = used === null ? null : outcomeOf(used, read);
    return {
      transaction: new ClientTransaction(before?.transaction ?? answer.transaction, context, before),
      began,
      before,
    };
  }

  private deadline({ timeoutMs, signal }: CallOptions, traceContext?: TraceContext): Deadline {
    if (this.closed.signal.aborted) throw closedError();
    checkTime(timeoutMs, "The option timeoutMs");
    return new Deadline(timeoutMs ?? this.defaultTimeoutMs, signal ?? null, this.time, traceContext);
  }
}

/** @returns null: no enlisted request or `service.transact` is running */
function refusalWithinRequest(method: string): Error | null {
  const why = `client.${method} is refused within a transaction, since it would commit alone. Use tx.on or client.join, or call it in service.outside.`;
  return enlistedRequest()?.refuse(why) ?? null;
}
