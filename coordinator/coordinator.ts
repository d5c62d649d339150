/** The coordinator as a library, without gRPC and SQLite: it joins machines, engine, ids and open transactions over ports. */

import {
  protocols,
  unlinked,
  type AbortReason,
  type AcceptorGroup,
  type MessageKind,
  type NodeId,
  type ProtocolName,
  type Times,
  type TransactionId,
} from "../protocols/index.ts";
import {
  Drain,
  Engine,
  admitNode,
  namesOf,
  retireService,
  type AnyMachine,
  type BranchesReport,
  type Clock,
  type Entry,
  type Envelope,
  type GroupEntry,
  type Journal,
  type IncarnationStart,
  type Observer,
  type Random,
  type RetentionTimes,
  type Admittance,
  type NodeHello,
  type Scheduler,
  type Shortage,
} from "../runtime/engine/index.ts";
import { NemconError } from "../runtime/base/errors/index.ts";
import type { Metric } from "../runtime/base/telemetry/metrics/index.ts";
import { DownNodes, DOWN_AFTER_MS, RETURN_MS } from "./cluster/down-nodes.ts";
import { Admission, type Refusals } from "./admission/admission.ts";
import { AppliedAnswers } from "./transactions/applied-answers.ts";
import { ResourceKinds } from "./cluster/resource-kinds.ts";
import { RequestChecks } from "./transactions/checks.ts";
import { ProtocolSelector } from "./transactions/protocol-selector.ts";
import { FullDisks } from "./admission/full-disks.ts";
import { Groups, type AcceptorAddress } from "./cluster/groups.ts";
import { coordinatorIdKnowledge } from "./ids/identity.ts";
import { Ids, type Block } from "./ids/ids.ts";
import { keptGroups, type KeptGroup } from "./cluster/kept-groups.ts";
import { withLostResults } from "./transactions/lost-results.ts";
import { Queries } from "./transactions/queries.ts";
import { RecentTransactions } from "./transactions/recent.ts";
import { ClientPresence } from "./transactions/client-presence.ts";
import { InteractiveTransactions } from "./transactions/interactive.ts";
import { Deadlocks } from "./transactions/deadlocks.ts";
import { InteractiveCalls } from "./transactions/interactive-calls.ts";
import { Submits } from "./transactions/submits.ts";
import type { KeyedSubmits } from "./transactions/keys/keyed.ts";
import { TransactionRunner, type TransactionSpans } from "./transactions/runner.ts";
import { OpenTransactions } from "./transactions/open-transactions.ts";
import { ConvoyNotices } from "./convoys/notices.ts";
import { ConvoyPromises } from "./convoys/promises.ts";
import { firstSequenceOf } from "./ids/check.ts";
import { ClosedIds } from "./ids/closed-ids.ts";
import type { EarlierIds } from "./ids/earlier-ids.ts";
import { durableNetwork, type CoordinatorNetwork } from "./network.ts";

/** The lab explores these together with the machines. */
export { coordinatorIdKnowledge, Ids };

export interface CoordinatorOptions {
  readonly node: NodeId;
  readonly incarnation: number;
  /** The incarnation with which the journal has begun. Default: 1. */
  readonly firstIncarnation?: number;
  /** Those of its journal. Without them its ids begin at 1, and have no check. */
  readonly starts?: readonly IncarnationStart[];
  readonly times: Times;
  readonly defaultProtocol: ProtocolName;
  /** Whether protocols may run that can break atomicity. */
  readonly allowUnsafe: boolean;
  readonly retention: RetentionTimes;
  readonly limits: { readonly queue: number; readonly participants: number; readonly peers: number };
  /** How many transactions a caller may begin in a second; null: as many as can be answered. Default: null for all. */
  readonly rateOf?: (caller: string) => number | null;
  /** How many transactions over the same SQL servers are under way before later ones form a convoy. Default 0: never. */
  readonly convoyAfter?: number;
  /** Of how many finished transactions it remembers start, caller, key and votes. Default 0: of no transaction at all. */
  readonly recent?: number;
  /** Whether a participant of this name has its journal in the coordinators' store. Default: none has. */
  readonly isInStore?: (participant: string) => boolean;
  /** The acceptors of new transactions; empty: none. */
  readonly acceptors: readonly AcceptorAddress[];
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly journal: Journal;
  readonly network: CoordinatorNetwork;
  readonly observer: Pick<Observer, "alarm" | "ignored" | "stepped">;
  /** Default: none. */
  readonly spans?: TransactionSpans | null;
}

const RESEND_WORK_MS = 500;
/** Reasons for a no after the branch has waited for another transaction, perhaps one whose coordinator is down. */
const afterWaiting: ReadonlySet<AbortReason> = new Set<AbortReason>(["KEY_IN_PROGRESS", "CONFLICT"]);

const ownMessages = new Set<MessageKind>([
  "worked",
  "work-failed",
  "applied",
  "convoy-noted",
  "convoy-promise",
  "conflict",
  "lock-report",
]);

export class Coordinator {
  readonly engine: Engine;
  readonly openTransactions: OpenTransactions;
  readonly deadlocks: Deadlocks;
  readonly groups: Groups;
  readonly protocolSelector: ProtocolSelector;
  readonly queries: Queries;
  readonly recent: RecentTransactions;
  readonly checks: RequestChecks;
  private readonly admission: Admission;
  readonly downNodes: DownNodes;
  private readonly disks: FullDisks;
  readonly ids: Ids;
  private readonly closed: ClosedIds;
  private readonly options: CoordinatorOptions;
  private readonly network: CoordinatorNetwork;
  private readonly up = new Set<NodeId>();
  readonly resources = new ResourceKinds();
  readonly applied: AppliedAnswers;
  readonly notices: ConvoyNotices;
  readonly promises: ConvoyPromises;
  readonly runner: TransactionRunner;
  readonly submits: Submits;
  readonly interactive: InteractiveTransactions;
  readonly interactiveCalls: InteractiveCalls;
  readonly keyed: KeyedSubmits;
  readonly clients: ClientPresence;
  private readonly draining: Drain;

  constructor(options: CoordinatorOptions) {
    const { node, incarnation, times, clock, scheduler, random, journal, retention, observer } = options;
    this.options = options;
    const { starts = [], firstIncarnation = 1 } = options;
    const start = starts.at(-1);
    this.ids = new Ids(node, incarnation, start === undefined ? 1 : firstSequenceOf(start));
    const isUp = (peer: NodeId): boolean => options.network.isUp(peer);
    const { limits, rateOf } = options;
    this.admission = new Admission({ nowMs: () => clock.nowMs(), limit: limits.queue, ...(rateOf && { rateOf }) });
    this.downNodes = new DownNodes(scheduler, (node) => this.lost(node, () => !this.up.has(node)));
    this.engine = new Engine({
      env: {
        self: node,
        incarnation,
        times,
        coordinators: () => namesOf(this.engine.cluster, "coordinator"),
        group: (id) => this.groupOf(id),
        isLinked: isUp,
      },
      machines: coordinatorMachine,
      identity: coordinatorIdKnowledge(node, incarnation, this.ids),
      clock,
      scheduler,
      random,
      journal,
      network: options.network,
      resource: null,
      observer: {
        ...observer,
        changed: (ids) => {
          this.queries.changed(ids);
          this.applied.changed(ids);
          this.promises.changed(ids);
        },
      },
      retention,
      lockWaitMs: 0,
      flushMs: 100,
    });
    const network = durableNetwork(options.network, this.engine.durability);
    this.network = network;
    this.groups = new Groups(this.engine.cluster, () => clock.calendarMs());
    this.disks = new FullDisks({
      self: node,
      own: () => journal.shortage,
      clock,
      isUp,
      nameOf: (peer) => this.engine.services.names([peer])[0] ?? peer,
    });
    // The first acceptors of a group get the votes, so those with a full disk are put last.
    const mayAccept = (peer: NodeId): boolean => isUp(peer) && !this.disks.isFull(peer);
    this.protocolSelector = new ProtocolSelector({ ...options, groups: this.groups, isUp: mayAccept });
    this.notices = new ConvoyNotices({ engine: this.engine, groups: this.groups, network, scheduler, mayAccept });
    this.promises = new ConvoyPromises(this.engine);
    this.closed = new ClosedIds({
      node,
      incarnation,
      firstIncarnation,
      engine: this.engine,
      groups: this.groups,
      ids: this.ids,
      scheduler,
      observer,
      held: () => [...this.openTransactions.all()].map((open) => open.id),
      neededBy: (open) => this.notices.neededBy(open),
      up: () => this.up,
      send: (to, below, except) => {
        network.sendWatermark(to, below, except);
        // Repeated with these reports, since a node may have missed the message.
        this.tellRetirements(to);
      },
      ask: (to, request) => network.sendBranchesRequest(to, request),
      acceptorsChanged: () => this.acceptorsChanged(),
    });
    this.openTransactions = new OpenTransactions(
      {
        clock,
        scheduler,
        send: (to, envelopes) => network.send(to, envelopes),
        isUp,
        abandon: (open, ending) => this.runner.abandon(open, ending),
        causeAfter: (open, said) => this.interactive.tickets.causeAfter(open, said),
      },
      { idleMs: times.idleMs, resendMs: RESEND_WORK_MS },
    );
    const { engine, ids, groups, openTransactions, protocolSelector } = this;
    this.deadlocks = new Deadlocks({
      node,
      openTransactions,
      nowMs: () => clock.nowMs(),
      reporters: this.resources.lockReporters,
      abandon: (open, cause) => this.runner.abandon(open, cause),
    });
    const mostBranches = options.limits.participants;
    const { isInStore = () => false } = options;
    this.checks = new RequestChecks({
      node,
      incarnation,
      firstIncarnation,
      starts,
      mostBranches,
      isInStore,
      engine,
      ids,
      groups,
      openTransactions,
    });
    const recent = (this.recent = new RecentTransactions({
      capacity: options.recent ?? 0,
      calendarMs: () => clock.calendarMs(),
      hasToStay: (id) => {
        const closed = engine.outcomes.get(id)?.closed;
        if (closed !== undefined) return closed.until === "acknowledged";
        return engine.isLive(id) || this.runner.callerOf(id) !== null;
      },
    }));
    this.queries = new Queries({
      recent,
      engine,
      openTransactions,
      checks: this.checks,
      protocolSelector,
      isUp,
      membersOf: (id) => this.runner.convoys.describe(id),
      whenSettled: (id, run) => this.applied.whenSettled(id, run),
    });
    const { queries, checks, admission, downNodes, disks, resources } = this;
    this.applied = new AppliedAnswers({ engine, scheduler, resources });
    const components = {
      engine,
      openTransactions,
      groups,
      ids,
      protocolSelector,
      queries,
      recent,
      checks,
      admission,
      downNodes,
      disks,
      applied: this.applied,
      convoys: { after: options.convoyAfter ?? 0, resources, scheduler, notices: this.notices },
    };
    const running = { node, times, clock, scheduler, spans: options.spans ?? null, ...components };
    this.runner = new TransactionRunner(running);
    this.interactive = new InteractiveTransactions(running, this.runner);
    this.submits = new Submits(running, this.runner, this.interactive);
    this.draining = new Drain(scheduler, () => this.runner.underway + this.applied.size > 0);
    this.clients = new ClientPresence({ scheduler, onGone: (client) => this.clientGone(client) });
    this.keyed = this.submits.keyed;
    this.interactiveCalls = new InteractiveCalls({
      ...components,
      scheduler,
      services: engine.services,
      runner: this.runner,
      interactive: this.interactive,
      keyed: this.keyed,
    });
  }

  /**
   * Replays the journal. Nothing is answered before this returns.
   *
   * @returns the acceptors that an operator set and that stay in force although the configuration names others; null:
   * none
   */
  open(rows: Iterable<{ readonly sequence: number; readonly entries: readonly Entry[] }>): GroupEntry | null {
    this.engine.restore(rows);
    this.runner.convoys.restored();
    for (const participant of namesOf(this.engine.cluster, "participant"))
      if (!this.engine.services.isRetired(participant)) this.downNodes.begin(participant, RETURN_MS);
    const staying = this.groups.configure(this.options.acceptors, this.ids.end);
    for (const { node } of this.groups.members()) this.downNodes.begin(node, RETURN_MS);
    this.closed.begin();
    return staying;
  }

  /**
   * Sets the acceptors of transactions that begin from now on; earlier ones finish with their own group (protocols
   * §E.4). The change is in the journal when this returns.
   *
   * @param reason the operator's own words
   * @returns whether anything changed
   * @throws NemconError PROTOCOL_NOT_AVAILABLE if it has no acceptors, SHUTTING_DOWN
   */
  reconfigure(acceptors: readonly AcceptorAddress[], reason: string): boolean {
    this.checkReconfigurable();
    const isOther = this.groups.use(acceptors, this.ids.end, reason);
    if (isOther) this.acceptorsChanged();
    return isOther;
  }

  /** The groups of acceptors that are still needed, newest first, and which transactions need them. */
  keptGroups(): readonly KeptGroup[] {
    return keptGroups(this.groups.entries(), {
      open: this.closed.open(),
      held: this.ids.unused(),
      unknown: this.closed.unknown,
    });
  }

  /** @throws NemconError PROTOCOL_NOT_AVAILABLE if it has no acceptors, SHUTTING_DOWN */
  checkReconfigurable(): void {
    this.runner.checkServing();
    if (!this.closed.decidesAlone) return;
    throw new NemconError(
      "PROTOCOL_NOT_AVAILABLE",
      `${this.options.node} was configured without acceptors: there is none to replace. Add acceptors to its configuration, and restart it.`,
    );
  }

  /** @param caller who may use the ids. Default: none is known */
  openBlock(count: number, caller?: string, takesSteps?: boolean): Block & ReturnType<ProtocolSelector["idForm"]> {
    return { ...this.ids.openBlock(count, caller, takesSteps), ...this.protocolSelector.idForm() };
  }

  unusedIn(block: Block): number {
    return this.ids.unusedIn(block);
  }

  retire(block: Block): void {
    this.ids.retire(block);
  }

  /** Handles the messages that another node sent in one frame. */
  onEnvelopes(from: NodeId, envelopes: readonly Envelope[]): void {
    const nowMs = this.options.clock.nowMs();
    const calendarMs = this.options.clock.calendarMs();
    for (const { transaction, body } of envelopes) {
      if (body.kind === "vote" || body.kind === "one-phase-result") {
        this.admission.answered(transaction, from, nowMs, "reason" in body && afterWaiting.has(body.reason));
        if (body.kind === "vote")
          this.recent.voted(transaction, from, body.vote === "last" ? "yes" : body.vote, calendarMs);
      }
      // Under Paxos Commit acceptors report the votes, several branches in one message.
      else if (body.kind === "phase-2b")
        for (const { participant, value } of body.accepted) {
          this.admission.answered(transaction, participant, nowMs);
          // A later ballot has a leader's proposal, and no vote.
          if (body.ballot.counter === 0)
            this.recent.voted(transaction, participant, value === "prepared" ? "yes" : "no", calendarMs);
        }
    }
    let others = envelopes;
    if (!envelopes.every(isForMachine)) {
      others = envelopes.filter(isForMachine);
      for (const envelope of envelopes) this.onOwnMessage(from, envelope);
    }
    if (this.resources.isExternal(from)) others = withLostResults(this.engine, from, others);
    if (others.length > 0) this.engine.deliver(from, others);
  }

  /** Handles a message that is not for a machine. */
  private onOwnMessage(from: NodeId, envelope: Envelope): void {
    const { transaction, body } = envelope;
    if (body.kind === "worked" || body.kind === "work-failed") this.openTransactions.answer(from, transaction, body);
    else if (body.kind === "conflict" || body.kind === "lock-report") this.deadlocks.take(from, transaction, body);
    else if (body.kind === "applied") this.applied.noteApplied(transaction, from);
    else if (body.kind === "convoy-noted") this.notices.noted(from, transaction);
    else if (body.kind === "convoy-promise" && this.engine.cluster.peer(from)?.role === "acceptor")
      this.promises.take(from, { ...envelope, body });
  }

  /** The ids of earlier incarnations and of replaced coordinators that are not closed yet. */
  get earlier(): EarlierIds {
    return this.closed.earlier;
  }

  /** A node reports its disk space. @param shortage null: it has space for new transactions */
  onDiskSpace(from: NodeId, shortage: Shortage | null): void {
    this.disks.report(from, shortage);
  }

  onBranchesReport(from: NodeId, report: BranchesReport): void {
    this.earlier.reported(from, report);
  }

  /** Whether a node may link. What this coordinator has learned about it is forced before it is accepted. */
  admit(hello: NodeHello): Admittance {
    return admitNode(this.engine.cluster, hello, this.options.limits.peers);
  }

  onUp(node: NodeId): void {
    this.up.add(node);
    this.resources.noteLinked(node);
    this.downNodes.end(node);
    this.closed.tell(node);
    this.engine.suspect(node, false);
    this.openTransactions.reconnected(node);
  }

  onDown(node: NodeId): void {
    this.up.delete(node);
    this.engine.suspect(node, true);
    if (this.isNeeded(node)) this.downNodes.begin(node, DOWN_AFTER_MS);
  }

  /** Whether transactions may need an answer of this node. */
  private isNeeded(node: NodeId): boolean {
    return (
      this.engine.cluster.peer(node)?.role === "participant" ||
      this.groups.members().some((member) => member.node === node)
    );
  }

  private acceptorsChanged(): void {
    this.downNodes.keep((node) => this.isNeeded(node));
    this.network.acceptorsChanged();
  }

  /** Participants that can be asked now. */
  linkedParticipants(): readonly NodeId[] {
    const { services } = this.engine;
    const isOpen = (node: NodeId): boolean => this.network.isUp(node) && !services.isRetired(node);
    return namesOf(this.engine.cluster, "participant").filter(isOpen);
  }

  private clientGone(client: string): void {
    const detail = "its client has no connection any more";
    for (const open of this.openTransactions.all())
      if (open.client === client) this.runner.abandon(open, { reason: "IDLE_TIMEOUT", detail, participant: null });
  }

  /** Whether a node has had no link for longer than a moment (down-nodes.ts). */
  isDown(participant: NodeId): boolean {
    return this.downNodes.isDown(participant);
  }

  /**
   * A participant is down: transactions that wait for its work or vote abort now, not at their timeout.
   *
   * @param isStillLost its link may return before the engine's turn. The abort would then be a TIMEOUT, which no client retries
   */
  private lost(participant: NodeId, isStillLost?: () => boolean): void {
    this.openTransactions.lost(participant);
    for (const id of this.admission.waitingFor(participant))
      this.engine.endVoting(id, this.protocolSelector.forLookup(id), isStillLost);
  }

  /**
   * Retires a participant that never comes back (runtime/engine/cluster/retirement.ts). Transactions that need its work or its
   * vote abort; decided ones no longer wait for it. The retirement is in the journal when this returns.
   *
   * @param reason the operator's own words
   */
  retireParticipant(service: NodeId, reason: string): void {
    const node = this.engine.services.nodeOf(service);
    retireService(this.engine, service, reason, this.options.clock.calendarMs());
    for (const open of this.openTransactions.all())
      if (open.branches.has(node)) this.runner.abandon(open, unlinked([node]));
    this.lost(node);
    this.downNodes.end(node);
    for (const other of this.up) this.tellRetirements(other);
  }

  private tellRetirements(to: NodeId): void {
    if (this.engine.cluster.peer(to)?.role !== "participant" || this.engine.services.isRetired(to)) return;
    for (const retirement of this.engine.services.retirements()) this.network.sendRetirement(to, retirement);
  }

  /** What it has decided, and what it refused. */
  metrics(): readonly Metric[] {
    const { committed, aborted, members } = this.runner.convoys.counts;
    return [
      ...this.runner.counts.metrics(),
      {
        name: "nemcon_convoys_total",
        type: "counter",
        help: "Convoys, which are batches of transactions that ran as one. The transactions of an aborted convoy run again.",
        samples: Object.entries({ committed, aborted }).map(([outcome, value]) => ({ labels: { outcome }, value })),
      },
      {
        name: "nemcon_convoy_members_total",
        type: "counter",
        help: "Transactions that committed in a convoy.",
        samples: [{ value: members }],
      },
      {
        name: "nemcon_refused_requests_total",
        type: "counter",
        help: "Requests refused because they could not be answered in time.",
        samples: [{ value: this.admission.refusedInAll }],
      },
    ];
  }

  /** Requests refused for load since the last call; null: none. */
  refusals(): Refusals | null {
    return this.admission.report();
  }

  /** Refuses new transactions from now on. Resolves when all earlier ones are decided. */
  drain(): Promise<void> {
    this.runner.stop();
    return this.draining.begin();
  }

  close(): void {
    this.runner.stop();
    this.runner.convoys.close();
    this.applied.releaseAll();
    this.draining.close();
    this.closed.end();
    this.downNodes.close();
    this.clients.close();
    this.openTransactions.close();
    this.engine.shutdown();
  }

  /** The acceptors of an id; null for a closed one of its own, whose acceptors may no longer exist. */
  private groupOf(id: TransactionId): AcceptorGroup | null {
    return this.checks.isMine(id) && this.engine.outcomes.isClosed(this.options.node, id) ? null : this.groups.of(id);
  }
}

function coordinatorMachine(protocol: ProtocolName): AnyMachine {
  return protocols[protocol].coordinator;
}

function isForMachine({ body }: Envelope): boolean {
  return !ownMessages.has(body.kind);
}
