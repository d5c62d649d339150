/** Runs a request of an atomic path as one transaction: it waits at the gate, takes its key, and is delivered. */

import type { ConnectedClient } from "../../node/client/client.ts";
import type { Client, Outcome, Transaction } from "../../node/client/index.ts";
import {
  failureOfError,
  failureOfOutcome,
  Gate,
  KEY_HEADER,
  keyIn,
  refusal,
  responseTo,
  rollsBackUnderKey,
  withTransaction,
  type RequestFailure,
  type WholeResponse,
} from "../../node/enlist/request-rules.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { originOf, withPort, type RequestOrigin, type RerunRules } from "../../runtime/base/values/index.ts";
import { ExpectedCalls } from "./expected-calls.ts";
import { headerOf } from "./headers.ts";
import { isFailure, type HeldRequest } from "./held.ts";
import { KeyedRequests, ownerOf, type OwnedRound, type RoundOutcome, type StoredAtProxy } from "./keys.ts";
import { proxyDefaults, type ProxyOptions } from "./options.ts";
import { Run, type CallBudget, type Deliveries } from "./deliveries.ts";
import { responseWithout } from "./upstream.ts";

export type ProxyClient = Client & Pick<ConnectedClient, "valueOfKey">;
export type LoggedFailure = Pick<RequestFailure, "reason" | "detail">;

export interface RequestPorts {
  readonly participant: string;
  readonly client: ProxyClient;
  readonly deliveries: Deliveries;
  /** Logs why a request has not committed. */
  readonly noteFailure: (held: HeldRequest, failure: LoggedFailure, transaction?: string) => void;
}

interface AtomicRequest extends HeldRequest {
  readonly budget: CallBudget;
  readonly origin: RequestOrigin;
  /** The one whose outcome the client is told; empty: none has begun. */
  transaction: string;
  /** Calls the listener if the client disconnects. @returns what removes the listener */
  readonly onGone: (listener: (reason: unknown) => void) => () => void;
}

export class AtomicRequests {
  readonly gate: Gate;
  private readonly options: ProxyOptions;
  private readonly ports: RequestPorts;
  private readonly expected = new ExpectedCalls();
  /** The limit of the application's pool, once a response has told it. */
  private connections = 0;
  private readonly keyed = new KeyedRequests();
  /** The end of the last rerun after a stray call. */
  private lastSuspect: Promise<unknown> = Promise.resolve();

  constructor(options: ProxyOptions, ports: RequestPorts) {
    const { least, most } = proxyDefaults.atOnce;
    // The other half of the pool is left to callers' tickets, for which these transactions may be waiting.
    const places = (): number => options.atOnce ?? Math.max(least, Math.min(most, Math.floor(this.connections / 2)));
    this.gate = new Gate({}, () => ({ connections: Number.POSITIVE_INFINITY, places: places() }));
    this.options = options;
    this.ports = ports;
  }

  noteConnections(connections: number): void {
    this.connections = connections;
  }

  /** Never rejects. */
  async answer(held: HeldRequest, trace: CallBudget["trace"]): Promise<WholeResponse> {
    const { request } = held;
    const header = headerOf(request, KEY_HEADER);
    const deadlineMs = performance.now() + this.options.timeoutMs;
    const budget = { step: 0, deadlineMs, trace, isKeyed: header !== undefined, accepted: [] };
    const origin = originOf(`${request.method} ${request.url}`, keyIn(header ?? "") ?? "", trace?.traceparent);
    const atomic: AtomicRequest = {
      ...held,
      budget,
      origin,
      transaction: "",
      onGone: (listener) => onClose(held, listener),
    };
    const response = await this.answerWith(atomic, header);
    return withTransaction(response, atomic.transaction);
  }

  private async answerWith(atomic: AtomicRequest, header: string | undefined): Promise<WholeResponse> {
    try {
      if (header === undefined) return ((await this.runInTurn(atomic, null)) as { answer: WholeResponse }).answer;
      const owner = ownerOf(atomic.request, this.options);
      if (owner.credential === "") return this.refuseUnknownUser(atomic);
      const { client, participant } = this.ports;
      return await this.keyed.answer(atomic, header, owner, {
        lookUp: async (key) =>
          (await client.valueOfKey(key, participant, timeoutOf(atomic))) as StoredAtProxy | undefined,
        run: (round, first) => this.runInTurn(atomic, round, first),
      });
    } catch (thrown) {
      const failure = failureOfError(thrown);
      return this.refuse(atomic, NemconError.is(thrown) ? { ...failure, detail: thrown.message } : failure, null);
    }
  }

  private refuseUnknownUser(held: HeldRequest): WholeResponse {
    const reason = "UNAUTHENTICATED";
    const message = `A request with an Idempotency-Key needs the header ${this.options.keyUser}.`;
    const detail = `${message} If another header has your users' credential, name it with --key-user.`;
    this.ports.noteFailure(held, { reason, detail });
    return refusal(401, reason, message, [["www-authenticate", `Nemcon-Key header="${this.options.keyUser}"`]]);
  }

  /** Only new transactions queue, since they hold no lock yet. A transaction that has begun goes on if its client disconnects. */
  private async runInTurn(
    atomic: AtomicRequest,
    round: OwnedRound | null,
    first?: () => Promise<RoundOutcome | null>,
  ): Promise<RoundOutcome> {
    const { gate } = this;
    const leftMs = atomic.budget.deadlineMs - performance.now();
    const turn = await gate
      .enter({ kind: "begin", step: 0, leftMs, transaction: null, onCancel: atomic.onGone })
      .catch(() => {
        const detail = `More requests wait than ${gate.places} at once can finish in time (--atomic-at-once), or the client has left.`;
        throw new NemconError("OVERLOADED", detail);
      });
    const sinceMs = performance.now();
    try {
      return (await first?.()) ?? (await this.run(atomic, round));
    } catch (thrown) {
      gate.counts.outcomes.threw += 1;
      throw thrown;
    } finally {
      gate.noteEnd(false, performance.now() - sinceMs, this.options.timeoutMs);
      turn.free();
    }
  }

  private async run(atomic: AtomicRequest, round: OwnedRound | null): Promise<RoundOutcome> {
    const runs: Run[] = [];
    try {
      return await this.transact(atomic, round, runs);
    } finally {
      await Promise.all(runs.map((run) => run.settle("discarded")));
    }
  }

  /** @param runs gets each run */
  private async transact(atomic: AtomicRequest, round: OwnedRound | null, runs: Run[]): Promise<RoundOutcome> {
    const { client, participant } = this.ports;
    const { counts } = this.gate;
    const attempt = async (transaction: Transaction): Promise<StoredAtProxy | null> => {
      const earlier = runs.at(-1);
      const run = new Run(transaction, atomic.budget, true);
      atomic.transaction = transaction.id;
      if (runs.push(run) > 1) counts.reruns += 1;
      await earlier?.settle("discarded");
      const deliver = (): Promise<StoredAtProxy | null> => this.deliver(run, atomic, round);
      if (earlier?.hasMetStrayCall !== true) return deliver();
      // One of these requests may have made the stray call, and would abort the others in each of their runs.
      const delivered = this.lastSuspect.then(deliver);
      this.lastSuspect = delivered.catch(() => undefined);
      return delivered;
    };
    const rules: RerunRules = {
      isWanted: () => runs.at(-1)?.ledger.wantsRerun(runs.at(-1)?.answer?.failure) === true,
      hasWorked: () => runs.at(-1)?.wasSent === true,
      option: "--atomic-attempts",
    };
    const hidden = withPort({}, { reruns: rules, origin: atomic.origin });
    const outcome = await this.expected.withTickets(
      atomic.request,
      () => runs.length > 0,
      (callees, signal) =>
        client.transact(attempt, {
          ...hidden,
          ...timeoutOf(atomic),
          attempts: this.options.attempts,
          tickets: [participant, ...callees],
          ...(signal !== null && { signal }),
          ...(round !== null && { key: round.key, keyAt: participant }),
        }),
    );
    atomic.transaction = outcome.transaction ?? atomic.transaction;
    counts.outcomes[outcome.kind === "forgotten" ? "unknown" : outcome.kind] += 1;
    const last = runs.find((run) => run.transaction.id === outcome.transaction);
    if (outcome.kind !== "committed") {
      const failure = {
        ...failureOfOutcome(outcome, round !== null),
        ...causeOfOutage(outcome),
      };
      const answer = this.refuse(atomic, failure, outcome.kind === "aborted" ? (last ?? null) : null);
      if (answer === last?.answer) await last.settle("aborted");
      return { answer };
    }
    if (last !== undefined) this.expected.note(atomic.request, last.called);
    await last?.settle("committed");
    return last?.answer ? { answer: last.answer } : { stored: outcome.value as StoredAtProxy };
  }

  /** @returns the value of a keyed transaction */
  private async deliver(run: Run, atomic: AtomicRequest, round: OwnedRound | null): Promise<StoredAtProxy | null> {
    const { deliveries } = this.ports;
    if (round === null) return deliveries.deliver(run, atomic).then(() => null);
    return round.valueOf(await round.whileRunning(() => deliveries.deliver(run, atomic, rollsBackUnderKey)));
  }

  /** @param aborted the run whose transaction is known to have aborted */
  private refuse(atomic: AtomicRequest, failure: RequestFailure, aborted: Run | null): WholeResponse {
    const own = failure.status === 500 && aborted?.answer && isFailure(aborted.answer) ? aborted.answer : null;
    // A 4xx or a rollback is an application's ordinary way to refuse a request.
    if (!own || own.status >= 500 || aborted?.failure) this.ports.noteFailure(atomic, failure, atomic.transaction);
    return own ?? (aborted?.unanswered ? responseWithout(aborted.unanswered) : responseTo(failure));
  }
}

function timeoutOf({ budget }: AtomicRequest): { readonly timeoutMs: number } {
  return { timeoutMs: Math.max(1, Math.ceil(budget.deadlineMs - performance.now())) };
}

/** The coordinator only sees that nobody has joined, which reads like a mistake in the set-up. */
function causeOfOutage(outcome: Outcome): LoggedFailure | null {
  if (outcome.kind !== "aborted" || outcome.isUnavailable !== true) return null;
  return { reason: "RESOURCE_FAILED", detail: `A service or its database is down. ${outcome.detail}` };
}

function onClose({ request: { socket } }: HeldRequest, listener: (reason: unknown) => void): () => void {
  socket.once("close", listener);
  return () => socket.off("close", listener);
}
