/** Runs a request of an atomic route as one transaction: it waits at the gate, takes its key, and runs again after a conflict. */

import type { Client, Outcome, Transaction } from "../client/index.ts";
import {
  failureOfError,
  failureOfOutcome,
  Gate,
  isRefusalWithoutWrites,
  KEY_HEADER,
  KeyRounds,
  refusal,
  responseTo,
  type KeyRound,
  type RequestFailure,
  type StoredResponse,
  type EarlierResponse,
  type WholeResponse,
} from "../orm/request-rules.ts";
import { NemconError } from "../runtime/errors/index.ts";
import { WANTS_RERUN } from "../runtime/values/index.ts";
import { headerOf } from "./headers.ts";
import { isFailure, type HeldRequest } from "./held.ts";
import { KeyOwners } from "./keys.ts";
import type { ProxyOptions } from "./options.ts";
import { Run, type CallBudget, type Runs } from "./runs.ts";
import { responseWithout } from "./upstream.ts";

export type LoggedFailure = Pick<RequestFailure, "reason" | "detail">;

export interface RequestPorts {
  readonly participant: string;
  readonly client: Client;
  readonly runs: Runs;
  /** Logs why a request has not committed. */
  readonly noteFailure: (held: HeldRequest, failure: LoggedFailure) => void;
}

interface AtomicRequest extends HeldRequest {
  readonly budget: CallBudget;
  /** As `KeyOwners.tenantOf` returns it. */
  readonly tenant: string;
  /** Calls the listener if the client disconnects. @returns what removes the listener */
  readonly onGone: (listener: (reason: unknown) => void) => () => void;
}

type RoundOutcome = { readonly answer: WholeResponse } | EarlierResponse;

/** Earlier releases store no tenant, and ignore it. */
type StoredForTenant = StoredResponse & { readonly tenant?: string };

export class AtomicRequests {
  readonly gate: Gate;
  readonly owners: KeyOwners;
  private readonly options: ProxyOptions;
  private readonly ports: RequestPorts;
  private readonly rounds = new KeyRounds();
  /** The end of the last rerun after a stray call. */
  private lastSuspect: Promise<unknown> = Promise.resolve();

  constructor(options: ProxyOptions, ports: RequestPorts) {
    this.gate = new Gate({ connections: options.atOnce });
    this.owners = new KeyOwners(options);
    this.options = options;
    this.ports = ports;
  }

  /** Never rejects. */
  async answer(held: HeldRequest, trace: CallBudget["trace"]): Promise<WholeResponse> {
    const { request } = held;
    const budget = { step: 0, deadlineMs: performance.now() + this.options.timeoutMs, trace };
    const header = headerOf(request, KEY_HEADER);
    const tenant = header === undefined ? "" : this.owners.tenantOf(request);
    const atomic: AtomicRequest = { ...held, budget, tenant, onGone: (listener) => onClose(held, listener) };
    try {
      if (header === undefined) return ((await this.runInTurn(atomic, null)) as { answer: WholeResponse }).answer;
      const user = this.owners.userOf(request);
      if (user === "") return this.refuseUnknownUser(atomic);
      // A key's first tenant has the name without a tenant, under which earlier releases store it and look for it.
      const first = await this.answerByKey(atomic, header, user);
      return first ?? ((await this.answerByKey(atomic, header, `${user}\n${tenant}`)) as WholeResponse);
    } catch (thrown) {
      const failure = failureOfError(thrown);
      return this.refuse(atomic, NemconError.is(thrown) ? { ...failure, detail: thrown.message } : failure, null);
    }
  }

  /** @returns null: the key is another tenant's */
  private answerByKey(atomic: AtomicRequest, header: string, user: string): Promise<WholeResponse | null> {
    const { request, body, tenant } = atomic;
    return this.rounds.answer<WholeResponse | null>({
      header,
      user,
      method: request.method ?? "",
      target: request.url ?? "",
      contentType: headerOf(request, "content-type") ?? "",
      readBody: () => body,
      run: async (round) => {
        const outcome = await this.runInTurn(atomic, round);
        const owner = "stored" in outcome ? (outcome.stored as StoredForTenant).tenant : undefined;
        return owner === undefined || tenant === "" || owner === tenant ? outcome : { answer: null };
      },
    });
  }

  private refuseUnknownUser(held: HeldRequest): WholeResponse {
    const reason = "UNAUTHENTICATED";
    const message = `A request with an Idempotency-Key needs the header ${this.options.keyUser}.`;
    const detail = `${message} If another header has your users' credential, name it with --key-user.`;
    this.ports.noteFailure(held, { reason, detail });
    return refusal(401, reason, message, [["www-authenticate", `Nemcon-Key header="${this.options.keyUser}"`]]);
  }

  /** Only new transactions queue, since they hold no lock yet. A transaction that has begun goes on if its client disconnects. */
  private async runInTurn(atomic: AtomicRequest, round: KeyRound | null): Promise<RoundOutcome> {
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
      return await this.run(atomic, round);
    } catch (thrown) {
      gate.counts.outcomes.threw += 1;
      throw thrown;
    } finally {
      gate.noteEnd(false, performance.now() - sinceMs, this.options.timeoutMs);
      turn.free();
    }
  }

  private async run(atomic: AtomicRequest, round: KeyRound | null): Promise<RoundOutcome> {
    const runs: Run[] = [];
    try {
      return await this.transact(atomic, round, runs);
    } finally {
      await Promise.all(runs.map((run) => run.settle("discarded")));
    }
  }

  /** @param runs gets each run */
  private async transact(atomic: AtomicRequest, round: KeyRound | null, runs: Run[]): Promise<RoundOutcome> {
    const { client, participant } = this.ports;
    const { counts } = this.gate;
    const attempt = async (transaction: Transaction): Promise<StoredResponse | null> => {
      const earlier = runs.at(-1);
      const run = new Run(transaction, atomic.budget, true);
      if (runs.push(run) > 1) counts.reruns += 1;
      await earlier?.settle("discarded");
      const deliver = (): Promise<StoredResponse | null> => this.deliver(run, atomic, round);
      if (earlier?.hasMetStrayCall !== true) return deliver();
      // One of these requests may have made the stray call, and would abort the others in each of their runs.
      const delivered = this.lastSuspect.then(deliver);
      this.lastSuspect = delivered.catch(() => undefined);
      return delivered;
    };
    // A connection to the database may have died alone. After three such reruns the client gets its 503.
    const rerun = { [WANTS_RERUN]: () => runs.at(-1)?.answer?.failure?.startsWith("RESOURCE_FAILED") === true };
    const outcome = await client.transact(attempt, {
      ...rerun,
      timeoutMs: Math.max(1, Math.ceil(atomic.budget.deadlineMs - performance.now())),
      tickets: [participant],
      ...(round !== null && { key: round.key, keyAt: participant }),
    });
    counts.outcomes[outcome.kind === "forgotten" ? "unknown" : outcome.kind] += 1;
    const last = runs.find((run) => run.transaction.id === outcome.transaction);
    if (outcome.kind !== "committed") {
      const failure = { ...failureOfOutcome(outcome, round !== null), ...causeOfOutage(outcome) };
      const answer = this.refuse(atomic, failure, outcome.kind === "aborted" ? (last ?? null) : null);
      if (answer === last?.answer) await last.settle("aborted");
      return { answer };
    }
    await last?.settle("committed");
    return last?.answer ? { answer: last.answer } : { stored: outcome.value as StoredResponse, mayRun: true };
  }

  /** @returns the value of a keyed transaction */
  private async deliver(run: Run, atomic: AtomicRequest, round: KeyRound | null): Promise<StoredForTenant | null> {
    const { runs } = this.ports;
    if (round === null) return runs.deliver(run, atomic).then(() => null);
    // The proxy can't see whether a handler has written, so a refusal that has to leave its key free rolls back.
    const { status, headers, body } = await round.whileRunning(() => runs.deliver(run, atomic, isRefusalWithoutWrites));
    const stored = await round.valueOf({ status, headers: () => headers, bytes: () => body }, () => "writes");
    return atomic.tenant === "" || stored.kind === "refused" ? stored : { ...stored, tenant: atomic.tenant };
  }

  /** @param aborted the run whose transaction is known to have aborted */
  private refuse(atomic: AtomicRequest, failure: RequestFailure, aborted: Run | null): WholeResponse {
    const own = failure.status === 500 && aborted?.answer && isFailure(aborted.answer) ? aborted.answer : null;
    // A 4xx or a rollback is an application's ordinary way to refuse a request.
    if (!own || own.status >= 500 || aborted?.failure) this.ports.noteFailure(atomic, failure);
    return own ?? (aborted?.unanswered ? responseWithout(aborted.unanswered) : responseTo(failure));
  }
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
