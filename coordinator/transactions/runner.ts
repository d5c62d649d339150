/** Hands transactions to the engine, whole or interactive, and passes their outcomes on. */

import {
  assert,
  protocols,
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
import { NemconError } from "../../runtime/base/errors/index.ts";
import type { TraceContext } from "../../runtime/base/telemetry/trace-context/index.ts";
import type { AnswerWhen } from "../../runtime/api/index.ts";
import type { Admission } from "../admission/admission.ts";
import type { FullDisks } from "../admission/full-disks.ts";
import type { DownNodes } from "../cluster/down-nodes.ts";
import type { Groups } from "../cluster/groups.ts";
import type { Ids } from "../ids/ids.ts";
import type { AppliedAnswers } from "./applied-answers.ts";
import type { SubmitCall } from "./calls.ts";
import type { RequestChecks } from "./checks.ts";
import { Convoys, type ConvoysOptions, type StartedConvoy } from "../convoys/convoys.ts";
import { AbortStreaks } from "./abort-streaks.ts";
import { DecisionCounts } from "./decision-counts.ts";
import type { WorkFirstSubmit } from "./enlistment.ts";
import { type OnOutcome } from "./enlistment.ts";
import type { ProtocolSelector } from "./protocol-selector.ts";
import type { RecentTransactions } from "./recent.ts";
import { WaitingRetries } from "./retries.ts";
import type { OpenTransaction, OpenTransactions } from "./open-transactions.ts";
import { READ } from "./status.ts";

/** Shows transactions as spans of OpenTelemetry (runtime/server/spans.ts). */
export interface TransactionSpans {
  /** Called before anything of the transaction is sent. @returns whether it has spans, and was not left out by sampling */
  begun(transaction: TransactionId, protocol: ProtocolName, traceContext: TraceContext | undefined): boolean;
  /** The transaction is decided. */
  decided(transaction: TransactionId, answer: Pick<Answer, "outcome"> & { readonly reason?: AbortReason }): void;
}

export type Started = Pick<Descriptor<ProtocolName>, "transaction" | "protocol" | "branches" | "timeoutMs"> &
  Partial<Pick<Descriptor, "initiator">> &
  Pick<SubmitCall, "answerWhen"> & { readonly began?: number };

export const COMMITTING = {
  reason: "CANCELLED",
  detail: "the transaction is being committed",
  participant: null,
} as const;

export interface RunnerOptions {
  readonly node: NodeId;
  readonly times: { readonly voteMs: number };
  readonly clock: Clock;
  readonly engine: Pick<Engine, "queuedCount" | "services" | "start"> & ConvoysOptions["engine"];
  readonly openTransactions: Pick<OpenTransactions, "end" | "get" | "isBusy" | "plans" | "size">;
  readonly groups: Pick<Groups, "all">;
  readonly ids: Pick<Ids, "next">;
  readonly protocolSelector: Pick<ProtocolSelector, "forLookup" | "groupFor" | "groupNameFor">;
  readonly recent: Pick<RecentTransactions, "begun">;
  readonly checks: Pick<RequestChecks, "confirmed" | "retry">;
  readonly admission: Pick<Admission, "begin" | "callerOf" | "end" | "underway">;
  readonly downNodes: Pick<DownNodes, "areAnyAbsent" | "causeOf" | "isDown">;
  readonly disks: Pick<FullDisks, "check">;
  readonly applied: Pick<AppliedAnswers, "pass" | "passAgain">;
  readonly convoys: Pick<ConvoysOptions, "after" | "resources" | "scheduler" | "notices">;
  /** null: they cost nothing. */
  readonly spans: Pick<TransactionSpans, "decided"> | null;
}

/** When a transaction may be tried again that had too few acceptors, in milliseconds. */
const RETRY_MS = 1_000;

export class TransactionRunner {
  readonly convoys: Convoys;
  private readonly options: RunnerOptions;
  private readonly engine: RunnerOptions["engine"];
  private readonly openTransactions: RunnerOptions["openTransactions"];
  private readonly ids: RunnerOptions["ids"];
  private readonly protocolSelector: RunnerOptions["protocolSelector"];
  private readonly checks: RunnerOptions["checks"];
  private readonly admission: RunnerOptions["admission"];
  readonly counts = new DecisionCounts();
  readonly streaks: AbortStreaks;
  /** Submits whose work runs before their commit; each is an open transaction too. */
  readonly enlistments = new Map<TransactionId, WorkFirstSubmit>();
  private readonly retries = new WaitingRetries();
  private isStopping = false;

  constructor(options: RunnerOptions) {
    this.options = options;
    this.engine = options.engine;
    this.openTransactions = options.openTransactions;
    this.ids = options.ids;
    this.protocolSelector = options.protocolSelector;
    this.checks = options.checks;
    this.admission = options.admission;
    const { engine, clock } = options;
    this.streaks = new AbortStreaks(clock);
    this.convoys = new Convoys({
      ...options.convoys,
      engine,
      clock,
      newId: (protocol) => this.ids.next(this.protocolSelector.groupNameFor(protocol)),
      start: (convoy) => this.startConvoy(convoy),
    });
  }

  /** Refuses new transactions from now on. */
  stop(): void {
    this.isStopping = true;
  }

  /** Who began a transaction that is under way; null: it is not known here. */
  callerOf(id: TransactionId): string | null {
    return this.admission.callerOf(id) ?? this.openTransactions.get(id)?.caller ?? null;
  }

  /** Handles a retry: it waits for the same outcome as the first request, or gets it at once. */
  answerRetry(
    id: TransactionId,
    asked: ProtocolName | "",
    timeoutMs: number,
    onOutcome: OnOutcome,
    when?: AnswerWhen,
  ): void {
    const enlistment = this.enlistments.get(id);
    if (enlistment !== undefined) {
      const waiting = this.retries.admit(id, onOutcome);
      if (waiting !== null) enlistment.join(waiting);
      return;
    }
    this.checks.confirmed(id);
    this.checks.retry(id);
    const protocol = this.protocolSelector.forLookup(id, asked);
    const request = { transaction: id, protocol, branches: [], timeoutMs: this.timeOf(timeoutMs) };
    const waiting = this.retries.admit(id, onOutcome);
    if (waiting === null) return;
    this.engine.start(this.descriptor(request), false, null, (answer) =>
      this.options.applied.passAgain(id, answer, when, request.timeoutMs, this.named(id, waiting)),
    );
  }

  /** Commits an open transaction whose work was done under tokens. */
  startOpen(open: OpenTransaction, timeoutMs: number, onOutcome: OnOutcome, answerWhen?: AnswerWhen): void {
    assert(!this.openTransactions.isBusy(open), "a commit includes all work that was sent");
    const branches = this.openTransactions.plans(open);
    this.openTransactions.end(open, COMMITTING);
    const { id: transaction, protocol, began } = open;
    this.start({ transaction, protocol, branches, timeoutMs, began, answerWhen }, onOutcome);
  }

  /** @param onDecided called at the decision, also where `onOutcome` waits for the participants */
  start(request: Started, onOutcome: OnOutcome, onDecided?: () => void): void {
    this.startInEngine(request, (answer) => {
      this.decided(request, answer, onOutcome, request.transaction);
      onDecided?.();
    });
  }

  /** @param knownAs the id under which the participants know the transaction */
  decided(request: Started, answer: Answer, onOutcome: OnOutcome, knownAs: TransactionId): void {
    const { transaction, protocol, answerWhen, timeoutMs } = request;
    // A decided transaction no longer counts as under way, even if a participant has not acknowledged it yet.
    const tookMs = this.admission.end(transaction);
    if (answer.outcome === "committed") {
      this.counts.committed(protocol, tookMs);
      this.streaks.committed(request.branches);
    } else if (answer.outcome === "aborted") this.countAbort(request, answer);
    this.options.spans?.decided(transaction, answer);
    this.options.applied.pass(knownAs, answer, answerWhen, timeoutMs - tookMs, this.named(transaction, onOutcome));
  }

  /** Starts the commit. If a participant is down, the transaction aborts at once and nobody is asked to vote. */
  startInEngine(request: Started, told: (answer: Answer) => void, hooks?: WriteHooks): void {
    const { branches } = request;
    assert(
      this.openTransactions.get(request.transaction) === undefined,
      "a transaction that commits takes no more work",
    );
    const isDown = ({ participant }: BranchPlan): boolean => this.options.downNodes.isDown(participant);
    const cause =
      this.options.downNodes.areAnyAbsent && branches.some(isDown)
        ? this.options.downNodes.causeOf(branches.filter(isDown).map(({ participant }) => participant))
        : null;
    // Only branches with a token have begun.
    const begun = cause === null ? branches : branches.filter(({ token }) => token !== null);
    this.engine.start(this.descriptor(request, begun), true, cause, told, request.began, hooks);
  }

  private descriptor(request: Started, branches = request.branches): Descriptor<ProtocolName> {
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

  abandon(open: OpenTransaction, cause: Cause, onOutcome: OnOutcome | null = null): void {
    const { id: transaction, protocol } = open;
    const branches = this.openTransactions.plans(open);
    this.openTransactions.end(open, cause);
    this.admission.end(transaction);
    if (cause !== READ) this.countAbort({ protocol, branches }, cause);
    this.options.spans?.decided(transaction, { outcome: "aborted", ...cause });
    const enlistment = this.enlistments.get(transaction);
    this.enlistments.delete(transaction);
    if (enlistment !== undefined && onOutcome !== null) enlistment.join(onOutcome);
    const told = enlistment === undefined ? onOutcome : enlistment.onOutcome;
    const request = { transaction, protocol, branches, timeoutMs: this.timeOf(0) };
    this.engine.start(this.descriptor(request), true, cause, told && this.named(transaction, told));
  }

  private countAbort({ protocol, branches }: Pick<Started, "protocol" | "branches">, cause: Cause): void {
    this.counts.aborted(protocol, cause.reason);
    this.streaks.aborted(branches, cause);
  }

  checkServing(): void {
    if (!this.isStopping) return;
    throw new NemconError("SHUTTING_DOWN", `${this.options.node} is stopping and takes no new transactions.`, {
      retryAfterMs: 1_000,
    });
  }

  /** Replaces node names in the answer by the participant names that clients use. */
  named(id: TransactionId, onOutcome: OnOutcome): (answer: Answer) => void {
    return (answer) => onOutcome(this.engine.services.named(answer), id);
  }

  /** How many transactions are not decided, with requests that wait for the engine's next turn. */
  get underway(): number {
    return this.admission.underway + this.engine.queuedCount + this.openTransactions.size - this.enlistments.size;
  }

  timeOf(timeoutMs: number): number {
    return timeoutMs === 0 ? this.options.times.voteMs : timeoutMs;
  }

  /** Whether all that it needs beside its participants is there. @throws NemconError DISK_FULL, ACCEPTOR_UNREACHABLE */
  checkNeeds(protocol: ProtocolName, participants: readonly NodeId[]): void {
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

  private startConvoy({ caller, cancelled, hooks, decided, ...request }: StartedConvoy): void {
    const { transaction, branches, timeoutMs } = request;
    this.options.recent.begun(transaction, caller, "");
    if (cancelled !== null) return this.engine.start(this.descriptor(request), true, cancelled, decided, 0, hooks);
    const participants = branches.map(({ participant }) => participant);
    this.admission.begin(transaction, participants, 0, timeoutMs, caller);
    const told = (answer: Answer): void => {
      this.admission.end(transaction);
      decided(answer);
    };
    this.startInEngine(request, told, hooks);
  }
}
