/** Runs transactions: whole ones that clients submit, and interactive ones, from their first work to the commit. */

import {
  protocols,
  unlinked,
  unreachable,
  type AbortReason,
  type Answer,
  type BranchPlan,
  type Cause,
  type Descriptor,
  type NodeId,
  type ProtocolName,
  type TransactionId,
} from "../../protocols/index.ts";
import { missingFor, type Clock, type Engine, type WriteHooks } from "../../runtime/engine/index.ts";
import { NemconError } from "../../runtime/errors/index.ts";
import { withCaller, type TransactionKey } from "../../runtime/values/index.ts";
import type { AnswerWhen } from "../../service/index.ts";
import type { AppliedAnswers } from "./applied-answers.ts";
import { CONVOY_PROTOCOL, Convoys, type ConvoysOptions, type StartedConvoy } from "./convoys.ts";
import { DecisionCounts } from "./decision-counts.ts";
import type { DownNodes } from "../cluster/down-nodes.ts";
import type { Admission } from "../admission/admission.ts";
import type { RequestChecks } from "./checks.ts";
import { WorkFirstSubmit, type TellOutcome } from "./enlistment.ts";
import type { FullDisks } from "../admission/full-disks.ts";
import type { Groups } from "../cluster/groups.ts";
import type { Ids } from "../ids/ids.ts";
import type { ProtocolSelector } from "./protocol-selector.ts";
import { WaitingRetries } from "./retries.ts";
import type { Queries } from "./queries.ts";
import { READ } from "./status.ts";
import { type ExecutedWork, type Session, type Sessions } from "./sessions.ts";

export interface SubmitCall {
  /** The name of the caller, which its work carries; empty, or absent: none is known. */
  readonly caller?: string;
  /** An id that this coordinator gave out: its first use starts the transaction, others are retries. null: a new id. */
  readonly id: TransactionId | null;
  readonly protocol: string;
  /** Milliseconds; 0: the coordinator's default. */
  readonly timeoutMs: number;
  /** How long the caller waits for an answer, in milliseconds. A transaction that would take longer is refused. */
  readonly patienceMs: number;
  /** For a retry: milliseconds since the first attempt at the same work was submitted; 0: this is the first. */
  readonly ageMs?: number;
  readonly answerWhen?: AnswerWhen | undefined;
  /** `work` is called only after the request was admitted. @throws what is wrong with the work */
  readonly branches: readonly { readonly participant: NodeId; readonly work: () => Uint8Array }[];
  /** The caller's trace context; absent: none. */
  readonly traceparent?: string | undefined;
}

export interface BeginCall {
  /** The name of the caller: nobody else may add work, or commit. Empty: none is known. */
  readonly caller?: string;
  /** The commit's timeout if `commit` names none, in milliseconds; 0: the coordinator's default. */
  readonly timeoutMs?: number;
  /** The participant whose last work begins the commit; "": only `commit` begins it. */
  readonly initiator?: string;
  /** For a retry: when the first attempt at the same work began, as returned by `begin`; 0: this is the first. */
  readonly since?: number;
  /** How long the transaction may stay open, in milliseconds; 0: no limit except the idle timeout. */
  readonly openMs?: number;
  /** Its idempotency key; null: none. */
  readonly key?: TransactionKey | null;
  /** The participant that holds the key; "": each one that it changes does. */
  readonly keyAt?: NodeId;
  /** The client that keeps it open (client-presence.ts); empty: not known. */
  readonly client?: string;
  /** The caller's trace context; absent: none. */
  readonly traceparent?: string | undefined;
}

/** Shows transactions as spans of OpenTelemetry (runtime/node/spans.ts). */
export interface TransactionSpans {
  /** Called before anything of the transaction is sent. @returns whether it has spans, and was not left out by sampling */
  begun(transaction: TransactionId, protocol: ProtocolName, traceparent: string | undefined): boolean;
  /** The transaction is decided. */
  decided(transaction: TransactionId, answer: Pick<Answer, "outcome"> & { readonly reason?: AbortReason }): void;
}

type Started = Pick<Descriptor, "transaction" | "protocol" | "branches" | "timeoutMs"> &
  Partial<Pick<Descriptor, "initiator">> &
  Pick<SubmitCall, "answerWhen"> & { readonly began?: number };

interface WholeSubmit extends Started {
  readonly branches: readonly (BranchPlan & { readonly work: Uint8Array })[];
  readonly began: number;
}

const COMMITTING = { reason: "CANCELLED", detail: "the transaction is being committed", participant: null } as const;

/** All safe protocols read alike; this one needs nothing but a coordinator. */
const READING = "2pc";

/** What a branch has returned that only reads, or why there is nothing. */
export type ReadResult =
  | { readonly kind: "done"; readonly result: Uint8Array }
  | { readonly reason: AbortReason; readonly detail: string };

export interface RunnerOptions {
  readonly node: NodeId;
  readonly times: { readonly voteMs: number; readonly idleMs: number };
  readonly clock: Clock;
  readonly engine: Engine;
  readonly sessions: Sessions;
  readonly groups: Groups;
  readonly ids: Ids;
  readonly protocolSelector: ProtocolSelector;
  readonly queries: Queries;
  readonly checks: RequestChecks;
  readonly admission: Admission;
  readonly downNodes: DownNodes;
  readonly disks: FullDisks;
  readonly applied: AppliedAnswers;
  readonly convoys: Pick<ConvoysOptions, "after" | "resources" | "scheduler">;
  /** null: they cost nothing. */
  readonly spans: TransactionSpans | null;
}

/** When a transaction may be tried again that had too few acceptors, in milliseconds. */
const RETRY_MS = 1_000;

export class TransactionRunner {
  readonly counts = new DecisionCounts();
  readonly convoys: Convoys;
  private readonly options: RunnerOptions;
  private readonly engine: Engine;
  private readonly sessions: Sessions;
  private readonly ids: Ids;
  private readonly protocolSelector: ProtocolSelector;
  private readonly checks: RequestChecks;
  private readonly admission: Admission;
  /** Submits whose work runs before their commit; each has a session too. */
  private readonly enlistments = new Map<TransactionId, WorkFirstSubmit>();
  private readonly retries = new WaitingRetries();
  private isStopping = false;

  constructor(options: RunnerOptions) {
    this.options = options;
    this.engine = options.engine;
    this.sessions = options.sessions;
    this.ids = options.ids;
    this.protocolSelector = options.protocolSelector;
    this.checks = options.checks;
    this.admission = options.admission;
    const { engine, clock } = options;
    this.convoys = new Convoys({ ...options.convoys, engine, clock, start: (convoy) => this.startConvoy(convoy) });
  }

  /** Refuses new transactions from now on. */
  stop(): void {
    this.isStopping = true;
  }

  /** Runs a whole transaction. `tell` is called once, with the outcome. @throws NemconError if it is refused */
  submit(request: SubmitCall, tell: TellOutcome): TransactionId {
    const protocol = this.protocolSelector.named(request.protocol);
    const { services } = this.engine;
    const participants = request.branches.map(({ participant }) => services.nodeOf(participant));
    this.checks.branches(participants);
    const { id, timeoutMs, caller = "", ageMs = 0, answerWhen } = request;
    const holder = id === null ? null : this.ids.holderOf(id);
    const owner = id === null ? null : (holder ?? this.callerOf(id));
    // The owner would take the outcome for that of its own work.
    if (owner !== null && owner !== caller)
      throw new NemconError("CALLER_REFUSED", `${id} was given to another caller: only that one can use it.`);
    if (id !== null && holder === null) {
      // A retry, even if its work differs: votes are never collected twice.
      this.checks.here(id);
      this.answerRetry(id, protocol, timeoutMs, tell, answerWhen);
      return id;
    }
    if (id !== null) this.protocolSelector.checkId(protocol, id);
    this.checks.notRetired(participants);
    this.checkServing();
    this.checkNeeds(protocol, participants);
    const timeMs = this.timeOf(timeoutMs);
    if (this.areDown(participants)) {
      const transaction = this.idFor(id, protocol);
      this.options.spans?.begun(transaction, protocol, request.traceparent);
      const branches = participants.map((participant) => ({ participant, token: null, workCount: 0, work: null }));
      this.start({ transaction, protocol, branches, timeoutMs: timeMs }, tell);
      return transaction;
    }
    this.admission.check(this.underway, participants, Math.min(request.patienceMs, timeMs), caller);
    this.admission.checkRate(caller);
    const branches = request.branches.map(({ participant, work }) => ({
      participant: services.nodeOf(participant),
      token: null,
      workCount: 0,
      work: withCaller(caller, work()),
    }));
    const sizeBytes = sizeOf(branches);
    this.admission.checkSize(sizeBytes, caller);
    const transaction = this.idFor(id, protocol);
    const isTraced = this.options.spans?.begun(transaction, protocol, request.traceparent) === true;
    this.admission.begin(transaction, participants, sizeBytes, timeMs, caller);
    const began = this.engine.begins.next() - ageMs * 1_000;
    const started = { transaction, protocol, branches, timeoutMs: timeMs, began, answerWhen };
    if (!protocols[protocol].oneShot) this.enlist(started, tell);
    // Participants have no spans of a member. A submit that has had a conflict needs its own age.
    else if (protocol === CONVOY_PROTOCOL && !isTraced && ageMs === 0 && this.convoys.serves(participants))
      this.offerToConvoy(started, caller, tell);
    else this.start(started, tell);
    return transaction;
  }

  private offerToConvoy(request: Started, caller: string, tell: TellOutcome): void {
    const { transaction, branches, timeoutMs } = request;
    this.convoys.submit({
      transaction,
      caller,
      branches,
      timeoutMs,
      // It begins now: only a younger transaction may wait for the rows of its convoy, which is being rolled back.
      runAlone: (leftMs, decided) =>
        this.start({ ...request, timeoutMs: leftMs, began: this.engine.begins.next() }, tell, decided),
      committed: (answer, convoy) => {
        const nowMs = this.options.clock.nowMs();
        for (const { participant } of branches) this.admission.answered(transaction, participant, nowMs);
        this.decided(request, answer, tell, convoy);
      },
    });
  }

  private startConvoy({ caller, branches, timeoutMs, hooks, decided }: StartedConvoy): TransactionId {
    const transaction = this.ids.next();
    const participants = branches.map(({ participant }) => participant);
    this.admission.begin(transaction, participants, 0, timeoutMs, caller);
    const told = (answer: Answer): void => {
      this.admission.end(transaction);
      decided(answer, transaction);
    };
    const request = { transaction, protocol: CONVOY_PROTOCOL, branches, timeoutMs } as const;
    this.startInEngine(request, told, hooks(transaction));
    return transaction;
  }

  /** Opens an interactive transaction. */
  begin(
    protocolName: string,
    {
      timeoutMs = 0,
      initiator: first = "",
      since = 0,
      openMs = 0,
      key = null,
      keyAt = "",
      client = "",
      traceparent,
      caller = "",
    }: BeginCall = {},
  ): {
    readonly id: TransactionId;
    readonly protocol: ProtocolName;
    readonly idleMs: number;
    readonly began: number;
  } {
    const protocol = this.protocolSelector.named(protocolName);
    const initiator = this.engine.services.nodeOf(first);
    if (initiator !== "") {
      this.protocolSelector.checkInitiator(protocol, initiator);
      this.checks.branches([initiator]);
      this.checks.notRetired([initiator]);
    }
    this.checkServing();
    this.checkNeeds(protocol, []);
    this.admission.checkBegin(this.underway, this.sessions.size - this.enlistments.size, caller, this.sessions.shares);
    this.admission.checkRate(caller);
    const id = this.ids.next(this.protocolSelector.groupNameFor(protocol));
    const now = this.engine.begins.next();
    const began = since === 0 ? now : Math.min(since, now);
    this.sessions.begin(id, protocol, {
      timeoutMs,
      began,
      isRetry: since !== 0,
      openMs,
      key,
      keyAt: keyAt === "" ? null : this.engine.services.nodeOf(keyAt),
      client,
      caller,
      initiator: initiator === "" ? null : initiator,
    });
    this.options.spans?.begun(id, protocol, traceparent);
    this.options.queries.changed([id]);
    return { id, protocol, idleMs: this.options.times.idleMs, began };
  }

  /**
   * Executes work in a branch of an open transaction.
   *
   * @throws NemconError; OPERATION_FAILED if the statement failed and the branch can go on
   */
  async execute(
    id: TransactionId,
    service: NodeId,
    work: Uint8Array,
    timeoutMs: number,
    last = false,
  ): Promise<ExecutedWork> {
    this.checks.mine(id);
    const participant = this.engine.services.nodeOf(service);
    const session = this.sessions.get(id);
    if (session === undefined || this.enlistments.has(id)) return this.executedElsewhere(id);
    if (session.isEnding)
      throw new NemconError(
        "NOT_ACTIVE",
        `${id} takes no more work: its last work is under way, and begins its commit.`,
      );
    if (last) this.checkLast(session, participant);
    const members = new Set([...session.branches.keys(), participant]);
    this.checks.branches([...members]);
    this.checks.notRetired([participant]);
    if (this.options.downNodes.isDown(participant)) {
      const cause = unlinked([participant]);
      this.abandon(session, cause);
      return { kind: "aborted", reason: cause.reason, detail: cause.detail };
    }
    const timeMs = this.timeOf(timeoutMs);
    // Only the first work can be refused for load: after it the transaction may hold locks that others wait for.
    if (session.branches.size === 0) {
      this.checkNeeds(session.protocol, [participant]);
      this.admission.check(this.underway - 1, [participant], timeMs, session.caller);
      this.admission.checkSize(work.length, session.caller);
    }
    if (last && this.beginsWithWork(session, participant)) {
      const whole = this.sessions.withHeadings(session, participant, work);
      return this.lastInCommit(session, participant, whole);
    }
    const ticket = this.admission.enter([participant], work.length, timeMs, session.caller);
    let executed: ExecutedWork;
    if (last) session.isEnding = true;
    try {
      executed = await this.sessions.execute(session, participant, work, timeMs);
    } finally {
      if (last) session.isEnding = false;
      this.admission.leave(ticket);
    }
    if (!last || executed.kind !== "done" || this.sessions.get(id) !== session) return executed;
    const { result } = executed;
    return new Promise((resolve) => {
      this.commitSession(session, 0, (answer) => resolve({ kind: "ended", result, answer }));
    });
  }

  commit(id: TransactionId, timeoutMs: number, tell: TellOutcome): void {
    this.checks.here(id);
    const session = this.sessions.get(id);
    if (session === undefined || this.enlistments.has(id)) {
      this.answerRetry(id, "", timeoutMs, tell);
      return;
    }
    if (session.initiator !== null)
      throw new NemconError(
        "LAST_WORK_MISSING",
        `${id} is committed by the last work of ${session.initiator}, which has not been done. Send it, or abort the transaction.`,
      );
    this.checkIdle(session);
    this.commitSession(session, timeoutMs, tell);
  }

  abort(id: TransactionId, tell: TellOutcome): void {
    this.checks.here(id);
    const session = this.sessions.get(id);
    if (session !== undefined) {
      this.abandon(session, { reason: "CANCELLED", detail: "the client aborted", participant: null }, tell);
      return;
    }
    this.checks.confirmed(id);
    this.checks.retry(id);
    this.convoys.separate(id);
    this.engine.operate(id, this.protocolSelector.forLookup(id), "cancel", "", this.named(id, tell));
  }

  /**
   * Runs work that only reads in a branch of its own, and then aborts that: nobody has to write anything for it.
   *
   * @param told is called once, with the result or the reason why there is none
   * @param caller its name; empty: none is known
   * @throws NemconError if it is refused
   */
  read(service: NodeId, work: Uint8Array, timeoutMs: number, told: (read: ReadResult) => void, caller: string): void {
    const participant = this.engine.services.nodeOf(service);
    this.checks.branches([participant]);
    this.checks.notRetired([participant]);
    this.checkServing();
    if (this.options.downNodes.isDown(participant)) {
      told(unlinked([participant]));
      return;
    }
    // It may wait for a lock, which says nothing about how fast the participant is.
    this.admission.check(this.underway, [], timeoutMs, caller);
    const times = { timeoutMs, began: this.engine.begins.next() };
    const session = this.sessions.begin(this.ids.next(""), READING, { ...times, caller });
    this.sessions.work(session, participant, work, timeoutMs, (worked) => {
      if (this.sessions.get(session.id) === session) this.abandon(session, READ);
      told(worked);
    });
  }

  /** Who began a transaction that is under way; null: it is not known here. */
  callerOf(id: TransactionId): string | null {
    return this.admission.callerOf(id) ?? this.sessions.get(id)?.caller ?? null;
  }

  /** Handles a retry: it waits for the same outcome as the first request, or gets it at once. */
  private answerRetry(
    id: TransactionId,
    asked: ProtocolName | "",
    timeoutMs: number,
    tell: TellOutcome,
    when?: AnswerWhen,
  ): void {
    const enlistment = this.enlistments.get(id);
    if (enlistment !== undefined) {
      const waiting = this.retries.admit(id, tell);
      if (waiting !== null) enlistment.join(waiting);
      return;
    }
    this.checks.confirmed(id);
    this.checks.retry(id);
    const protocol = this.protocolSelector.forLookup(id, asked);
    const request = { transaction: id, protocol, branches: [], timeoutMs: this.timeOf(timeoutMs) };
    const waiting = this.retries.admit(id, tell);
    if (waiting === null) return;
    this.engine.start(this.descriptor(request), false, null, (answer) =>
      this.options.applied.passAgain(id, answer, when, request.timeoutMs, this.named(id, waiting)),
    );
  }

  /** Runs a submit under a protocol without one-shot mode: first its work, under branch tokens, then the commit. */
  private enlist(request: WholeSubmit, tell: TellOutcome): void {
    const { transaction: id, protocol, branches, timeoutMs: timeMs, began, answerWhen } = request;
    const session = this.sessions.begin(id, protocol, { timeoutMs: timeMs, began });
    const { clock } = this.options;
    const enlistment = new WorkFirstSubmit(session, branches.length, clock.nowMs() + timeMs, tell);
    this.enlistments.set(id, enlistment);
    this.options.queries.changed([id]);
    for (const { participant, work } of branches) {
      this.sessions.work(session, participant, work, timeMs, (worked) => {
        switch (worked.kind) {
          case "done": {
            if (!enlistment.worked(participant, worked.result)) return;
            const leftMs = Math.max(1, Math.round(enlistment.deadlineMs - clock.nowMs()));
            this.enlistments.delete(id);
            this.startSession(session, leftMs, enlistment.committed, answerWhen);
            return;
          }
          case "failed": {
            const { reason, detail } = worked;
            this.abandon(session, { reason, detail, participant });
            return;
          }
          // The session was ended elsewhere, and its callers are told there.
          case "aborted":
            return;
          default:
            unreachable(worked);
        }
      });
    }
  }

  private commitSession(session: Session, timeoutMs: number, tell: TellOutcome): void {
    const timeMs = this.timeOf(timeoutMs || session.timeoutMs);
    this.admission.begin(session.id, [...session.branches.keys()], 0, timeMs, session.caller);
    this.startSession(session, timeMs, tell);
  }

  /** Commits a session whose work was done under tokens. */
  private startSession(session: Session, timeoutMs: number, tell: TellOutcome, answerWhen?: AnswerWhen): void {
    const branches = this.sessions.plans(session);
    this.sessions.end(session, COMMITTING);
    const { id: transaction, protocol, began } = session;
    this.start({ transaction, protocol, branches, timeoutMs, began, answerWhen }, tell);
  }

  /** The id of a new transaction: the one that its client chose, or a new one. */
  private idFor(chosen: TransactionId | null, protocol: ProtocolName): TransactionId {
    if (chosen !== null) this.ids.use(chosen);
    return chosen ?? this.ids.next(this.protocolSelector.groupNameFor(protocol));
  }

  /** @param onDecided called at the decision, also where `tell` waits for the participants */
  private start(request: Started, tell: TellOutcome, onDecided?: () => void): void {
    this.startInEngine(request, (answer) => {
      this.decided(request, answer, tell, request.transaction);
      onDecided?.();
    });
  }

  /** @param knownAs the id under which the participants know the transaction */
  private decided(request: Started, answer: Answer, tell: TellOutcome, knownAs: TransactionId): void {
    const { transaction, protocol, answerWhen, timeoutMs } = request;
    // A decided transaction no longer counts as under way, even if a participant has not acknowledged it yet.
    const tookMs = this.admission.end(transaction);
    if (answer.outcome === "committed") this.counts.committed(protocol, tookMs);
    else if (answer.outcome === "aborted") this.counts.aborted(protocol, answer.reason);
    this.options.spans?.decided(transaction, answer);
    this.options.applied.pass(knownAs, answer, answerWhen, timeoutMs - tookMs, this.named(transaction, tell));
  }

  /** Starts the commit. If a participant is down, the transaction aborts at once and nobody is asked to vote. */
  private startInEngine(request: Started, told: (answer: Answer) => void, hooks?: WriteHooks): void {
    const { branches } = request;
    const isDown = ({ participant }: BranchPlan): boolean => this.options.downNodes.isDown(participant);
    const cause =
      this.options.downNodes.areAnyAbsent && branches.some(isDown)
        ? unlinked(branches.filter(isDown).map(({ participant }) => participant))
        : null;
    // Only branches with a token have begun.
    const begun = cause === null ? branches : branches.filter(({ token }) => token !== null);
    this.engine.start(this.descriptor(request, begun), true, cause, told, request.began, hooks);
  }

  private checkLast(session: Session, participant: NodeId): void {
    if (session.initiator !== participant)
      throw new NemconError(
        "INVALID_REQUEST",
        session.initiator === null
          ? `${session.id} was begun without an initiator: commit it with Commit.`
          : `The last work of ${session.id} is done at ${session.initiator}, which begins its commit, and not at ${participant}.`,
      );
    this.checkIdle(session);
  }

  private checkIdle(session: Session): void {
    if (this.sessions.isBusy(session))
      throw new NemconError(
        "NOT_ACTIVE",
        `${session.id} still has operations under way: wait for their answers, then commit.`,
      );
  }

  /**
   * Whether the last work can travel with the request to prepare. For a branch that has not begun, only one-shot mode
   * allows it (protocols §0.3).
   */
  private beginsWithWork({ protocol, branches }: Session, participant: NodeId): boolean {
    return protocols[protocol].oneShot || branches.has(participant);
  }

  /** Starts the commit with the initiator's last work; the machine asks the others after its vote (§A.7-4). */
  private lastInCommit(session: Session, initiator: NodeId, work: Uint8Array): Promise<ExecutedWork> {
    const plans = this.sessions.plans(session);
    const none = { participant: initiator, token: null, workCount: 0, work: null };
    const all = plans.some(({ participant }) => participant === initiator) ? plans : [...plans, none];
    const branches = all.map((plan) => (plan.participant === initiator ? { ...plan, work } : plan));
    const { id: transaction, protocol, began, caller } = session;
    const timeoutMs = this.timeOf(session.timeoutMs);
    this.sessions.end(session, COMMITTING);
    const participants = branches.map(({ participant }) => participant);
    this.admission.begin(transaction, participants, work.length, timeoutMs, caller);
    return new Promise((resolve) => {
      this.start({ transaction, protocol, branches, timeoutMs, initiator, began }, (answer) => {
        const result = answer.outcome === "committed" ? answer.results.get(initiator) : undefined;
        resolve({ kind: "ended", result: result ?? new Uint8Array(0), answer });
      });
    });
  }

  private descriptor(request: Started, branches = request.branches): Descriptor {
    const { transaction, protocol, timeoutMs, initiator = null } = request;
    return {
      transaction,
      protocol,
      coordinator: this.options.node,
      branches,
      group: this.protocolSelector.groupFor(protocol, transaction),
      initiator,
      timeoutMs,
    };
  }

  abandon(session: Session, cause: Cause, tell: TellOutcome | null = null): void {
    const { id: transaction, protocol } = session;
    const branches = this.sessions.plans(session);
    this.sessions.end(session, cause);
    this.admission.end(transaction);
    if (cause !== READ) this.counts.aborted(protocol, cause.reason);
    this.options.spans?.decided(transaction, { outcome: "aborted", reason: cause.reason });
    const enlistment = this.enlistments.get(transaction);
    this.enlistments.delete(transaction);
    if (enlistment !== undefined && tell !== null) enlistment.join(tell);
    const told = enlistment === undefined ? tell : enlistment.tell;
    const request = { transaction, protocol, branches, timeoutMs: this.timeOf(0) };
    this.engine.start(this.descriptor(request), true, cause, told && this.named(transaction, told));
  }

  private async executedElsewhere(id: TransactionId): Promise<ExecutedWork> {
    if (this.enlistments.has(id))
      throw new NemconError("NOT_ACTIVE", `${id} takes no more work: it was submitted whole.`);
    const status = await this.options.queries.status(id);
    if (status.state === "aborted")
      return { kind: "aborted", reason: status.reason === "" ? "CANCELLED" : status.reason, detail: status.detail };
    throw new NemconError("NOT_ACTIVE", `${id} takes no more work: it is ${status.state}.`);
  }

  checkServing(): void {
    if (!this.isStopping) return;
    throw new NemconError("SHUTTING_DOWN", `${this.options.node} is stopping and takes no new transactions.`, {
      retryAfterMs: 1_000,
    });
  }

  /** Replaces node names in the answer by the participant names that clients use. */
  private named(id: TransactionId, tell: TellOutcome): (answer: Answer) => void {
    return (answer) => tell(this.engine.services.named(answer), id);
  }

  /** How many transactions are not decided, with requests that wait for the engine's next turn. */
  get underway(): number {
    return this.admission.underway + this.engine.queuedCount + this.sessions.size - this.enlistments.size;
  }

  private areDown(participants: readonly NodeId[]): boolean {
    const { downNodes } = this.options;
    return downNodes.areAnyAbsent && participants.some((each) => downNodes.isDown(each));
  }

  private timeOf(timeoutMs: number): number {
    return timeoutMs === 0 ? this.options.times.voteMs : timeoutMs;
  }

  /** Whether all that it needs beside its participants is there. @throws NemconError DISK_FULL, ACCEPTOR_UNREACHABLE */
  private checkNeeds(protocol: ProtocolName, participants: readonly NodeId[]): void {
    const { groups, disks, downNodes } = this.options;
    const groupOf = () => (protocols[protocol].acceptor === null ? null : (groups.all()[0] ?? null));
    disks.check(participants, groupOf);
    if (!downNodes.areAnyAbsent) return;
    const missing = missingFor(
      [],
      groupOf(),
      (each) => !downNodes.isDown(each),
      () => false,
    );
    if (missing === "") return;
    throw new NemconError("ACCEPTOR_UNREACHABLE", `${missing}. Nothing was begun.`, { retryAfterMs: RETRY_MS });
  }
}

function sizeOf(branches: readonly { readonly work: Uint8Array | null }[]): number {
  return branches.reduce((sum, { work }) => sum + (work?.length ?? 0), 0);
}
