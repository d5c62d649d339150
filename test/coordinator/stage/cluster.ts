/** A real coordinator in virtual time, with a journal in memory and scripted peers. Messages take no time. */

import { DOWN_AFTER_MS } from "../../../coordinator/cluster/down-nodes.ts";
import { Coordinator, type CoordinatorOptions } from "../../../coordinator/coordinator.ts";
import { Timeline } from "../../../lab/simulate/world/timeline.ts";
import {
  assert,
  type AbortReason,
  type Decision,
  type Message,
  type NodeId,
  type ProtocolName,
  type TransactionId,
} from "../../../protocols/index.ts";
import type { Envelope, NodeHello } from "../../../runtime/engine/index.ts";
import type { TraceContext } from "../../../runtime/base/telemetry/trace-context/index.ts";
import { unpackWork, type BranchWork } from "../../../runtime/base/values/index.ts";
import { NotingJournal } from "../../runtime/engine/scripted.ts";
import { ScriptedPeer } from "./peer.ts";
import { CALENDAR_MS, IDLE_MS, VOTE_MS, WAITING } from "./values.ts";

export interface ClusterOptions extends Partial<Omit<CoordinatorOptions, "limits" | "journal">> {
  readonly limits?: Partial<CoordinatorOptions["limits"]>;
  /** The journal of an earlier coordinator, to restart on it. */
  readonly journal?: NotingJournal;
  /** The nodes that do not link at the start. */
  readonly absent?: readonly NodeId[];
}

export interface SentMessage extends Envelope {
  readonly to: NodeId;
  readonly atMs: number;
}

export const WITH_ACCEPTORS = { acceptors: ["A1", "A2", "A3"].map((node) => ({ node, address: `${node}:1` })) };

const runPromises = (): Promise<void> => new Promise((resolve) => process.nextTick(resolve));

export class ScriptedCluster {
  readonly coordinator: Coordinator;
  readonly timeline = new Timeline();
  readonly journal: NotingJournal;
  /** The node of the service `a` is `a@1`, as after a restore, so that a test notices where the two names are confused. */
  readonly a: ScriptedPeer;
  readonly b: ScriptedPeer;
  readonly c: ScriptedPeer;
  /** All that the coordinator has sent. */
  readonly messages: SentMessage[] = [];
  readonly begunSpans: { id: TransactionId; protocol: ProtocolName; traceContext: TraceContext | undefined }[] = [];
  readonly endedSpans: { id: TransactionId; outcome: string; reason: AbortReason | undefined }[] = [];
  /** The network and the tracer throw this, as a defect within a request would. */
  defect: Error | null = null;
  /** How often the coordinator has asked its scheduler for a turn. */
  turnCount = 0;
  private readonly peers = new Map<NodeId, ScriptedPeer>();
  private readonly linked = new Set<NodeId>();
  private readonly timers = new Set<object>();

  constructor({ limits, journal = new NotingJournal(), absent = [], ...options }: ClusterOptions = {}) {
    this.journal = journal;
    this.timeline.promises = 1;
    this.timeline.settle = runPromises;
    this.coordinator = new Coordinator({
      node: "C",
      incarnation: 2,
      times: { voteMs: VOTE_MS, idleMs: IDLE_MS, acknowledgementMs: 2_000, decisionMs: 2_000, retryCapMs: 8_000 },
      defaultProtocol: "2pc",
      allowUnsafe: false,
      retention: { keepMs: 1e9, maxBytes: 1e9, sweepMs: 1e6 },
      limits: { queue: 10_000, participants: 8, peers: 100, ...limits },
      recent: 100,
      acceptors: [],
      journal,
      ...this.ports(),
      ...options,
    });
    this.coordinator.open(journal.disk.rows);
    const serving = (service: string) => this.admit(`${service}@1`, { succession: { service, sinceMs: 1 } });
    this.a = serving("a");
    this.b = serving("b");
    this.c = serving("c");
    for (const { node } of options.acceptors ?? []) this.admit(node, { role: "acceptor" });
    for (const node of this.peers.keys()) if (!absent.includes(node)) this.link(node);
  }

  /** The work that was sent before a commit, without the questions for keys. */
  get sent(): (SentMessage & BranchWork)[] {
    return this.allWork().filter(({ heading }) => heading.kind !== "recall");
  }

  get keyQuestions(): (SentMessage & BranchWork)[] {
    return this.allWork().filter(({ heading }) => heading.kind === "recall");
  }

  /** The messages that ask a branch to prepare, or to commit in one phase. */
  get prepares(): SentMessage[] {
    return this.messages.filter(({ body }) => "workCount" in body);
  }

  /** Each abort that the coordinator has reported to its tracer, with the detail that it has stored. */
  get aborts(): { reason: AbortReason | undefined; detail: string | undefined }[] {
    return this.endedSpans
      .filter(({ outcome }) => outcome === "aborted")
      .map(({ id, reason }) => ({ reason, detail: this.coordinator.queries.statusNow(id)?.detail }));
  }

  get timerCount(): number {
    return this.timers.size;
  }

  sentAs(kind: Message["kind"]): SentMessage[] {
    return this.messages.filter(({ body }) => body.kind === kind);
  }

  /** Runs all that is due within this time. */
  async pass(ms = 0): Promise<void> {
    // Only a tick that a promise has asked for comes after all other promises.
    await Promise.resolve().then(runPromises);
    await this.timeline.run(this.timeline.nowMs + ms);
  }

  /** What a promise has come to after this time. */
  async settled<T>(promise: Promise<T>, ms = 0): Promise<T | typeof WAITING> {
    // A rejection reaches the caller below, and must not count as unhandled before.
    promise.catch(() => undefined);
    await this.pass(ms);
    return Promise.race([promise, Promise.resolve<typeof WAITING>(WAITING)]);
  }

  /** Lets each peer answer, by its present script, the messages about which it has been silent. */
  catchUp(): Promise<void> {
    for (const peer of this.peers.values()) peer.catchUp();
    return this.pass();
  }

  /** Hands the coordinator a message that no script has sent. */
  deliver(from: NodeId, transaction: TransactionId, body: Message, protocol: ProtocolName = "2pc"): void {
    this.coordinator.onEnvelopes(from, [{ transaction, protocol, body }]);
  }

  /** `a` asks for the outcome of a transaction of the coordinator D at `a` and `b`, which this one then recovers. */
  async reportDoubt(id: TransactionId): Promise<void> {
    const group = { version: 1, acceptors: WITH_ACCEPTORS.acceptors.map(({ node }) => node) };
    const membership = { coordinator: "D", participants: ["a@1", "b@1"], group };
    this.deliver("a@1", id, { kind: "outcome-request", membership }, "paxos-commit");
    await this.pass();
  }

  /** Each acceptor says that the transaction is over. @param decision null: they no longer know how it has ended */
  async closeAtAcceptors(id: TransactionId, decision: Decision | null): Promise<void> {
    for (const { node } of WITH_ACCEPTORS.acceptors)
      this.deliver(node, id, { kind: "forgotten", decision }, "paxos-commit");
    await this.pass();
  }

  /** The id with the name of this coordinator's acceptors. */
  withGroup(id: TransactionId): TransactionId {
    return `${id}-${this.coordinator.groups.name}`;
  }

  /** These participants report a database server, which takes convoys. */
  reportServers(nodes: readonly NodeId[] = ["a@1", "b@1"]): void {
    for (const node of nodes) this.coordinator.resources.report(node, true);
  }

  /** Makes a node known, by default as a participant. It has no link yet. */
  admit(node: NodeId, more: Partial<NodeHello> = {}): ScriptedPeer {
    const starts = [{ incarnation: 1, boot: 1, sequence: 0 }];
    const { ok } = this.coordinator.admit({ node, role: "participant", log: node, sequence: 0, starts, ...more });
    assert(ok, "the coordinator admits a scripted peer");
    const peer = new ScriptedPeer(node, (envelope) => {
      this.timeline.after(0, () => this.coordinator.onEnvelopes(node, [envelope]));
    });
    this.peers.set(node, peer);
    return peer;
  }

  link(node: NodeId): void {
    this.linked.add(node);
    this.coordinator.onUp(node);
  }

  unlink(node: NodeId): void {
    this.linked.delete(node);
    this.coordinator.onDown(node);
  }

  /** Ends the links of these nodes, and passes the second after which they count as down. */
  takeDown(...nodes: NodeId[]): Promise<void> {
    for (const node of nodes) this.unlink(node);
    return this.pass(DOWN_AFTER_MS);
  }

  private allWork(): (SentMessage & BranchWork)[] {
    return this.messages.flatMap((sent) =>
      sent.body.kind === "work" ? [{ ...sent, ...unpackWork(sent.body.work) }] : [],
    );
  }

  private ports(): Pick<CoordinatorOptions, "clock" | "scheduler" | "random" | "observer" | "network" | "spans"> {
    const { timeline } = this;
    return {
      clock: { nowMs: () => timeline.nowMs, calendarMs: () => CALENDAR_MS + timeline.nowMs },
      scheduler: {
        soon: (turn) => {
          this.turnCount += 1;
          timeline.after(0, turn);
        },
        after: (ms, fire) => this.startTimer(ms, fire),
      },
      random: { next: () => 0.5 },
      observer: { alarm: () => undefined },
      network: {
        send: (to, envelopes) => this.send(to, envelopes),
        isUp: (node) => this.linked.has(node),
        sendWatermark: () => undefined,
        sendBranchesRequest: () => undefined,
        sendRetirement: () => undefined,
        acceptorsChanged: () => undefined,
      },
      spans: {
        begun: (id, protocol, traceContext) => {
          if (this.defect !== null) throw this.defect;
          this.begunSpans.push({ id, protocol, traceContext });
          return traceContext !== undefined;
        },
        decided: (id, { outcome, reason }) => void this.endedSpans.push({ id, outcome, reason }),
      },
    };
  }

  private send(to: NodeId, envelopes: readonly Envelope[]): void {
    for (const envelope of envelopes) {
      if (this.defect !== null && envelope.body.kind === "work") throw this.defect;
      this.messages.push({ ...envelope, to, atMs: this.timeline.nowMs });
      if (this.linked.has(to)) this.peers.get(to)?.receive(envelope);
    }
  }

  private startTimer(delayMs: number, fire: () => void): { cancel(): void } {
    const timer = this.timeline.after(delayMs, () => {
      this.timers.delete(timer);
      fire();
    });
    this.timers.add(timer);
    return {
      cancel: () => {
        this.timers.delete(timer);
        timer.cancel();
      },
    };
  }
}
