/**
 * A run is one delivery of a request to the application, with a ticket. Its context names it in the application's calls. Only
 * this process knows a context, and takes it only on loopback, so a context that leaks to a third party is worth nothing.
 *
 * The proxy runs its transactions by Node's client, and not by `runtime/api/runs/`, which judges calls only after the work.
 * It sees each call itself, and so frees a transaction's locks at the first failure. Both use `CallLedger` and `afterAbort`.
 */

import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { Client, JoinedTransaction } from "../../node/client/index.ts";
import { decisionAtCoordinator } from "../../node/enlist/request-rules.ts";
import type { TraceContext } from "../../runtime/base/telemetry/trace-context/index.ts";
import {
  ACCEPT_HEADER,
  CALL_HEADER,
  callHeader,
  CallLedger,
  FailedCall,
  failureOfAnswer,
  portOf,
  standsForCall,
  TICKET_HEADER,
  unproven,
  type BranchPort,
  type PendingWork,
  NO_TRANSACTION,
  type ResponseFate,
} from "../../runtime/base/values/index.ts";
import { headersForApplication, without, type RawHeaders } from "./headers.ts";
import { type Answer, type HeldRequest } from "./held.ts";
import type { ProxyOptions } from "./options.ts";
import type { Upstream } from "./upstream.ts";

/** How long a call after the response still finds its transaction. */
const KEPT_MS = 60_000;
/** How long a client's response waits for the application's work on it. */
const PENDING_MS = 5_000;
const APPLICATION = "The application";
const OF_TRACE = /^trace(?:parent|state)$/i;

/** What the runs of one request share, and pass on to their calls. */
export interface CallBudget {
  /** The step of the request within its transaction, as in the header Nemcon-Call. */
  readonly step: number;
  /** On the clock of `performance.now()`. */
  readonly deadlineMs: number;
  readonly trace: TraceContext | undefined;
  /** Whether the transaction has an idempotency key. */
  readonly isKeyed: boolean;
  /** The statuses that the request's caller has named in Nemcon-Accept. */
  readonly accepted: readonly number[];
}

export class Run {
  readonly context: string = randomUUID().replaceAll("-", "");
  readonly transaction: Pick<JoinedTransaction, "id" | "on">;
  /** The application's calls. They never reject. */
  readonly calls: Promise<unknown>[] = [];
  /** The participant of each call. */
  readonly called: string[] = [];
  /** Why the run must not commit, also where the coordinator can't know that. */
  failure: FailedCall | null = null;
  readonly ledger = new CallLedger();
  /** null: the application has not answered. */
  answer: Answer | null = null;
  /** Why there is no answer; null: there is one, or nothing was sent. */
  unanswered: FailedCall | null = null;
  /** Whether the request was sent to the application. */
  wasSent = false;
  /** Whether a call without a context has arrived while it was open. */
  hasMetStrayCall = false;
  /** Whether this proxy has begun its transaction, and so knows what becomes of its response. */
  readonly isOwn: boolean;
  /** The application's work that waits for the fate of the response, such as saving a session. */
  readonly pending: PendingWork[] = [];
  readonly budget: CallBudget;

  constructor(transaction: Run["transaction"], budget: CallBudget, isOwn: boolean) {
    this.transaction = transaction;
    this.budget = budget;
    this.isOwn = isOwn;
  }

  /** Waits for the pending work, since a rerun or the client's next request reads what that work stores. */
  async settle(fate: ResponseFate): Promise<void> {
    const pending = this.pending.splice(0);
    if (pending.length === 0) return;
    for (const work of pending) work.tell(fate);
    const limit = new AbortController();
    const done = Promise.all(pending.map((work) => work.done)).then(() => limit.abort());
    await Promise.race([done, sleep(PENDING_MS, undefined, { signal: limit.signal }).catch(() => undefined)]);
  }

  branchAt(participant: string): BranchPort {
    return portOf(this.transaction.on(participant));
  }

  /** @param isTraced whether the headers have a trace context that is to stay */
  withTicket(headers: RawHeaders, ticket: string, isTraced: boolean, accepted: readonly number[]): RawHeaders {
    const { step, deadlineMs, trace, isKeyed } = this.budget;
    const progress = callHeader({
      step: step + this.calls.length,
      leftMs: Math.max(0, deadlineMs - performance.now()),
      isKeyed,
    });
    const own = [TICKET_HEADER, ticket, CALL_HEADER, progress];
    if (accepted.length > 0) own.push(ACCEPT_HEADER, accepted.join(", "));
    if (trace === undefined || isTraced) return [...headers, ...own];
    const state = trace.tracestate === undefined ? [] : ["tracestate", trace.tracestate];
    return [...without(headers, OF_TRACE), ...own, "traceparent", trace.traceparent, ...state];
  }
}

export class Deliveries {
  /** By context: the runs that the application has not answered yet. */
  readonly open = new Map<string, Run>();
  /** The transactions of recent runs, by context and the oldest first. */
  private readonly ended = new Map<
    string,
    { readonly transaction: string; readonly isOwn: boolean; readonly atMs: number }
  >();
  private readonly application: Upstream;
  private readonly participant: string;
  private readonly client: Client;
  private readonly needsProof: boolean;

  constructor(application: Upstream, participant: string, client: Client, { unprobed }: ProxyOptions) {
    this.needsProof = !unprobed.includes(participant);
    this.application = application;
    this.participant = participant;
    this.client = client;
  }

  /**
   * Sends the request to the application with a new ticket, and waits for the calls that it has begun.
   *
   * @param isRefusal names further statuses that must not commit
   * @throws TransactionAborted if the run must not commit; NemconError
   */
  async deliver(run: Run, held: HeldRequest, isRefusal: (status: number) => boolean = () => false): Promise<Answer> {
    const cancel = new AbortController();
    const work = async (ticket: string): Promise<Answer> => {
      if (this.needsProof) await this.prove(run, held, ticket, cancel.signal);
      const answer = await this.exchange(run, held, ticket, cancel.signal);
      await Promise.all(run.calls);
      if (run.ledger.isUndoneBy(answer, run.budget.accepted) || isRefusal(answer.status))
        throw run.failure ?? run.ledger.explain(failureOfAnswer(APPLICATION, answer));
      const cause = run.failure ?? run.ledger.refusal;
      if (cause !== null) throw cause;
      return answer;
    };
    try {
      return await run.transaction.on(this.participant).invite(work);
    } catch (thrown) {
      cancel.abort();
      throw thrown;
    }
  }

  /** @returns false: this proxy has not begun the transaction of a run with this context */
  takePendingWork(work: PendingWork, context: string): boolean {
    const run = this.open.get(context);
    if ((run ?? this.ended.get(context))?.isOwn !== true) return false;
    work.accept();
    // The application tells of its work before it answers, so a run that has ended was given up.
    if (run === undefined) work.tell("discarded");
    else run.pending.push(work);
    return true;
  }

  /** Waits for the decision of a run that has ended. @returns null: no such run is known @throws NemconError */
  async hasCommitted(context: string): Promise<boolean | null> {
    const transaction = this.ended.get(context)?.transaction;
    return transaction === undefined ? null : decisionAtCoordinator(this.client, transaction);
  }

  /** An application without its package would commit the request alone. @throws FailedCall */
  private async prove(run: Run, { request }: HeldRequest, ticket: string, signal: AbortSignal): Promise<void> {
    const probe = (): Promise<Answer> =>
      this.application.probe(APPLICATION, request, headersForApplication(request, NO_TRANSACTION), signal);
    const answer = await run
      .branchAt(this.participant)
      .prove(this.application.origin.origin, ticket, probe)
      .catch((thrown: unknown) => {
        if (thrown instanceof FailedCall && !signal.aborted) run.unanswered = thrown;
        throw thrown;
      });
    if (answer === null) return;
    if (standsForCall(answer)) run.answer = answer;
    run.failure =
      answer.status >= 500 && standsForCall(answer)
        ? failureOfAnswer(APPLICATION, answer)
        : unproven("The request", answer, `--no-probe ${this.participant}`);
    throw run.failure;
  }

  private async exchange(run: Run, held: HeldRequest, ticket: string, signal: AbortSignal): Promise<Answer> {
    const plain = headersForApplication(held.request, run.context);
    const headers = run.withTicket(plain, ticket, false, run.budget.accepted);
    this.open.set(run.context, run);
    run.wasSent = true;
    try {
      run.answer = await this.application.exchange(APPLICATION, held, headers, signal);
      return run.answer;
    } catch (thrown) {
      if (thrown instanceof FailedCall && !signal.aborted) run.unanswered = thrown;
      throw thrown;
    } finally {
      this.end(run);
    }
  }

  private end({ context, transaction, isOwn }: Run): void {
    const nowMs = performance.now();
    this.open.delete(context);
    for (const [oldest, { atMs }] of this.ended) {
      if (nowMs - atMs < KEPT_MS) break;
      this.ended.delete(oldest);
    }
    this.ended.set(context, { transaction: transaction.id, isOwn, atMs: nowMs });
  }
}
