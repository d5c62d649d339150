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
import type { Session, Sessions } from "./sessions.ts";

export interface DeadlocksOptions {
  readonly node: NodeId;
  readonly sessions: Pick<Sessions, "get">;
  readonly nowMs: () => number;
  /** The participants that have sent a report. SQLite and applications never do, and there only work can wait. */
  readonly reporters: Set<NodeId>;
  readonly abandon: (session: Session, cause: Cause) => void;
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
  private readonly reports = new WeakMap<Session, Map<NodeId, KeptReport>>();
  private readonly unansweredSinceMs = new WeakMap<object, number>();

  constructor(options: DeadlocksOptions) {
    this.options = options;
  }

  /** Once the commit has begun there is no session, and only the votes count. */
  take(from: NodeId, id: TransactionId, message: ConflictMessage): void {
    const { sessions, nowMs, abandon } = this.options;
    const session = sessions.get(id);
    if (session?.branches.has(from) !== true) return;
    if (message.kind === "conflict")
      return abandon(session, { reason: "CONFLICT", detail: message.detail, participant: from });
    this.options.reporters.add(from);
    const all = this.reports.get(session) ?? new Map<NodeId, KeptReport>();
    this.reports.set(session, all.set(from, { ...message, from, atMs: nowMs() }));
    // A cycle that this report has closed runs through its transaction.
    for (const each of new Set([session, ...this.awaitedBy(session)])) this.abortIfInCycle(each);
  }

  mayBeInCycle(session: Session): boolean {
    const awaited = this.awaitedBy(session);
    return awaited.has(session) || [session, ...awaited].some((each) => this.waitsOutOfSight(each));
  }

  private abortIfInCycle(session: Session): void {
    const blocking = this.reportsOf(session).find(({ blocks }) => blocks !== null);
    if (blocking === undefined || !this.mayBeInCycle(session)) return;
    const detail = `The transaction ${blocking.blocks}, which began earlier, needed what this one had locked, and the two may have been in a deadlock. Try again.`;
    this.options.abandon(session, { reason: "CONFLICT", detail, participant: blocking.from });
  }

  private reportsOf(session: Session): KeptReport[] {
    const nowMs = this.options.nowMs();
    return [...(this.reports.get(session)?.values() ?? [])].filter(({ atMs }) => nowMs - atMs < FRESH_MS);
  }

  /** The open transactions for which it waits, directly or through others. */
  private awaitedBy(session: Session): Set<Session> {
    const holdersOf = (waiter: Session): Session[] =>
      this.reportsOf(waiter).flatMap(({ waitsFor }) => waitsFor.flatMap((id) => this.options.sessions.get(id) ?? []));
    const awaited = new Set(holdersOf(session));
    for (const each of awaited) for (const holder of holdersOf(each)) awaited.add(holder);
    return awaited;
  }

  /** Whether it may wait for a transaction whose own waits this coordinator does not hear of. */
  private waitsOutOfSight(session: Session): boolean {
    const { node, reporters } = this.options;
    const isForeign = (id: TransactionId): boolean => parseTransactionId(id)?.coordinator !== node;
    if (this.reportsOf(session).some(({ waitsFor, waitsForSubmit }) => waitsForSubmit || waitsFor.some(isForeign)))
      return true;
    return session.branches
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
