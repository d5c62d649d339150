/**
 * Closes ids whose transactions this coordinator's own journal may not know:
 *
 * - ids of its earlier incarnations, where acceptors decide: it writes no record before it sends a decision;
 * - ids of coordinators that it has replaced: it started from a copy of a journal, which lacks the last records.
 *
 * The participants know. Once every participant that this coordinator ever had reports no open branch of these ids,
 * none will be opened any more (participant/participant.ts), so each transaction has committed or never will. The
 * reported commits are stored here as outcomes, and all these ids are closed (protocols §E.2, protocols/spec/EarlierIds.tla).
 */

import {
  ownerOf,
  endOfIds,
  heuristicRow,
  type OutcomeRow,
  type NodeId,
  type TransactionId,
} from "../../protocols/index.ts";
import {
  IdRanges,
  lostWith,
  namesOf,
  rangeText,
  type BranchesReport,
  type BranchesRequest,
  type Engine,
  type IdRange,
  type Observer,
} from "../../runtime/engine/index.ts";
import { unknownAfter } from "./closed-ids-report.ts";
import { keepMemberOutcomes } from "../convoys/outcomes.ts";
import type { Groups } from "../cluster/groups.ts";

export interface EarlierIdsOptions {
  readonly node: NodeId;
  readonly incarnation: number;
  readonly firstIncarnation: number;
  readonly engine: Engine;
  readonly groups: Pick<Groups, "hasUnnamedFrom">;
  readonly observer: Pick<Observer, "alarm">;
  readonly ask: (participant: NodeId, request: BranchesRequest) => void;
}

const COMMITTED: Omit<OutcomeRow, "participants"> = {
  outcome: "committed",
  reason: null,
  detail: "",
  result: null,
  until: "retention",
};

/** A report does not say when a transaction ended. */
const UNKNOWN_END_MS = 0;

export class EarlierIds {
  private readonly options: EarlierIdsOptions;
  /** Ids of this coordinator's earlier incarnations that may be open. */
  private left: readonly IdRange[] = [];
  /** Participants without open branches of these ids, each with the other participants that it knows from them. */
  private readonly settled = new Map<NodeId, readonly NodeId[]>();

  constructor(options: EarlierIdsOptions) {
    this.options = options;
  }

  /** The journal is replayed. @param decidesAlone without acceptors, the journal tells which own ids are closed */
  begin(decidesAlone: boolean): void {
    const { node, incarnation, firstIncarnation, engine } = this.options;
    if (decidesAlone || incarnation === firstIncarnation) return;
    this.left = unknownAfter(node, incarnation, engine.outcomes.watermark(node));
    this.keepRecovered(() => true);
  }

  /** Own ids of earlier incarnations that may be open. */
  get ranges(): readonly IdRange[] {
    return this.left;
  }

  /** The coordinators that this one has replaced; empty once all their ids are closed. */
  get replaced(): readonly NodeId[] {
    return this.closedService === null ? this.options.engine.services.replacedBy(this.options.node) : [];
  }

  /** An id above all ids of the service's earlier coordinators, once these are closed; null: not yet, or none. */
  get closedService(): TransactionId | null {
    const { node, engine } = this.options;
    const service = engine.services.serviceOf(node);
    return service === node ? null : (engine.outcomes.watermark(service)?.below ?? null);
  }

  /** Participants whose report is missing. One that an operator replaced or retired is left out, since it never reports. */
  get waitingFor(): readonly NodeId[] {
    const { services } = this.options.engine;
    return this.silent().filter((participant) => !services.isRetired(participant));
  }

  /** Asks participants that have a link, and closes the ids once no report is missing. */
  tick(up: ReadonlySet<NodeId>): void {
    for (const participant of this.waitingFor) if (up.has(participant)) this.ask(participant, "");
    this.closeSettled();
  }

  reported(participant: NodeId, { isOpen, committed, isLast, participants }: BranchesReport): void {
    if (this.isOver || isOpen) return;
    const { engine } = this.options;
    const { outcomes } = engine;
    for (const { transaction, protocol, participants: members } of committed) {
      if (!outcomes.isForgotten(transaction) && !engine.isLive(transaction) && !outcomes.get(transaction))
        engine.keepOutcome(
          transaction,
          protocol,
          { ...COMMITTED, participants: members.length === 0 ? [participant] : members },
          UNKNOWN_END_MS,
        );
    }
    if (isLast) this.settled.set(participant, participants);
    else this.ask(participant, committed.at(-1)?.transaction ?? "");
  }

  private get isOver(): boolean {
    return this.left.length === 0 && this.replaced.length === 0;
  }

  private silent(): readonly NodeId[] {
    if (this.isOver) return [];
    const all = new Set([...namesOf(this.options.engine.cluster, "participant"), ...[...this.settled.values()].flat()]);
    return [...all].filter((participant) => !this.settled.has(participant));
  }

  private ask(participant: NodeId, after: TransactionId): void {
    this.options.ask(participant, { ranges: this.left.map(rangeText), after });
  }

  private closeSettled(): void {
    if (this.isOver || this.waitingFor.length > 0) return;
    const { replaced } = this;
    // The copy of the journal may be older than the first participant's link.
    if (replaced.length > 0 && this.settled.size === 0) return;
    const { node, engine, groups } = this.options;
    const ids = IdRanges.of(this.left);
    const isMeant = (id: TransactionId): boolean => ids.has(id) || replaced.includes(ownerOf(id));
    // Transactions that are being recovered here get an outcome of their own first.
    if (engine.openIds().some(isMeant)) return;
    this.keepRecovered(isMeant);
    this.listLostBranches(ids);
    keepMemberOutcomes(engine, isMeant);
    // If a participant was replaced or retired, outcomes that only it knew are lost.
    const last = ids.ranges.at(-1)?.last;
    if (last !== undefined && this.silent().length > 0)
      engine.forget({ through: last, byAcceptors: !ids.ranges.some(({ first }) => groups.hasUnnamedFrom(first)) });
    this.left = [];
    if (replaced.length === 0) return;
    const service = engine.services.serviceOf(node);
    engine.applyWatermark(service, endOfIds(service), [], true);
  }

  /**
   * A reported commit proves nothing about the branch of a participant that was retired before its own report. Like any
   * commit that a retired participant has not acknowledged, it becomes heuristic.
   */
  private listLostBranches(ids: IdRanges): void {
    const { engine, observer } = this.options;
    const { services, outcomes } = engine;
    const lost = this.silent().filter((node) => services.successorOf(node) === null);
    if (lost.length === 0) return;
    const reported = [...outcomes.entries()].filter(
      ([id, { closed, atMs }]) => ids.has(id) && closed.outcome === "committed" && atMs === UNKNOWN_END_MS,
    );
    for (const [id, { protocol, closed, atMs }] of reported) {
      const { participants } = closed;
      const reports = lost
        .filter((node) => participants.includes(node))
        .map((from) => ({ from, text: lostWith(from, services) }));
      if (reports.length > 0)
        engine.keepOutcome(id, protocol, heuristicRow({ ...closed, decision: "commit" }, participants, reports), atMs);
      for (const { from, text } of reports) observer.alarm(id, "heuristic", `${from} ${text}`, protocol);
    }
  }

  /**
   * Makes outcomes of recovered transactions available to clients for the usual time, once their ids are closed. Before
   * that they are kept so that no second recovery in this incarnation uses the same ballots again.
   */
  private keepRecovered(isOver: (id: TransactionId) => boolean): void {
    const { engine } = this.options;
    const recovered = [...engine.outcomes.entries()].filter(
      ([id, { closed }]) => closed.until === "closed" && isOver(id),
    );
    for (const [id, { protocol, closed, atMs }] of recovered)
      engine.keepOutcome(id, protocol, { ...closed, until: "retention" }, atMs);
  }
}
