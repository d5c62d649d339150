/**
 * Finds deadlocks of services' work, from the waits that participants report (protocols §A.22). In every cycle of waits
 * some transaction blocks an older one. Only such a transaction is aborted, and only if its own waits may lead back to it.
 * Reports are not durable: after a lost one, the participant's times.lockWaitMs ends the deadlock.
 */

import {
  parseTransactionId,
  type Cause,
  type ConflictMessage,
  type LockReport,
  type NodeId,
  type TransactionId,
} from "../../protocols/index.ts";
import type { OpenTransaction, OpenTransactions } from "./open-transactions.ts";

export interface DeadlocksOptions {
  readonly node: NodeId;
  readonly openTransactions: Pick<OpenTransactions, "get">;
  readonly nowMs: () => number;
  /** The participants that have sent a report. SQLite and applications never do, and there only work can wait. */
  readonly reporters: Set<NodeId>;
  readonly abandon: (open: OpenTransaction, cause: Cause) => void;
}

interface KeptReport extends LockReport {
  readonly from: NodeId;
  readonly atMs: number;
}

/** Participants repeat their reports with each look, so an older one no longer holds. In milliseconds. */
const FRESH_MS = 500;
/** Work that has had no answer for so long may be waiting for a lock. */
const UNANSWERED_MS = 100;

export class Deadlocks {
  private readonly options: DeadlocksOptions;
  private readonly reports = new WeakMap<OpenTransaction, Map<NodeId, KeptReport>>();
  private readonly unansweredSinceMs = new WeakMap<object, number>();

  constructor(options: DeadlocksOptions) {
    this.options = options;
  }

  /** Once the commit has begun the transaction is not open, and only the votes count. */
  take(from: NodeId, id: TransactionId, message: ConflictMessage): void {
    const { openTransactions, nowMs, abandon } = this.options;
    const open = openTransactions.get(id);
    if (open?.branches.has(from) !== true) return;
    if (message.kind === "conflict")
      return abandon(open, { reason: "CONFLICT", detail: message.detail, participant: from });
    this.options.reporters.add(from);
    const all = this.reports.get(open) ?? new Map<NodeId, KeptReport>();
    this.reports.set(open, all.set(from, { ...message, from, atMs: nowMs() }));
    // A cycle that this report has closed runs through its transaction.
    for (const each of new Set([open, ...this.awaitedBy(open)])) this.abortIfInCycle(each);
  }

  mayBeInCycle(open: OpenTransaction): boolean {
    const awaited = this.awaitedBy(open);
    return awaited.has(open) || [open, ...awaited].some((each) => this.waitsOutOfSight(each));
  }

  private abortIfInCycle(open: OpenTransaction): void {
    const blocking = this.reportsOf(open).find(({ blocks }) => blocks !== null);
    if (blocking === undefined || !this.mayBeInCycle(open)) return;
    const detail = `The transaction ${blocking.blocks}, which began earlier, needed what this one had locked, and the two may have been in a deadlock. Try again.`;
    this.options.abandon(open, { reason: "CONFLICT", detail, participant: blocking.from });
  }

  private reportsOf(open: OpenTransaction): KeptReport[] {
    const nowMs = this.options.nowMs();
    return [...(this.reports.get(open)?.values() ?? [])].filter(({ atMs }) => nowMs - atMs < FRESH_MS);
  }

  /** The open transactions for which it waits, directly or through others. */
  private awaitedBy(open: OpenTransaction): Set<OpenTransaction> {
    const holdersOf = (waiter: OpenTransaction): OpenTransaction[] =>
      this.reportsOf(waiter).flatMap(({ waitsFor }) =>
        waitsFor.flatMap((id) => this.options.openTransactions.get(id) ?? []),
      );
    const awaited = new Set(holdersOf(open));
    for (const each of awaited) for (const holder of holdersOf(each)) awaited.add(holder);
    return awaited;
  }

  /** Whether it may wait for a transaction whose own waits this coordinator does not hear of. */
  private waitsOutOfSight(open: OpenTransaction): boolean {
    const { node, reporters } = this.options;
    const isForeign = (id: TransactionId): boolean => parseTransactionId(id)?.coordinator !== node;
    if (this.reportsOf(open).some(({ waitsFor, waitsForSubmit }) => waitsForSubmit || waitsFor.some(isForeign)))
      return true;
    return open.branches
      .entries()
      .some(([participant, { waiting }]) => !reporters.has(participant) && this.isUnanswered(waiting[0]));
  }

  private isUnanswered(work: object | undefined): boolean {
    if (work === undefined) return false;
    const nowMs = this.options.nowMs();
    const sinceMs = this.unansweredSinceMs.get(work) ?? nowMs;
    this.unansweredSinceMs.set(work, sinceMs);
    return nowMs - sinceMs >= UNANSWERED_MS;
  }
}
