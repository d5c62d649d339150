/** The nodes of the simulated cluster by role: the shipped code, connected to simulated ports. */

import { hasExternalDatabases } from "../setting.ts";
import { Acceptor } from "../../../acceptor/acceptor.ts";
import { Coordinator } from "../../../coordinator/coordinator.ts";
import { Deliveries } from "../../../participant/messaging/deliveries.ts";
import { Participant } from "../../../participant/participant.ts";
import { ExternalResource } from "../../../participant/resources/external/resource.ts";
import { WithTickets } from "../../../participant/resources/external/tickets.ts";
import type { NodeId, ProtocolName, TransactionId } from "../../../protocols/index.ts";
import type {
  BranchesReport,
  BranchesRequest,
  Clock,
  Engine,
  Envelope,
  EngineHost,
  EngineHostOptions,
  Retirement,
  NodeHello,
} from "../../../runtime/engine/index.ts";
import { needsAcceptors } from "../capabilities.ts";
import { SimulatedDatabase, withOperations } from "./database.ts";
import type { DiskImage } from "./disk.ts";
import { Host, type Ports } from "./host.ts";
import type { SentWatermark } from "./network.ts";
import { FakeResource, type ResourceHooks } from "./resource.ts";
import { consumersIn, noTables, type SimulatedTables, storedTopics } from "./tables.ts";
import { SimulatedTickets } from "./tickets.ts";
import { WatchedResource } from "./waits.ts";

/** The limit of known nodes keeps out strangers, and a simulated cluster has none. */
const ANY_NUMBER = Number.POSITIVE_INFINITY;

export class CoordinatorHost extends Host {
  readonly role = "coordinator";
  private running: Coordinator | null = null;

  get coordinator(): Coordinator {
    if (this.running === null) throw new Error(`${this.name} was never started`);
    return this.running;
  }

  get engine(): Engine {
    return this.coordinator.engine;
  }

  get core(): Coordinator {
    return this.coordinator;
  }

  protected boot(ports: Ports): void {
    const { world, name } = this;
    this.running = new Coordinator({
      ...ports,
      starts: world.options.hasCheckedIds === true ? [{ incarnation: ports.incarnation, boot: 0, sequence: 0 }] : [],
      times: world.options.times,
      defaultProtocol: world.options.protocol,
      retention: world.options.retention,
      limits: { queue: world.options.queue, participants: world.options.branches, peers: ANY_NUMBER },
      allowUnsafe: true,
      convoyAfter: 4,
      acceptors: (world.groups[0]?.acceptors ?? []).map((each) => ({ node: each, address: `${each}:1` })),
      network: {
        ...ports.network,
        sendWatermark: (to, below, except) => {
          this.tell((probe) => probe.closed?.(name, below, except));
          world.network.sendWatermark(
            name,
            to,
            { below, except: world.planted.except?.(except) ?? except },
            this.positions,
          );
        },
        sendBranchesRequest: (to, request) =>
          world.network.sendControl(name, to, (receiver) => receiver.receiveBranchesRequest(name, request)),
        sendRetirement: (to, retirement) =>
          world.network.sendControl(name, to, (receiver) => receiver.receiveRetirement(name, retirement)),
        isUp: (node) => world.seemsUp(name, node),
        // Nodes are linked from the start here, so that new acceptors need no new link.
        acceptorsChanged: () => undefined,
      },
    });
    world.planted.changeDeadlocks?.(this.running.deadlocks);
    world.planted.changeTickets?.(this.running.interactive.tickets);
    world.planted.changeKeys?.(this.running.interactiveCalls.keys);
    this.running.open(this.rows);
  }

  /** Whether a client may still add statements to the transaction. */
  isOpenForWork(id: TransactionId): boolean {
    return this.isAlive && !this.runsStaleDirectory && this.coordinator.openTransactions.get(id) !== undefined;
  }

  /**
   * @returns the acceptors that decide the transaction, even if its coordinator gets others later; empty: its protocol
   * has none
   */
  acceptorsOf(id: TransactionId, protocol: ProtocolName): readonly NodeId[] {
    return needsAcceptors(protocol) ? (this.coordinator.groups.of(id)?.acceptors ?? []) : [];
  }

  override drain(): void {
    void this.coordinator.drain();
  }

  protected close(): void {
    this.coordinator.close();
  }

  protected take(from: NodeId, envelopes: readonly Envelope[]): void {
    this.coordinator.onEnvelopes(from, envelopes);
  }

  protected takeWatermark(): void {
    throw new Error("coordinators send watermarks");
  }

  protected override takeBranchesReport(from: NodeId, report: BranchesReport): void {
    this.coordinator.onBranchesReport(from, report);
  }

  admit(hello: NodeHello): boolean {
    return this.coordinator.admit(hello).ok;
  }

  linkUp(node: NodeId): void {
    this.coordinator.onUp(node);
  }

  linkDown(node: NodeId): void {
    this.coordinator.onDown(node);
  }
}

/** A participant or an acceptor: a node that does what coordinators ask for. */
abstract class FollowerHost<F extends EngineHost> extends Host {
  protected running: F | null = null;

  protected get follower(): F {
    if (this.running === null) throw new Error(`${this.name} was never started`);
    return this.running;
  }

  get engine(): Engine {
    return this.follower.engine;
  }

  get core(): F {
    return this.follower;
  }

  protected abstract make(options: EngineHostOptions): F;

  protected boot(ports: Ports): void {
    const { times, retention } = this.world.options;
    this.running = this.make({ ...ports, times, limits: { peers: ANY_NUMBER }, retention });
    this.running.open(this.rows);
  }

  protected close(): void {
    this.follower.close();
  }

  protected take(from: NodeId, envelopes: readonly Envelope[]): void {
    this.follower.onEnvelopes(from, envelopes);
  }

  protected takeWatermark(from: NodeId, { below, except }: SentWatermark): void {
    this.follower.onWatermark(from, below, except);
  }

  admit(hello: NodeHello): boolean {
    return this.follower.admit(hello).ok;
  }

  linkUp(node: NodeId): void {
    this.follower.onUp(node);
  }

  linkDown(node: NodeId): void {
    this.follower.onDown(node);
  }
}

export class ParticipantHost extends FollowerHost<Participant> {
  readonly role = "participant";
  resource: FakeResource = this.makeResource();
  /** Its database server, which outlives its processes; null: its resource is embedded. */
  database: SimulatedDatabase | null = null;
  /** In front of its database; null: no service joins in this run. */
  withTickets: WithTickets | null = null;
  private external: ExternalResource | null = null;
  private watched: WatchedResource | null = null;
  private reading: Deliveries | null = null;

  get participant(): Participant {
    return this.follower;
  }

  override drain(): void {
    void this.participant.drain();
  }

  /** The data in its tables. */
  get image(): DiskImage {
    return this.store?.image ?? this.disk.image;
  }

  /** nemcon's own tables there. */
  get tables(): SimulatedTables {
    return this.store === null ? this.disk.image.tables : (this.store.tables ?? noTables);
  }

  /** Gives messages to consumers; null: its process is down. */
  get deliveries(): Deliveries | null {
    if (!this.isAlive) return null;
    return this.store === null ? this.reading : (this.store.deliveries ?? null);
  }

  /**
   * Since when a branch has nothing to do, by the node's own clock; null: it is working, or there is no such branch.
   */
  idleSinceMs(id: TransactionId): number | null {
    return this.watched?.idleSinceMs(id) ?? null;
  }

  override get isQuiet(): boolean {
    return super.isQuiet && (this.external === null || this.external.branchCount + this.lockCount === 0);
  }

  /** How many locks its branches hold. */
  get lockCount(): number {
    return this.opened?.resource?.lockCount ?? this.resource.lockCount;
  }

  protected override takeRetirement(from: NodeId, retirement: Retirement): void {
    this.participant.onRetirement(from, retirement);
  }

  protected override takeBranchesRequest(from: NodeId, request: BranchesRequest): void {
    const report = this.participant.onBranchesRequest(from, request);
    if (!report.isOpen) this.tell((probe) => probe.saidOver?.(this.name, from, request.ranges));
    this.world.network.sendControl(this.name, from, (receiver) => receiver.receiveBranchesReport(this.name, report));
  }

  protected make(options: EngineHostOptions): Participant {
    if (this.database === null) this.resource = this.makeResource(options.clock);
    const tables = () => this.disk.image.tables;
    this.reading = new Deliveries({
      clock: options.clock,
      scheduler: options.scheduler,
      tables: consumersIn(tables),
      topics: storedTopics(tables),
    });
    const { lockWaitMs, storage } = this.world.options;
    const resource = hasExternalDatabases(storage) ? this.connect() : (this.opened?.resource ?? this.resource);
    const times = { clock: options.clock, lockWaitMs, heldUpUntilMs: () => this.heldUpUntilMs };
    this.watched = new WatchedResource(resource, times, (what) =>
      this.tell((probe) => probe.violated?.("progress", `${this.name}: ${what}`)),
    );
    return new Participant({ ...options, lockWaitMs, resource: this.watched });
  }

  private connect(): ExternalResource {
    const { random, options } = this.world;
    const loses = (): boolean => this.world.losesDatabase();
    const canPrepare = options.withoutPrepare?.includes(this.name) !== true;
    this.database ??= new SimulatedDatabase({
      store: this.resource,
      tickets: new (this.world.planted.tickets ?? SimulatedTickets)(this.resource, canPrepare),
      random,
      lockWaitMs: options.lockWaitMs,
      loses,
      canPrepare,
    });
    const scheduler = this.schedulerWith(new Set());
    if (options.hasTickets === true)
      this.withTickets = new WithTickets(this.database.connectWithTickets(scheduler, () => this.world.timeline.nowMs));
    this.external = new ExternalResource({
      database:
        this.withTickets === null
          ? this.database.connect(scheduler)
          : withOperations(this.withTickets, options.withoutJoin?.includes(this.name) !== true),
      scheduler,
      onOutsideWrite: (id, detail) => this.tell((probe) => probe.alarm?.(this.name, id, "outside-write", detail)),
    });
    return this.external;
  }

  private makeResource(clock?: Clock): FakeResource {
    return new (this.world.planted.resource ?? FakeResource)(
      this.disk,
      this.resourceHooks,
      this.name,
      clock && (() => clock.nowMs()),
    );
  }

  protected override get resourceHooks(): ResourceHooks {
    const { name } = this;
    return {
      violated: (what) => this.tell((probe) => probe.violated?.("lock discipline", `${name}: ${what}`)),
      voted: (id, seen, readOnly) => this.tell((probe) => probe.read?.(name, id, seen, readOnly)),
      applied: (id, keys) => this.tell((probe) => probe.applied?.(name, id, [...keys])),
      held: (id) => this.tell((probe) => probe.held?.(name, id)),
      tablesChanged: (changes) => this.reading?.committed(changes),
      unlockedReads: this.world.planted.unlockedReads === true,
      staleReads: this.world.planted.staleReads === true,
    };
  }
}

export class AcceptorHost extends FollowerHost<Acceptor> {
  readonly role = "acceptor";

  protected make(options: EngineHostOptions): Acceptor {
    return new Acceptor(options);
  }
}
