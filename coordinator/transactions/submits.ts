/**
 * The way of a submit through the coordinator, in this order:
 *
 * 1. Key. A request with an idempotency key makes one attempt after the other (keyed.ts), and each takes the steps below.
 * 2. Retry. A used id gets the outcome of its transaction, also while new work is refused.
 * 3. Checks. What can't succeed is refused, or aborted if a participant is down, before it counts as load.
 * 4. Admission. Only an admitted request has its work packed, and uses its id.
 * 5. Convoy. Submits for the same database servers may share one transaction (../convoys/).
 * 6. Engine. The protocol runs (runner.ts).
 */

import {
  assert,
  protocols,
  unreachable,
  type BranchPlan,
  type NodeId,
  type ProtocolName,
  type TransactionId,
} from "../../protocols/index.ts";
import type { Engine } from "../../runtime/engine/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { NO_ORIGIN, originOf, withCaller } from "../../runtime/base/values/index.ts";
import { traceContextIn, type TraceContext } from "../../runtime/base/telemetry/trace-context/index.ts";
import type { Admission } from "../admission/admission.ts";
import type { DownNodes } from "../cluster/down-nodes.ts";
import type { Ids } from "../ids/ids.ts";
import type { SubmitCall } from "./calls.ts";
import type { RequestChecks } from "./checks.ts";
import { WorkFirstSubmit, type OnOutcome } from "./enlistment.ts";
import { KeyedSubmits, type KeyedCall, type KeyedOptions, type KeyedSubmission } from "./keys/keyed.ts";
import type { ProtocolSelector } from "./protocol-selector.ts";
import type { Queries } from "./queries.ts";
import type { RecentTransactions } from "./recent.ts";
import type { Started, TransactionRunner, TransactionSpans } from "./runner.ts";
import type { OpenTransactions } from "./open-transactions.ts";

interface WholeSubmit extends Started {
  readonly branches: readonly (BranchPlan & { readonly work: Uint8Array })[];
  readonly began: number;
}

export interface SubmitsOptions {
  readonly times: { readonly voteMs: number };
  readonly clock: KeyedOptions["clock"];
  readonly convoys: Pick<KeyedOptions, "scheduler">;
  readonly engine: Pick<Engine, "services" | "startClock">;
  readonly openTransactions: Pick<OpenTransactions, "begin" | "work">;
  readonly ids: Pick<Ids, "holderOf" | "next" | "use">;
  readonly protocolSelector: Pick<ProtocolSelector, "checkId" | "groupNameFor" | "named">;
  readonly queries: Pick<Queries, "changed">;
  readonly recent: Pick<RecentTransactions, "begun">;
  readonly checks: Pick<RequestChecks, "branches" | "here" | "notRetired">;
  readonly admission: Pick<Admission, "answered" | "begin" | "check" | "checkRate" | "checkSize">;
  readonly downNodes: Pick<DownNodes, "areAnyAbsent" | "isDown">;
  readonly spans: Pick<TransactionSpans, "begun"> | null;
}

export class Submits {
  readonly keyed: KeyedSubmits;
  private readonly options: SubmitsOptions;
  private readonly runner: TransactionRunner;

  constructor(options: SubmitsOptions, runner: TransactionRunner, interactive: Pick<KeyedOptions["runner"], "read">) {
    this.options = options;
    this.runner = runner;
    const { clock, convoys, times } = options;
    const attempts = {
      submit: (call: SubmitCall, onOutcome: OnOutcome) => this.submit(call, onOutcome),
      read: (...call: Parameters<typeof interactive.read>) => interactive.read(...call),
    };
    this.keyed = new KeyedSubmits({ runner: attempts, clock, scheduler: convoys.scheduler, voteMs: times.voteMs });
  }

  /** @returns the request: it may be tried as one transaction after the other @throws NemconError if it is refused */
  submitWithKey(request: KeyedCall, onOutcome: OnOutcome): KeyedSubmission {
    return this.keyed.submit(request, onOutcome);
  }

  /** `onOutcome` is called once. @throws NemconError if the transaction is refused */
  submit(request: SubmitCall, onOutcome: OnOutcome): TransactionId {
    const protocol = this.options.protocolSelector.named(request.protocol);
    const { services } = this.options.engine;
    const participants = request.branches.map(({ participant }) => services.nodeOf(participant));
    const { id, caller = "", ageMs = 0, answerWhen } = request;
    this.options.checks.branches(participants);
    if (id !== null && this.isRetry(id, caller)) {
      // Even if its work differs: votes are never collected twice.
      this.options.checks.here(id);
      this.runner.answerRetry(id, protocol, request.timeoutMs, onOutcome, answerWhen);
      return id;
    }

    if (id !== null) this.options.protocolSelector.checkId(protocol, id);
    this.options.checks.notRetired(participants);
    this.runner.checkServing();
    this.runner.checkNeeds(protocol, participants);
    const timeoutMs = this.runner.timeOf(request.timeoutMs);
    if (this.areDown(participants)) {
      const transaction = this.idFor(request, protocol);
      this.options.spans?.begun(transaction, protocol, traceContextOf(request));
      const branches = participants.map((participant) => ({ participant, token: null, workCount: 0, work: null }));
      this.runner.start({ transaction, protocol, branches, timeoutMs }, onOutcome);
      return transaction;
    }

    this.options.admission.check(this.runner.underway, participants, Math.min(request.patienceMs, timeoutMs), caller);
    this.options.admission.checkRate(caller);
    const branches = request.branches.map(({ participant, work }) => ({
      participant: services.nodeOf(participant),
      token: null,
      workCount: 0,
      work: withCaller(caller, work()),
    }));
    const sizeBytes = sizeOf(branches);
    this.options.admission.checkSize(sizeBytes, caller);
    const transaction = this.idFor(request, protocol);
    const isTraced = this.options.spans?.begun(transaction, protocol, traceContextOf(request)) === true;
    this.options.admission.begin(transaction, participants, sizeBytes, timeoutMs, caller);

    const began = this.options.engine.startClock.next() - ageMs * 1_000;
    const started = { transaction, protocol, branches, timeoutMs, began, answerWhen };
    if (!protocols[protocol].oneShot) this.enlist(started, onOutcome);
    // Traced submits run alone: convoys have no per-member spans. A submit that has had a conflict needs its own age.
    else if (!isTraced && ageMs === 0 && this.runner.convoys.serves(participants))
      this.offerToConvoy(started, request, onOutcome);
    else this.runner.start(started, onOutcome);
    return transaction;
  }

  /** @throws NemconError CALLER_REFUSED: the id's owner would take the outcome for that of its own work */
  private isRetry(id: TransactionId, caller: string): boolean {
    const holder = this.options.ids.holderOf(id);
    const owner = holder ?? this.runner.callerOf(id);
    if (owner !== null && owner !== caller)
      throw new NemconError("CALLER_REFUSED", `${id} was given to another caller: only that caller can use it.`);
    return holder === null;
  }

  private offerToConvoy(
    request: Started,
    { caller = "", key }: SubmitCall & Partial<KeyedCall>,
    onOutcome: OnOutcome,
  ): void {
    const { transaction, protocol, branches, timeoutMs } = request;
    this.runner.convoys.submit({
      transaction,
      protocol,
      caller,
      branches,
      hasKey: key !== undefined,
      timeoutMs,
      // It begins now: only a younger transaction may wait for the rows of its convoy, which is being rolled back.
      runAlone: (leftMs, decided) =>
        this.runner.start(
          { ...request, timeoutMs: leftMs, began: this.options.engine.startClock.next() },
          onOutcome,
          decided,
        ),
      ended: (answer, convoy) => {
        const nowMs = this.options.clock.nowMs();
        for (const { participant } of branches) this.options.admission.answered(transaction, participant, nowMs);
        this.runner.decided(request, answer, onOutcome, convoy);
      },
    });
  }

  /** Runs a submit under a protocol without one-shot mode: first its work, under branch tokens, then the commit. */
  private enlist(request: WholeSubmit, onOutcome: OnOutcome): void {
    const { transaction: id, protocol, branches, timeoutMs: timeMs, began, answerWhen } = request;
    const open = this.options.openTransactions.begin(id, protocol, { timeoutMs: timeMs, began });
    const { clock } = this.options;
    const enlistment = new WorkFirstSubmit(open, branches.length, clock.nowMs() + timeMs, onOutcome);
    this.runner.enlistments.set(id, enlistment);
    this.options.queries.changed([id]);
    for (const { participant, work } of branches) {
      this.options.openTransactions.work(open, participant, work, timeMs, (worked) => {
        switch (worked.kind) {
          case "done": {
            if (!enlistment.worked(this.options.engine.services.serviceOf(participant), worked.result)) return;
            const leftMs = Math.max(1, Math.round(enlistment.deadlineMs - clock.nowMs()));
            this.runner.enlistments.delete(id);
            this.runner.startOpen(open, leftMs, enlistment.committed, answerWhen);
            return;
          }
          case "failed": {
            const { reason, detail } = worked;
            this.runner.abandon(open, { reason, detail, participant });
            return;
          }
          // The transaction was ended elsewhere, and its callers are told there.
          case "aborted":
            return;
          default:
            unreachable(worked);
        }
      });
    }
  }

  /** The id of a new transaction: the one that its client chose, or a new one. */
  private idFor(
    { id: chosen, caller = "", key, traceparent }: SubmitCall & Partial<KeyedCall>,
    protocol: ProtocolName,
  ): TransactionId {
    if (chosen !== null) assert(this.options.ids.use(chosen), "an id begins one transaction");
    const id = chosen ?? this.options.ids.next(this.options.protocolSelector.groupNameFor(protocol));
    this.options.recent.begun(id, caller, key?.key ?? "", traceparent ? originOf("", "", traceparent) : NO_ORIGIN);
    return id;
  }

  private areDown(participants: readonly NodeId[]): boolean {
    const { downNodes } = this.options;
    return downNodes.areAnyAbsent && participants.some((each) => downNodes.isDown(each));
  }
}

function sizeOf(branches: readonly { readonly work: Uint8Array | null }[]): number {
  return branches.reduce((sum, { work }) => sum + (work?.length ?? 0), 0);
}

function traceContextOf(request: Pick<SubmitCall, keyof TraceContext>): TraceContext | undefined {
  return traceContextIn((name) => request[name]);
}
