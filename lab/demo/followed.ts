/** One transaction of the page of `nemcon dev`, as its servers tell of it: by their traces, and by their lists of branches. */

import type { ProtocolName } from "../../protocols/index.ts";
import type { BranchView } from "../../runtime/api/http/index.ts";
import type { TraceEvent } from "../../protocols/trace/index.ts";

export interface Decided {
  /** Who told it first. */
  readonly by: string;
  readonly decision: string;
  /** Whether the transaction's coordinator had been killed before. */
  readonly isAfterKill: boolean;
}

/** What is known of a transaction. */
export interface Course {
  readonly protocol: ProtocolName;
  readonly coordinator: string;
  readonly branches: readonly BranchView[];
  /** null: no server has told a decision. */
  readonly decided: Decided | null;
}

/** Servers ask for a decision for as long as it is missing. Of so many events the first and the last half are kept. */
const MOST_EVENTS = 4_000;

export function isOpen({ state }: BranchView): boolean {
  return state === "working" || state === "prepared";
}

export class Followed implements Course {
  readonly protocol: ProtocolName;
  readonly transaction: string;
  readonly coordinator: string;
  readonly beganMs = Date.now();
  readonly events: TraceEvent[] = [];
  /** How many events there were, with those that are not kept. */
  seen = 0;
  decided: Decided | null = null;
  /** When its last branch ended; null: one is open. */
  endedMs: number | null = null;
  private readonly byParticipant: Map<string, BranchView>;
  private wasKilled = false;

  /** @param locks what each participant has locked when the commit begins */
  constructor(
    protocol: ProtocolName,
    transaction: string,
    coordinator: string,
    locks: ReadonlyMap<string, readonly string[]>,
  ) {
    this.protocol = protocol;
    this.transaction = transaction;
    this.coordinator = coordinator;
    this.byParticipant = new Map(
      Array.from(locks, ([participant, held]) => [
        participant,
        { participant, state: "working", isManual: false, locks: held },
      ]),
    );
  }

  get branches(): BranchView[] {
    return Array.from(this.byParticipant.values(), (branch) => (isOpen(branch) ? branch : { ...branch, locks: [] }));
  }

  /** Whether nothing more is to come. After an operator has ended a branch, the decision still is. */
  get isOver(): boolean {
    return this.endedMs !== null && (this.decided !== null || !this.branches.some(({ isManual }) => isManual));
  }

  /** Takes an event of this transaction, or the start or the crash of a server. */
  take(event: TraceEvent): void {
    const { node, atMs } = event;
    this.seen += 1;
    if (this.events.push(event) > MOST_EVENTS) this.events.splice(MOST_EVENTS / 2, 1);
    const branch = this.byParticipant.get(node);
    if (event.kind === "start" || event.kind === "crash") {
      this.wasKilled ||= node === this.coordinator;
      // Only a vote makes work outlive its process.
      if (branch?.state === "working") this.change(branch, { state: "lost" }, atMs);
    } else if (event.kind === "send") {
      const { kind, decision } = event.message;
      if (kind === "decision" && typeof decision === "string" && branch?.isManual !== true)
        this.decided ??= { by: node, decision, isAfterKill: this.wasKilled };
    } else if (event.kind === "step" && branch !== undefined) {
      const has = (...kinds: readonly string[]): boolean => event.records.some(({ kind }) => kinds.includes(kind));
      const isManual = branch.isManual || has("heuristic");
      // The end of the branch is recorded later where this participant has to tell others of the decision.
      if (event.resource.includes("commit")) this.change(branch, { state: "committed", isManual }, atMs);
      else if (event.resource.includes("abort")) this.change(branch, { state: "aborted", isManual }, atMs);
      else if (has("prepare", "paxos-prepare")) this.change(branch, { state: "prepared" }, atMs);
    }
  }

  /**
   * Notes that a participant does not list the branch. If its trace has no end either, the branch went with a process: a
   * vote is traced before it is durable.
   */
  takeAbsence(participant: string): void {
    const branch = this.byParticipant.get(participant);
    if (branch !== undefined && isOpen(branch)) this.change(branch, { state: "lost" }, Date.now());
  }

  private change(branch: BranchView, change: Partial<BranchView>, atMs: number): void {
    this.byParticipant.set(branch.participant, { ...branch, ...change });
    this.endedMs = this.byParticipant.values().some(isOpen) ? null : (this.endedMs ?? atMs);
  }
}
