/** A transaction's calls with tickets (docs/reference/tickets.md): where their tickets come from, and how a failed call aborts. */

import { checkFunction } from "../../runtime/base/errors/index.ts";
import {
  announced,
  CALL_HEADER,
  callHeader,
  enlistedRequest,
  FailedCall,
  failureOf,
  type Proofs,
} from "../../runtime/base/values/index.ts";
import { withAnswer, type Aborted, type AbortReason } from "../../runtime/api/index.ts";
import { LONGEST_TIMER_MS } from "../../runtime/base/timers/index.ts";
import type { CallOptions, FetchOptions } from "./branch.ts";
import type { Deadline } from "./deadline.ts";
import { answerWithin, checkedRequest, fetchWith, LateCall, type BroughtTicket, type FetchPorts } from "./invite.ts";
import { AlreadyCommitted, TransactionAborted, type Outcome } from "./outcome.ts";
import { Overlaps } from "./overlaps.ts";

export interface TicketContext {
  /** The deadline of the whole transaction, which also limits each call; null: none. */
  readonly deadline: Deadline | null;
  /** Whether it has an idempotency key. */
  readonly isKeyed: boolean;
  readonly proofs: Proofs;
  /** The ticket with which this client has joined it; absent: this client has begun it. */
  readonly ticket?: string;
  /** The tickets that came with the begin. */
  readonly tickets?: readonly BroughtTicket[];
  /** Called with each ticket before it is sent. */
  readonly onTicket?: (participant: string, ticket: string) => void;
}

/** What the calls need from their transaction. */
export interface CallingTransaction {
  deadline(timeoutMs: number | undefined, signal: AbortSignal | undefined): Deadline;
  /** @throws if it has aborted, or its commit has started */
  checkTakesWork(): void;
  /** Waits for the earlier operations at the participant. @throws TransactionAborted */
  awaitTurn(participant: string): Promise<void>;
  /** @param afterClosing a ticket whose part must no longer be closing by then; empty: none */
  requestTicket(participant: string, afterClosing: string, options: CallOptions): Promise<string>;
  /** Counts a call as under way until it has finished. */
  track(call: Promise<unknown>): void;
  /** Cancels the reading of a response at the transaction's deadline. */
  limitResponse(participant: string, cancel: AbortController): void;
  /** Tells the coordinator, which aborts the transaction, and may know the cause. */
  reportFailure(participant: string, failure: string): Promise<unknown>;
  /** Aborts, unless there is an outcome already. @returns the outcome */
  giveUp(detail: string, reason?: AbortReason, participant?: string): Outcome;
  /** Replaces the abort by one that says more. */
  explain(outcome: Aborted): void;
  wasLost(): boolean;
}

type Call<T> = (ticket: string) => T | PromiseLike<T>;

export class TicketCalls {
  /** The tickets that came with the begin, and that no call has taken. */
  readonly unusedTickets: BroughtTicket[];
  readonly overlaps: Overlaps;
  private readonly context: TicketContext;
  private readonly transaction: CallingTransaction;
  /** The step of the latest `fetch`, as the header Nemcon-Call names it. */
  private step: number;
  /** Oldest first. */
  private readonly underWay = new Set<{ readonly participant: string }>();

  constructor(context: TicketContext, transaction: CallingTransaction) {
    this.context = context;
    this.transaction = transaction;
    this.step = context.ticket === undefined ? 0 : 1;
    this.unusedTickets = [...(context.tickets ?? [])];
    this.overlaps = new Overlaps(this.unusedTickets);
  }

  async invite<T>(participant: string, call: Call<T>, options: CallOptions): Promise<T> {
    checkFunction(call, "The callback that sends the ticket to the service");
    const deadline = this.transaction.deadline(options.timeoutMs ?? LONGEST_TIMER_MS, options.signal);
    return this.start(participant, (ticket) => answerWithin(deadline, "it", call(ticket)), options);
  }

  async fetch(
    participant: string,
    url: string | URL,
    init: RequestInit,
    { probe = true, ...options }: FetchOptions,
  ): Promise<Response> {
    const request = checkedRequest(url, init);
    const deadline = this.transaction.deadline(options.timeoutMs, options.signal);
    this.step += 1;
    const { isKeyed, proofs } = this.context;
    request.request.headers.set(CALL_HEADER, callHeader({ step: this.step, leftMs: deadline.leftMs, isKeyed }));
    const cancel = new AbortController();
    const enlisted = enlistedRequest();
    const portsFor = (ticket: string): FetchPorts => ({
      deadline,
      cancel,
      check: async (origin, send) => (probe ? proofs.check(participant, origin, ticket, send) : null),
      noteAnswer: () => enlisted?.noteCall(request.request.method),
    });
    const call = (ticket: string): Promise<Response> =>
      fetchWith(ticket, request, portsFor(ticket)).finally(() => this.transaction.limitResponse(participant, cancel));
    return this.start(participant, call, options);
  }

  private start<T>(participant: string, call: Call<T>, options: CallOptions): Promise<T> {
    const result = this.run(participant, call, options);
    this.transaction.track(result);
    return result;
  }

  /** A call that has failed may have prepared its part all the same, so nothing commits after it. */
  private async run<T>(participant: string, call: Call<T>, options: CallOptions): Promise<T> {
    const whole = this.context.ticket === undefined ? this.context.deadline : null;
    const hasAllTime = whole !== null && (options.timeoutMs ?? LONGEST_TIMER_MS) >= whole.leftMs;
    const ticket = await this.takeTicket(participant, options);
    this.context.onTicket?.(participant, ticket);
    const entry = { participant };
    this.underWay.add(entry);
    try {
      return await announced(null, () => call(ticket));
    } catch (thrown) {
      if (thrown instanceof LateCall && hasAllTime) this.timeOut(participant, thrown);
      return await this.abort(participant, thrown);
    } finally {
      this.underWay.delete(entry);
    }
  }

  private async takeTicket(participant: string, options: CallOptions): Promise<string> {
    const at = this.unusedTickets.findIndex((each) => each.participant === participant);
    const brought = this.unusedTickets[at];
    // After the deadline the request fails, before any service is called.
    if (brought === undefined || this.context.deadline?.leftMs === 0) {
      const closing = this.overlaps.closingTicket;
      const ticket = await this.transaction.requestTicket(participant, closing, options);
      this.overlaps.noteClosed(closing);
      this.overlaps.noteSent({ participant, ticket }, false);
      return ticket;
    }
    this.transaction.checkTakesWork();
    this.unusedTickets.splice(at, 1);
    this.overlaps.noteSent(brought, this.unusedTickets.length === 0);
    await this.transaction.awaitTurn(participant);
    return brought.ticket;
  }

  private timeOut(participant: string, late: LateCall): void {
    // Of nested calls, the outer ones only wait for the latest.
    const slow = [...this.underWay].at(-1)?.participant ?? participant;
    const how = slow === participant ? late.message : "it gave no answer in time.";
    const limit = `The transaction's timeoutMs of ${this.context.deadline?.timeoutMs} is over, which also covers waits for locks and earlier runs.`;
    this.transaction.giveUp(`${slow}: The call with its ticket failed: ${how} ${limit}`, "TIMEOUT", slow);
  }

  /** @throws the application's own error, unless the abort has another cause; TransactionAborted; AlreadyCommitted */
  private async abort(participant: string, thrown: unknown): Promise<never> {
    const { transaction } = this;
    const failure = failureOf(thrown);
    const told = await transaction.reportFailure(participant, failure).catch((why: unknown) => why);
    const outcome = transaction.giveUp(`The call with a ticket of ${participant} failed: ${failure}`);
    if (told instanceof AlreadyCommitted) throw told;
    if (outcome.kind !== "aborted") throw thrown;
    if (thrown instanceof FailedCall) {
      const explained = withAnswer(outcome, participant, thrown);
      transaction.explain(explained);
      throw new TransactionAborted(explained, { cause: thrown.cause });
    }
    const isOwnError = outcome.reason === "NOT_JOINED" || (outcome.reason === "CANCELLED" && !transaction.wasLost());
    throw isOwnError ? thrown : new TransactionAborted(outcome, { cause: thrown });
  }
}
