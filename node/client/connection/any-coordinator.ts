/**
 * Several coordinators as one service, for programs that pass on what others ask. A new transaction goes to a coordinator
 * that is up, and what follows goes to the one that has it.
 */

import { NemconError } from "../../../runtime/base/errors/index.ts";
import { BeginCopies } from "../../../runtime/api/index.ts";
import { RemoteMessages, RemoteTransactions, type Connection } from "../../../runtime/api/grpc/index.ts";
import {
  unknown,
  withResults,
  type AwaitLockRequest,
  type BeginRequest,
  type Begun,
  type Caller,
  type CommitRequest,
  type ExecuteRequest,
  type Executed,
  type JoinedTicket,
  type LeaveRequest,
  type ListRequest,
  type LockHolderRequest,
  type LockHolding,
  type MessageService,
  type Page,
  type SubmitRequest,
  type TransactionOutcome,
  type TransactionService,
  type TransactionStatus,
} from "../../../runtime/api/index.ts";
import { checkTicket, type OperationResult, type SqlOperation } from "../../../runtime/base/values/index.ts";
import { defaultBudget, RetryBudget } from "./budget.ts";
import { checkDial, environmentSecurity, type Security } from "../../../runtime/net/index.ts";
import { grpcDial } from "./connection.ts";
import { Coordinators, type KnownCoordinator, type RequestPurpose } from "./coordinators.ts";
import { Deadline } from "../deadline.ts";
import { systemTime } from "../time.ts";
import { workOf } from "../submit/work.ts";
import { LONGEST_TIMER_MS } from "../../../runtime/base/timers/index.ts";

const IN_FLIGHT = 1_024;
/** How long a request waits while no coordinator takes any, in milliseconds: its caller decides whether to wait longer. */
const AWAY_MS = 5_000;

export class AnyCoordinator implements TransactionService {
  readonly messages: MessageService;
  private readonly coordinators: Coordinators;

  /** @throws NemconError ADDRESS_INVALID, ADDRESS_NOT_LOOPBACK */
  constructor(addresses: readonly string[], security: Security = environmentSecurity()) {
    for (const address of addresses) checkDial(address, security);
    const budget = new RetryBudget(defaultBudget, () => systemTime.nowMs());
    this.coordinators = new Coordinators(addresses, {
      budget,
      inFlight: IN_FLIGHT,
      dial: grpcDial(security),
      time: systemTime,
    });
    this.messages = new RemoteMessages({
      call: (method, request, caller) =>
        this.anywhere(caller, async (at) => (await this.connection(at, caller)).call(method, request, caller)),
      answers: () => {
        throw new NemconError("NOT_AVAILABLE", "Messages are read by single requests here.");
      },
    });
  }

  async submit(caller: Caller, request: SubmitRequest): Promise<TransactionOutcome> {
    const { protocol, branches, timeoutMs, transaction, key, answerWhen } = request;
    const work = workOf(protocol, branches, { transaction, key, answerWhen, timeoutMs: timeoutMs || null });
    const deadline = deadlineOf(caller);
    return this.anywhere(deadline, async (at) => {
      const answer = await at.pipeline.run(work, deadline);
      if (answer.kind === "refused") throw answer.error;
      if (answer.kind === "unknown") return unknown(answer.transaction, answer.detail);
      this.coordinators.learn(answer.outcome.transaction, at);
      return withResults(answer.outcome, (results) => results, branches);
    });
  }

  /** The transaction is aborted if this program ends first: an application that crashes takes its sidecar with it. */
  begin(caller: Caller, request: BeginRequest): Promise<Begun> {
    const copies = new BeginCopies();
    const ask = async (at: KnownCoordinator): Promise<Begun> => {
      const connected = await deadlineOf(caller).race(at.endpoint.connected(), at.endpoint.address);
      at.endpoint.stayShown();
      const begun = await copies.send(request, (copy) => connected.begin(caller, copy));
      if (begun.used === null) this.coordinators.learn(begun.transaction, at);
      return begun;
    };
    // The caller's own repeat would not know of the copy that may hold its key.
    return this.anywhere(caller, ask, "begin").catch((thrown: unknown) => {
      if (copies.unanswered === 0) throw thrown;
      return this.anywhere(caller, ask, "begin");
    });
  }

  /** Work runs once: it is sent on only where a coordinator does not have the transaction. */
  async execute(caller: Caller, request: ExecuteRequest): Promise<Executed> {
    const [first, ...others] = this.coordinators.mayKnow(request.transaction);
    for (const at of [first, ...others])
      try {
        if (at !== undefined) return await (await this.service(at, caller)).execute(caller, request);
      } catch (thrown) {
        if (!NemconError.is(thrown, "NOT_MINE") || at === others.at(-1)) throw thrown;
      }
    throw new NemconError("NOT_MINE", `No coordinator knows ${request.transaction}.`);
  }

  /** The holder's work has to find the coordinator too, while another one is down. */
  async join(caller: Caller, ticket: string, requestId?: string): Promise<JoinedTicket> {
    const id = checkTicket(ticket);
    const { answer, from } = await this.coordinators.aboutWhere(
      id,
      (one) => one.join(caller, ticket, requestId),
      deadlineOf(caller),
    );
    this.coordinators.learn(id, from);
    return answer;
  }

  async leave(caller: Caller, request: LeaveRequest): Promise<TransactionOutcome | null> {
    const transaction = checkTicket(request.ticket);
    return this.coordinators.about(transaction, (one) => one.leave(caller, request), deadlineOf(caller));
  }

  commit(caller: Caller, request: CommitRequest): Promise<TransactionOutcome> {
    return this.coordinators.about(request.transaction, (one) => one.commit(caller, request), deadlineOf(caller));
  }

  abort(caller: Caller, transaction: string): Promise<TransactionOutcome> {
    return this.coordinators.about(transaction, (one) => one.abort(caller, transaction), deadlineOf(caller));
  }

  get(caller: Caller, transaction: string): Promise<TransactionStatus> {
    return this.coordinators.about(transaction, (one) => one.get(caller, transaction), deadlineOf(caller));
  }

  list(caller: Caller, request: ListRequest): Promise<Page> {
    return this.anywhere(caller, async (at) => (await this.service(at, caller)).list(caller, request));
  }

  async *watch(caller: Caller, transaction: string): AsyncGenerator<TransactionStatus, void, undefined> {
    const [at] = transaction === "" ? [this.coordinators.next()] : this.coordinators.mayKnow(transaction);
    if (at !== undefined) yield* (await this.service(at, caller)).watch(caller, transaction);
  }

  query(caller: Caller, participant: string, operation: SqlOperation): Promise<OperationResult> {
    return this.anywhere(caller, async (at) => (await this.service(at, caller)).query(caller, participant, operation));
  }

  awaitLock(caller: Caller, request: AwaitLockRequest): Promise<void> {
    return this.anywhere(caller, async (at) => (await this.service(at, caller)).awaitLock(caller, request));
  }

  lockHolder(caller: Caller, request: LockHolderRequest): Promise<LockHolding> {
    return this.anywhere(caller, async (at) => (await this.service(at, caller)).lockHolder(caller, request));
  }

  close(): void {
    this.coordinators.close();
  }

  /**
   * Sends a request to a coordinator that is up, and to the next one if that one is stopping. A refusal is the answer:
   * the caller decides whether to try again.
   */
  private async anywhere<Answer>(
    caller: Caller,
    ask: (at: KnownCoordinator) => Promise<Answer>,
    purpose?: RequestPurpose,
  ): Promise<Answer> {
    return this.coordinators.retrying(
      deadlineOf(caller).within(AWAY_MS, null),
      () => this.coordinators.anywhere(ask, purpose),
      ({ reason }) => reason === "COORDINATOR_UNREACHABLE" || reason === "SHUTTING_DOWN",
    );
  }

  private async service(at: KnownCoordinator, caller: Caller): Promise<RemoteTransactions> {
    return new RemoteTransactions(await this.connection(at, caller));
  }

  private async connection({ endpoint }: KnownCoordinator, caller: Caller): Promise<Connection> {
    const { open } = await deadlineOf(caller).race(endpoint.connected(), endpoint.address);
    return endpoint.callsOver(open);
  }
}

function deadlineOf(caller: Caller): Deadline {
  if (caller instanceof Deadline) return caller;
  const { leftMs, signal, traceContext } = caller;
  return new Deadline(Math.min(leftMs, LONGEST_TIMER_MS), signal, systemTime, traceContext);
}
