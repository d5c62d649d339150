/** The core of a participant: connects the state machines, the engine and a resource, without gRPC and SQLite. */

import {
  protocols,
  transactionId,
  type MessageKind,
  type NodeId,
  type ProtocolName,
  type PublicState,
  type TransactionId,
} from "../protocols/index.ts";
import {
  Drain,
  EngineHost,
  followRetirement,
  reportBranches,
  type BranchesReport,
  type BranchesRequest,
  type Envelope,
  type EngineHostOptions,
  type Resource,
  type Retirement,
  type Scheduler,
} from "../runtime/engine/index.ts";
import { UnsentRefusals } from "./unsent-refusals.ts";

export interface ParticipantOptions extends EngineHostOptions {
  readonly lockWaitMs: number;
  readonly resource: Resource;
}

/** A branch that is open here. */
export interface BranchStatus {
  readonly transaction: TransactionId;
  readonly protocol: ProtocolName;
  readonly state: PublicState;
  readonly coordinator: NodeId;
  readonly participants: readonly NodeId[];
  /** When the branch began, or the last restart if it was prepared before that; in milliseconds since 1970. */
  readonly sinceMs: number;
  /** The transactions whose locks it waits for. */
  readonly waitsFor: readonly TransactionId[];
}

/** Kinds of messages that can begin a branch. */
const opening: ReadonlySet<MessageKind> = new Set([
  "work",
  "prepare",
  "last-work",
  "commit-one-phase",
  "paxos-prepare",
  "paxos-last-work",
]);

/** How long branches that are not prepared are kept without a link to their coordinator. Its restart takes less. */
export const UNLINKED_MS = 3_000;

export class Participant extends EngineHost {
  private readonly scheduler: Scheduler;
  private readonly refusals: UnsentRefusals;
  /** While draining, new branches are dropped. Messages that arrived earlier may still prepare one. */
  private readonly draining: Drain;
  /** For each coordinator without a link, the timer that aborts its unprepared branches. */
  private readonly unlinked = new Map<NodeId, { cancel(): void }>();

  constructor(options: ParticipantOptions) {
    const { lockWaitMs, resource, scheduler } = options;
    const refusals: UnsentRefusals = new UnsentRefusals(options.network, (node) => this.up.has(node));
    super(
      { ...options, network: refusals },
      {
        machines: (protocol) => protocols[protocol].participant,
        resource,
        lockWaitMs,
      },
    );
    this.refusals = refusals;
    this.scheduler = scheduler;
    this.draining = new Drain(scheduler, () => this.prepared > 0 || this.engine.queuedCount > 0);
  }

  /**
   * Aborts a coordinator's unprepared branches unless its link is soon back: it would not ask for their votes any more,
   * and other transactions need their locks.
   */
  override onDown(node: NodeId): void {
    super.onDown(node);
    this.unlinked.get(node)?.cancel();
    if (this.engine.cluster.peer(node)?.role !== "coordinator") return;
    const end = () => this.engine.abortUnpreparedBefore(node, Number.POSITIVE_INFINITY, opening);
    this.unlinked.set(node, this.scheduler.after(UNLINKED_MS, end));
  }

  /**
   * Begins no more branches: requests for them are dropped, as they would be after the stop. Resolves when every prepared
   * branch knows its decision.
   */
  drain(): Promise<void> {
    return this.draining.begin();
  }

  /** The number of prepared branches, which wait for their decision. */
  get prepared(): number {
    let count = 0;
    for (const id of this.engine.liveIds()) {
      const state = this.engine.live(id)?.view.state;
      // An embedded resource has applied a commit by the end of the turn that learned of it.
      if (state === "in-doubt" || (state === "committing" && !this.engine.env.sharesLog)) count += 1;
    }
    return count;
  }

  override close(): void {
    this.draining.close();
    for (const end of this.unlinked.values()) end.cancel();
    super.close();
  }

  override onUp(node: NodeId): void {
    this.unlinked.get(node)?.cancel();
    this.unlinked.delete(node);
    const peer = this.engine.cluster.peer(node);
    if (peer?.role === "coordinator") this.engine.abortUnpreparedBefore(node, peer.incarnation, opening);
    super.onUp(node);
    this.refusals.onUp(node);
  }

  /**
   * Drops requests for work from an earlier incarnation of the coordinator. Nobody waits for the answers, and the
   * current incarnation may have been told that no branch of that time is open here. While the server stops, requests
   * that would begin a branch are dropped, too.
   */
  override onEnvelopes(from: NodeId, envelopes: readonly Envelope[]): void {
    const first = transactionId(from, this.engine.cluster.peer(from)?.incarnation ?? 0, 0);
    const isLate = ({ transaction, body }: Envelope): boolean =>
      opening.has(body.kind) &&
      ((transaction < first && transaction.startsWith(`${from}.`)) ||
        (this.draining.hasBegun && !this.engine.isLive(transaction)));
    const timely = envelopes.some(isLate) ? envelopes.filter((each) => !isLate(each)) : envelopes;
    super.onEnvelopes(from, timely);
  }

  /**
   * Reports the branches that a coordinator's earlier incarnations left here, and those of coordinators that it has
   * replaced.
   */
  onBranchesRequest(from: NodeId, request: BranchesRequest): BranchesReport {
    return reportBranches(this.engine, from, request);
  }

  /** A coordinator reports that an operator retired another participant. @returns the nodes that never come back */
  onRetirement(from: NodeId, retirement: Retirement): readonly NodeId[] {
    if (this.engine.cluster.peer(from)?.role !== "coordinator") return [];
    return followRetirement(this.engine, retirement) ? retirement.retired : [];
  }

  branches(): BranchStatus[] {
    const found: BranchStatus[] = [];
    for (const transaction of this.engine.liveIds()) {
      const live = this.engine.live(transaction);
      if (live === undefined) continue;
      const { protocol, view, sinceMs } = live;
      found.push({
        transaction,
        protocol,
        state: view.state,
        coordinator: view.coordinator ?? "",
        participants: view.participants,
        sinceMs,
        waitsFor: this.engine.waitsFor(transaction),
      });
    }
    return found;
  }
}
