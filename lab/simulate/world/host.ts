/**
 * A node of the simulated cluster, whatever its role. It can crash and restart with its disk, be paused, and have a
 * clock of its own.
 */

import type { NodeId } from "../../../protocols/index.ts";
import {
  Tracer,
  type BranchesReport,
  type BranchesRequest,
  type Clock,
  type Engine,
  type Envelope,
  type Journal,
  type JournalPosition,
  type Network,
  type Observer,
  type PeerRole,
  type Random,
  type Retirement,
  type NodeHello,
  type Scheduler,
  type IncarnationStart,
  type Succession,
} from "../../../runtime/engine/index.ts";
import { Disk, type Tail } from "./disk.ts";
import { Crash, type CrashPoint, FakeJournal, type JournalHooks } from "./journal.ts";
import { FakeLaterJournal } from "./later-journal.ts";
import type { Receiver, SentWatermark } from "./network.ts";
import type { Probe } from "./probe.ts";
import { forgottenBy, gatheredBy } from "./remembered.ts";
import type { SimulatedSurroundings, Store, StoreProcess } from "../setting.ts";
import { StoreJournal } from "./store-journal.ts";

/** A planned crash at a forced write: the next one, or a later one after `skip` others. */
export interface Planned extends CrashPoint {
  skip: number;
}

/** A planned crash at a send: after `skip` more frames have left the node. */
export interface PlannedSend {
  skip: number;
  readonly tail: Tail;
}

/** What the core of every role is created with. */
export interface Ports {
  readonly node: NodeId;
  readonly incarnation: number;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly journal: Journal;
  readonly observer: Observer;
  readonly network: Network;
}

/** The longest time until a row of a journal that answers later is durable, in milliseconds. */
const LATER_MS = 20;

export abstract class Host implements Receiver {
  readonly name: NodeId;
  isAlive = false;
  /** The node is not running and will not be started: it was lost for good, or was not started yet. */
  isGone = false;
  /** Another node serves in place of this one. */
  isReplaced = false;
  planned: Planned | null = null;
  plannedSend: PlannedSend | null = null;
  /** How many writes the node has begun since the run began. */
  writes = 0;
  /** The rate of the node's clock: 2 is twice as fast as virtual time. */
  rate = 1;
  /** How far the node's wall clock is off, in milliseconds. */
  calendarOffMs = 0;
  /** How long each of its writes takes, in milliseconds. */
  writeMs = 0;
  /** The nodes that accepted it while it ran on a directory that lacks rows. */
  readonly acceptedBy = new Set<NodeId>();
  /** The nodes whose journals prove that the directory lacks rows. */
  private knowing: ReadonlySet<NodeId> = new Set();
  /** Whether another node refused it because of its directory. */
  wasRefused = false;
  /** Whether it runs on an older copy of its directory since a power cut that hit all nodes. */
  isCopy = false;
  protected readonly world: SimulatedSurroundings;
  private directory: Disk;
  /** Its own directory, while it runs on another one. */
  private own: Disk | null = null;
  private journal: FakeJournal;
  /** In front of `journal`; null: the node's rows are durable at once. */
  private laterJournal: FakeLaterJournal | null = null;
  /** A real journal and database, used instead of the simulated disk; null: the node has the simulated one. */
  protected readonly store: Store | null;
  /** What the store returned when the process started. */
  protected opened: (ReturnType<Store["open"]> & { readonly journal: StoreJournal }) | null = null;
  /** Until when the process takes no turn, in virtual milliseconds. */
  private busyUntilMs = 0;
  /** The armed timers of its process. */
  private timers = new Set<object>();
  private tracer: Tracer | null = null;
  /** The Lamport time of its last event in the trace. */
  private lamport = 0;
  private pausedUntilMs = 0;
  /** Whether the process was stopped and has written everything that it had in memory. */
  private isStopped = false;
  /** The node that it replaced; null: it is the first one that serves under its name. */
  private succession: Succession | null = null;
  private life = 0;
  private directories = 1;

  constructor(world: SimulatedSurroundings, name: NodeId) {
    this.world = world;
    this.name = name;
    this.directory = new Disk(`log of ${name}`);
    this.journal = this.makeJournal();
    this.store = world.options.store?.(name) ?? null;
  }

  abstract readonly role: PeerRole;
  abstract get engine(): Engine;
  /** The role's main object, from which everything that the process keeps in memory can be reached. */
  abstract get core(): object;
  protected abstract boot(ports: Ports): void;
  /** From now on the node accepts nothing new. */
  drain(): void {}
  protected abstract close(): void;
  protected abstract take(from: NodeId, envelopes: readonly Envelope[]): void;
  protected abstract takeWatermark(from: NodeId, watermark: SentWatermark): void;
  /** Only participants get these requests, and only coordinators get the reports. */
  protected takeBranchesRequest(_from: NodeId, _request: BranchesRequest): void {
    throw new Error(`${this.name} is no participant`);
  }

  protected takeRetirement(_from: NodeId, _retirement: Retirement): void {
    throw new Error(`${this.name} is no participant`);
  }

  protected takeBranchesReport(_from: NodeId, _report: BranchesReport): void {
    throw new Error(`${this.name} is no coordinator`);
  }

  abstract admit(hello: NodeHello): boolean;
  abstract linkUp(node: NodeId): void;
  abstract linkDown(node: NodeId): void;

  get disk(): Disk {
    return this.directory;
  }

  get incarnation(): number {
    return this.disk.incarnation;
  }

  /** Its latest directory: its own one, if another node refused the one that it ran on. */
  get latest(): Disk {
    return this.wasRefused && this.own !== null ? this.own : this.directory;
  }

  /** Whether it runs on a directory that lacks rows of its own one. */
  get runsStaleDirectory(): boolean {
    return this.own !== null && !this.isCopy;
  }

  start(): void {
    if (this.isAlive || this.isGone) return;
    this.disk.begin(this.world.planted.boots === "alike" ? 0 : this.life);
    this.journal = this.makeJournal();
    this.isAlive = true;
    this.isStopped = false;
    this.pausedUntilMs = 0;
    this.busyUntilMs = 0;
    this.timers = new Set();
    const { storage } = this.world.options;
    if (
      storage === "shared-journals"
        ? this.role !== "acceptor"
        : storage === "later-journals" && this.role === "coordinator"
    ) {
      const scheduler = this.schedulerWith(new Set());
      const soon = (run: () => void): void => void scheduler.after(this.world.random.next() * LATER_MS, run);
      this.laterJournal = new FakeLaterJournal(this.disk, this.journal, soon);
    }
    const opened = this.store?.open({
      ...this.resourceHooks,
      clock: this.clock,
      scheduler: this.schedulerWith(new Set()),
    });
    this.opened = opened ? { ...opened, journal: new StoreJournal(opened.journal, this.journalHooks) } : null;
    this.tell((probe) => probe.started?.(this.name));
    this.guard(() => this.boot(this.ports()));
    if (this.isAlive) this.tell((probe) => probe.restored?.(this.name));
    this.world.linksChanged(this.name);
  }

  crash(tail: Tail): void {
    if (!this.isAlive) return;
    this.isAlive = false;
    this.life += 1;
    this.tell((probe) => probe.crashed?.(this.name));
    this.world.options.trace?.({ ...this.stamp(), kind: "crash", why: "killed" });
    this.journal.crash(tail);
    if (tail === "kept") this.opened?.journal.flush();
    this.store?.crash();
    this.world.linksChanged(this.name);
  }

  /**
   * Compares the process's memory with its journal, between two turns. @returns the first difference; null: there is
   * none
   */
  forgotten(): string | null {
    if (!this.isAlive || this.store !== null || this.laterJournal?.isIdle === false) return null;
    const { engine, journal } = this;
    return forgottenBy(engine, this.disk, this.isStopped ? [] : [...journal.unwritten, ...gatheredBy(engine)]);
  }

  /** Writes what the node has in memory. It takes no more turns, but its process has not ended yet. */
  stop(): void {
    this.guard(() => {
      this.close();
      this.isStopped = true;
    });
  }

  /** An operator puts this node in place of another one, with that one's data (runtime/journal/restore.ts). */
  succeed(before: Host, service: NodeId, sinceMs: number): void {
    const retired = [...new Set([service, before.name])];
    before.isReplaced = true;
    this.isGone = false;
    this.succession = { service, sinceMs };
    this.disk.image = before.disk.image;
    this.disk.add([{ kind: "service", service, sinceMs, node: this.name, retired, reason: "restored" }], null);
  }

  /** The node crashes and is never started again. */
  lose(): void {
    this.isGone = true;
    this.crash("lost");
  }

  /** What the resource of a `store` reports. Only participants have one. */
  protected get resourceHooks(): Omit<StoreProcess, "clock" | "scheduler"> {
    return {};
  }

  /** The rows that its journal held when the process started. */
  protected get rows(): ReturnType<Store["open"]>["rows"] {
    return this.opened?.rows ?? [...this.disk.rows];
  }

  /** The sequence of the last row in its journal. */
  private get sequence(): number {
    return this.store?.sequence ?? this.disk.nextSequence - 1;
  }

  private get starts(): readonly IncarnationStart[] {
    return this.store?.starts ?? this.disk.starts;
  }

  /**
   * Gives a node that is down an empty directory, or a copy of an earlier one, for its next start.
   *
   * @returns false if the directory lacks nothing that other nodes have seen: then nobody could tell it from the latest
   * one, and the node keeps its own
   */
  swapDirectory(copy: Disk | null, others: readonly Host[]): boolean {
    this.directories += 1;
    const other = copy?.copy() ?? new Disk(`log of ${this.name}, made anew ${this.directories}`);
    const knowing = others.filter(({ disk }) => disk.knowsMoreOf(this.name, other)).map(({ name }) => name);
    if (knowing.length === 0) return false;
    this.knowing = new Set(knowing);
    this.own = this.directory;
    this.directory = other;
    this.acceptedBy.clear();
    this.wasRefused = false;
    return true;
  }

  /** A node that is down will run on a copy of its directory, as if that were the latest one. */
  becomeCopy(copy: Disk): void {
    this.own = this.directory;
    this.directory = copy.copy();
    this.isCopy = true;
  }

  /** A node that is down gets its own directory back. */
  restoreDirectory(): void {
    if (this.own !== null) this.directory = this.own;
    this.own = null;
  }

  /** Whether a node accepted it that could have known better, and none has refused it. */
  get isUnnoticed(): boolean {
    return !this.wasRefused && !this.acceptedBy.isDisjointFrom(this.knowing);
  }

  /** Whether it runs, and has no transaction. */
  get isQuiet(): boolean {
    const isWriting = this.laterJournal?.isIdle === false;
    return this.isAlive && this.engine.liveCount === 0 && this.engine.queuedCount === 0 && !isWriting;
  }

  get isPaused(): boolean {
    return this.pausedUntilMs > this.world.timeline.nowMs;
  }

  get timerCount(): number {
    return this.timers.size;
  }

  /** Until when the process could do nothing since it was paused or busy, by the node's own clock. */
  get heldUpUntilMs(): number {
    return Math.max(this.pausedUntilMs, this.busyUntilMs) * this.rate;
  }

  /** Pauses the process until that time. */
  pause(untilMs: number): void {
    this.pausedUntilMs = Math.max(this.pausedUntilMs, untilMs);
  }

  /** The process takes no turn before that time. */
  occupy(untilMs: number): void {
    this.busyUntilMs = Math.max(this.busyUntilMs, untilMs);
  }

  receive(from: NodeId, envelopes: readonly Envelope[], heard: readonly JournalPosition[] = []): void {
    this.guard(() => {
      this.hear(heard);
      this.tracer?.received(from, envelopes);
      this.take(from, envelopes);
    });
  }

  receiveWatermark(from: NodeId, watermark: SentWatermark, heard: readonly JournalPosition[]): void {
    this.guard(() => {
      this.hear(heard);
      this.takeWatermark(from, watermark);
    });
  }

  private hear(heard: readonly JournalPosition[]): void {
    for (const position of heard) this.engine.recordPeerPosition(position);
  }

  /** The positions of journals that each of its frames carries. */
  protected get positions(): readonly JournalPosition[] {
    const { name: node, incarnation, lastRow: sequence } = this;
    const { startClock } = this.engine;
    const { peers } = this.engine.cluster;
    return [{ node, incarnation, sequence, latestBegin: startClock.latestHeard }, ...peers.positionsForFrame()];
  }

  receiveBranchesRequest(from: NodeId, request: BranchesRequest): void {
    this.guard(() => this.takeBranchesRequest(from, request));
  }

  receiveRetirement(from: NodeId, retirement: Retirement): void {
    this.guard(() => this.takeRetirement(from, retirement));
  }

  receiveBranchesReport(from: NodeId, report: BranchesReport): void {
    this.guard(() => this.takeBranchesReport(from, report));
  }

  /** Another node has accepted it. */
  admitted(by: NodeId): void {
    if (this.runsStaleDirectory) this.acceptedBy.add(by);
  }

  /**
   * An operator declares these files the latest ones (`nemcon doctor --accept`), for nodes that had accepted the copy.
   */
  accept(): void {
    this.acceptedBy.clear();
    this.disk.accept();
  }

  /** What the node says about its journal when a link begins. */
  hello(): NodeHello {
    const { name: node, role, disk, lastRow: sequence, starts, succession } = this;
    const hello = { node, role, log: disk.log, sequence, starts };
    return succession === null ? hello : { ...hello, succession };
  }

  /** 0 with a planted bug that loses rows: otherwise other nodes would refuse the node, and hide what the bug does. */
  private get lastRow(): number {
    return this.world.planted.lies === undefined ? this.sequence : 0;
  }

  /** Runs a function of this node if it is alive. A `Crash` that is thrown ends the node. */
  guard(run: () => void): void {
    if (!this.isAlive) return;
    try {
      run();
    } catch (error) {
      if (!(error instanceof Crash)) throw error;
      this.crash(error.tail);
    }
  }

  protected tell(each: (probe: Probe) => void): void {
    for (const probe of this.world.probes) each(probe);
  }

  private ports(): Ports {
    const { name: node, disk, clock, scheduler, observer, role, world, sequence } = this;
    const journal = this.opened?.journal ?? this.laterJournal ?? this.journal;
    const { trace, randomOf } = world.options;
    const network: Network = { send: (to, envelopes) => this.send(to, envelopes) };
    const ports = { node, incarnation: disk.incarnation, clock, scheduler };
    const random = randomOf?.(node) ?? world.random;
    if (trace === undefined) return { ...ports, random, journal, observer, network };
    const { incarnation } = disk;
    const write: typeof trace = (event) => {
      this.lamport = event.lamport;
      trace(event);
    };
    const tracer = new Tracer({ node, role, host: node, incarnation, sequence, after: this.lamport, clock, write });
    this.tracer = tracer;
    return {
      ...ports,
      random,
      journal: tracer.journal(journal),
      observer: tracer.observer(observer),
      network: tracer.network(network),
    };
  }

  /** Sends a frame. A paused process sends it when it goes on. */
  private send(to: NodeId, envelopes: readonly Envelope[]): void {
    const { plannedSend, world } = this;
    if (plannedSend !== null) {
      if (plannedSend.skip <= 0) {
        this.plannedSend = null;
        throw new Crash(plannedSend.tail);
      }
      plannedSend.skip -= 1;
    }
    // A node with a stale directory is refused when its links begin, so nothing that it sends may arrive before that.
    if (this.runsStaleDirectory && !world.isUp(this.name, to)) return;
    world.network.send(
      this.name,
      to,
      envelopes,
      this.positions,
      Math.max(0, this.pausedUntilMs - world.timeline.nowMs),
    );
  }

  private stamp() {
    this.lamport += 1;
    const { lamport, name: node, world } = this;
    return { lamport, node, host: node, incarnation: this.disk.incarnation, atMs: world.timeline.nowMs };
  }

  private get clock(): Clock {
    const { timeline } = this.world;
    return {
      nowMs: () => timeline.nowMs * this.rate,
      calendarMs: () => Math.max(0, Math.floor(timeline.nowMs * this.rate + this.calendarOffMs)),
    };
  }

  /** Timers and turns of an earlier process of this node do nothing. */
  private get scheduler(): Scheduler {
    return this.schedulerWith(this.timers);
  }

  /** @param timers where armed timers are kept */
  protected schedulerWith(timers: Set<object>): Scheduler {
    const { timeline, turnMs } = this.world;
    const { life } = this;
    const inThisLife = (run: () => void) => () =>
      this.inTime(() => {
        if (this.life === life) this.guard(run);
      });
    return {
      soon: (turn) => void timeline.after(Math.max(turnMs(), this.busyUntilMs - timeline.nowMs), inThisLife(turn)),
      after: (delayMs, fire) => {
        const timer = {};
        timers.add(timer);
        // A timer that is due while the process is paused can still be cancelled until it has fired.
        const run = inThisLife(() => {
          if (timers.delete(timer)) fire();
        });
        const event = timeline.after(delayMs / this.rate, run);
        return {
          cancel: () => {
            timers.delete(timer);
            event.cancel();
          },
        };
      },
    };
  }

  /** Runs a function now, or once the process is no longer paused. */
  inTime(run: () => void): void {
    const { timeline } = this.world;
    if (this.pausedUntilMs <= timeline.nowMs) run();
    else timeline.after(this.pausedUntilMs - timeline.nowMs, () => this.inTime(run));
  }

  private get observer(): Observer {
    const { name } = this;
    return {
      alarm: (id, alarm, detail) => this.tell((probe) => probe.alarm?.(name, id, alarm, detail)),
      ignored: (id, why) => this.tell((probe) => probe.ignored?.(name, id, why)),
      stepped: (id, _protocol, step) => this.tell((probe) => probe.stepped?.(name, id, step)),
    };
  }

  private makeJournal(): FakeJournal {
    return new FakeJournal(this.disk, this.journalHooks);
  }

  protected get journalHooks(): JournalHooks {
    return {
      crashAt: () => this.crashPoint(),
      wrote: (row, force) => {
        if (this.writeMs > 0) this.pause(this.world.timeline.nowMs + this.writeMs);
        this.tell((probe) => probe.wrote?.(this.name, row, force));
      },
      appended: (entries) => this.tell((probe) => probe.appended?.(this.name, entries)),
      lies: (entries) => this.world.planted.lies?.(entries) ?? false,
      dropsTooMany: this.world.planted.dropsTooMany ?? 0,
    };
  }

  private crashPoint(): CrashPoint | null {
    this.writes += 1;
    const { planned } = this;
    if (planned === null) return null;
    if (planned.skip > 0) {
      planned.skip -= 1;
      return null;
    }
    this.planned = null;
    return planned;
  }
}
