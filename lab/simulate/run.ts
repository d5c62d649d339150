/**
 * Runs one schedule in virtual time: the shipped nodes, all faults of the schedule, then a phase without faults, and
 * the judges.
 */

import type { Decision, MessageKind, NodeId, TransactionId } from "../../protocols/index.ts";
import type { TraceEvent } from "../../protocols/trace/index.ts";
import { judgeRest, judgeService } from "./checks/at-rest.ts";
import { AgeRules } from "./checks/age-rules.ts";
import { attend, endByHand } from "./actors/operator.ts";
import { ClientRules } from "./checks/client-rules.ts";
import { Digest, hashOf } from "./world/digest.ts";
import type { Disk } from "./world/disk.ts";
import { describeFault, harmsNobody, loses, type Fault } from "./world/faults.ts";
import { DeliveryPlan } from "./schedule/delivery-plan.ts";
import type { Host } from "./world/host.ts";
import { ConvoyClients } from "./actors/convoy-clients.ts";
import { ConvoyRules } from "./checks/convoy-rules.ts";
import { KeyRules } from "./checks/key-rules.ts";
import { KeyedClients } from "./actors/keyed-clients.ts";
import { LinkRules } from "./checks/link-rules.ts";
import { MoneyRules } from "./checks/money-rules.ts";
import type { SchedulePlan } from "./schedule/plan.ts";
import { Judges, type RuleName, type ScheduleViolation } from "./checks/judges.ts";
import type { Probe } from "./world/probe.ts";
import { randomFor } from "../random.ts";
import { SimulatedRelay } from "./actors/relay.ts";
import { RestartRules } from "./checks/restart-rules.ts";
import { ResultsRules } from "./checks/results-rules.ts";
import { CHAOS_MS, nodesOf, replacedIn } from "./schedule/schedule.ts";
import type { KeyedRequest, Schedule } from "./schedule/scheduled.ts";
import { defaultTimes, type PlantedInPorts, type Store } from "./setting.ts";
import { judgeTickets } from "./checks/ticket-rules.ts";
import { tornIn } from "./checks/torn.ts";
import { loseAcceptor, moveAcceptor, replaceParticipant, retireParticipant } from "./actors/upkeep.ts";
import { WorkerRules } from "./checks/worker-rules.ts";
import { Workers } from "./actors/workers.ts";
import { World } from "./world/world.ts";

/** How long the nodes have to link to each other, in milliseconds. */
const LINKED_MS = 20;
/**
 * How long all transactions may take to end after the last fault, in milliseconds. An acceptor that missed how a
 * transaction ended asks after about half a minute, and again after a minute; and its clock may run at half the rate.
 */
const HEALING_MS = 240_000;
/**
 * How long operators wait after the last fault before they look at the damage that nodes list. By then every report has
 * arrived.
 */
const SEEN_TO_MS = 20_000;
/** How long, and how often, an operator who wants to end a branch checks whether it is in doubt. */
const WATCHES_MS = 2_000;
const LOOKS_MS = 7;
/** How long participants have to learn from their coordinators that damage was acknowledged. */
const FORGOTTEN_MS = 10_000;
/** How long clients wait for an answer when everything has ended. */
const AGAIN_MS = 10_000;
/** The shortest time for which a run goes on after its faults, so that late messages arrive. */
const WATCHED_MS = 5_000;

/** Programs that use the cluster in place of the schedule's clients, over real databases that they back up and restore. */
export interface SimulatedApplication {
  backUp(fault: Fault & { kind: "replaced" }): void;
  restore(fault: Fault & { kind: "replaced" }): void;
  /** Whether it has nothing left to do. */
  readonly isIdle: boolean;
  /** Judges its data when everything has ended. */
  final(): void;
}

export interface RunOptions {
  readonly planted?: PlantedInPorts;
  /** Further listeners. Their `nowMs` is set to the run's clock. */
  readonly probes?: readonly (Probe & { nowMs?: () => number })[];
  /** Called with every event of the run, in the format of traces. */
  readonly trace?: (event: TraceEvent) => void;
  /** The storage of a node; null or absent: the simulated disk and resource. */
  readonly store?: (node: NodeId) => Store | null;
  /** Called before the nodes start. */
  readonly application?: (world: World, report: (rule: RuleName, what: string) => void) => SimulatedApplication;
  /** Ends the run as soon as one of these rules is broken. */
  readonly until?: readonly RuleName[];
}

export interface ScheduleOutcome {
  readonly violations: readonly ScheduleViolation[];
  /** The faults that happened. A fault that had no node or message to harm is not included. */
  readonly faults: readonly Fault[];
  readonly events: number;
  readonly hash: string;
}

export function runSchedule(schedule: Schedule, options: RunOptions = {}): Promise<ScheduleOutcome> {
  return new Run(schedule, options).run();
}

class Run {
  private readonly schedule: Schedule;
  private readonly options: RunOptions;
  private readonly judges = new Judges();
  private readonly money: MoneyRules | null;
  private readonly digest = new Digest();
  private readonly world: World;
  private readonly deliveries: DeliveryPlan;
  private readonly applied: Fault[] = [];
  /** By index in the schedule; null: the transaction was refused, or its coordinator was down. */
  private readonly begun: (TransactionId | null)[] = [];
  private readonly copies = new Map<Fault, Disk>();
  /** Faults that wait until a certain message is sent. */
  private readonly awaited: (Fault & { kind: "cut at message" })[] = [];
  /** The time of faults is over: those that would come later do nothing. */
  private over = false;
  /**
   * The violations before a power cut after which one node runs on an older copy. From then on it is only checked that
   * no transaction is committed at one participant and not at another.
   */
  private before: readonly ScheduleViolation[] | null = null;
  private readonly plans: SchedulePlan[] = [];
  private readonly workers: { readonly running: Workers; readonly rules: WorkerRules } | null = null;
  private readonly keyed: { readonly clients: KeyedClients; readonly rules: KeyRules } | null = null;
  private readonly convoys: { readonly clients: ConvoyClients; readonly rules: ConvoyRules } | null = null;
  private readonly relay: SimulatedRelay | null = null;
  private readonly application: SimulatedApplication | null;

  constructor(schedule: Schedule, options: RunOptions) {
    this.schedule = schedule;
    this.options = options;
    const { setup, seed } = schedule;
    const randoms = new Map(
      [...nodesOf(setup), ...replacedIn(setup)].map((node) => [node, randomFor(hashOf(`${seed} ${node}`))]),
    );
    const {
      journalBytes,
      keepMs,
      participants,
      coordinators,
      acceptors,
      spares,
      successors,
      lockWaitMs,
      queue,
      idleMs,
      decisionMs,
      turnMs,
      noticeMs,
    } = setup;
    const rest = randomFor(seed);
    const isMoney = schedule.workload === "money";
    this.money = isMoney ? new MoneyRules((what) => this.judges.violated("money", what)) : null;
    this.world = new World(
      {
        storage: setup.storage ?? "local",
        withoutPrepare: setup.withoutPrepare ?? [],
        hasTickets: setup.hasTickets ?? false,
        withoutJoin: setup.withoutJoin ?? [],
        withHandover: setup.withHandover ?? [],
        protocol: setup.defaultProtocol,
        participants,
        coordinators,
        acceptors,
        spares,
        successors,
        random: rest,
        randomOf: (node) => randoms.get(node) ?? rest,
        retention:
          journalBytes === null
            ? { keepMs: 86_400_000, maxBytes: 10_000_000, sweepMs: 20_000 }
            : { keepMs, maxBytes: journalBytes, sweepMs: 1_000 },
        lockWaitMs,
        queue,
        hasCheckedIds: seed % 4 === 0,
        times: { ...defaultTimes, idleMs, decisionMs },
        ...(options.trace === undefined ? {} : { trace: options.trace }),
        ...(options.store === undefined ? {} : { store: options.store }),
      },
      [
        { begun: (plan) => this.plans.push(plan) },
        this.judges,
        // A coordinator gives each of the transactions that it begins for one request only the time that is left.
        { begun: ({ id, key }) => void (key === undefined || this.judges.excuse(id)) },
        ...(this.money === null ? [] : [this.money]),
        this.digest,
        ...(options.probes ?? []),
      ],
      options.planted ?? {},
    );
    this.deliveries = new DeliveryPlan(schedule);
    this.world.network.rule = ({ from, to }) => this.deliveries.of(from, to);
    this.world.turnMs = () => (turnMs === 0 ? 0 : rest.next() * turnMs);
    const links = randomFor(hashOf(`${seed} links`));
    this.world.noticeMs = () => (noticeMs === 0 || links.chance(0.5) ? 0 : links.next() ** 2 * noticeMs);
    this.world.network.isLostInFlight = () => links.chance(0.5);
    this.world.losesDatabase = () => {
      const isLost = !this.over && links.chance(schedule.network.lossRate / 2);
      if (isLost) this.judges.excuse();
      return isLost;
    };
    this.judges.watch(this.world);
    const report = (rule: RuleName, what: string): void => this.judges.violated(rule, what);
    this.world.probes.push(
      new ClientRules(this.world, report, (id) => this.judges.excuse(id)),
      new AgeRules(this.world, (what) => report("progress", what)),
      new LinkRules(this.world, report),
      new ResultsRules(
        this.world,
        (what) => report("results", what),
        (id) => this.judges.isExcused(id),
      ),
      new RestartRules(this.world, (what) => report("earlier ids", what)),
    );
    const { workers } = schedule;
    if (workers.length > 0) {
      this.workers = { running: new Workers(this.world, workers), rules: new WorkerRules(this.world, workers, report) };
      this.world.probes.push(this.workers.rules);
    }
    if (schedule.workload === "convoys") {
      const rules = new ConvoyRules(this.world, schedule.keyed, report);
      this.convoys = { clients: new ConvoyClients(this.world, rules), rules };
    } else if (schedule.keyed.length > 0) {
      this.keyed = { clients: new KeyedClients(this.world), rules: new KeyRules(this.world, schedule.keyed, report) };
      this.world.probes.push(this.keyed.rules);
    }
    if (schedule.relay !== undefined)
      this.relay = new SimulatedRelay(this.world, schedule.relay, seed, (what) => report("relayed once", what));
    this.application = options.application?.(this.world, report) ?? null;
    this.money?.watch(this.world);
    for (const probe of [this.digest, ...(options.probes ?? [])]) probe.nowMs = () => this.world.timeline.nowMs;
  }

  async run(): Promise<ScheduleOutcome> {
    const { world, judges, schedule, options } = this;
    const { timeline } = world;
    const isBroken = (): boolean =>
      world.copy?.wasRefused === true || judges.violations.some(({ rule }) => options.until?.includes(rule) === true);
    for (const fault of schedule.faults) if (fault.kind === "drift") this.injectFault(fault);
    world.startAll();
    await world.run(LINKED_MS);
    for (const [at, planned] of schedule.transactions.entries())
      timeline.after(planned.atMs, () => this.begin(at, planned));
    for (const request of schedule.keyed) timeline.after(request.atMs, () => this.send(request));
    for (const { atMs, what, of } of schedule.clientRetries) timeline.after(atMs, () => this.retry(what, of));
    for (const { atMs, node, of, did } of schedule.acts)
      timeline.after(atMs, () => this.act(node, of, did, atMs + WATCHES_MS));
    for (const fault of schedule.faults) this.plan(fault);
    const isOver = (await world.run(CHAOS_MS, isBroken)) || (this.heal(), false);
    if (!isOver && judges.isByHand) await this.seeTo();
    if (!isOver) {
      const watchedMs = CHAOS_MS + WATCHED_MS;
      const isOver = () =>
        timeline.nowMs > watchedMs &&
        world.isQuiet &&
        world.clients.unanswered().length === 0 &&
        this.workers?.running.isIdle !== false &&
        this.application?.isIdle !== false;
      await world.run(HEALING_MS, () => isBroken() || isOver());
    }
    if (this.workers !== null) this.workers.running.isStopped = true;
    if (this.relay !== null) this.relay.isStopped = true;
    if (!isBroken()) {
      if (this.before === null) await this.sendAgain();
      judges.final(world);
      this.keyed?.rules.final(world);
      this.convoys?.rules.final(world);
      this.workers?.rules.final(world);
      this.money?.final(world);
      this.application?.final();
      // An application keeps its streams open, and its databases know no simulated work.
      if (this.before === null && this.application === null) {
        const report = (what: string): void => judges.violated("at rest", what);
        await judgeRest(world, report);
        await judgeTickets(world, report);
        const known = judges.violations.length;
        await judgeService(world, report);
        // Only the answers count here. A violation of another rule can't be reproduced from the schedule, and so can't
        // be shrunk.
        const broken = judges.violations.splice(known);
        judges.violations.push(...broken.filter(({ rule }) => rule === "at rest"));
      }
    }
    return {
      violations: this.before === null ? judges.violations : [...this.before, ...tornIn(world, this.plans)],
      faults: [...this.applied, ...(schedule.messages ?? this.deliveries.drawn)],
      events: this.digest.events,
      hash: this.digest.hash,
    };
  }

  /** Operators look at the damage that nodes list and acknowledge it, at the coordinators first. */
  private async seeTo(): Promise<void> {
    const { world, judges } = this;
    await world.run(SEEN_TO_MS);
    judges.listed(world);
    attend(world, world.coordinators);
    await world.run(FORGOTTEN_MS);
    attend(world, world.all());
  }

  /** An operator ends a branch as soon as it is in doubt, until `untilMs` at the latest. */
  private act(node: NodeId, of: number, did: Decision, untilMs: number): void {
    const { world, judges } = this;
    const id = this.begun[of] ?? null;
    if (this.over || world.timeline.nowMs > untilMs) return;
    // A database that has committed can't follow an operator's abort: the participant raises an alarm instead.
    if (
      id !== null &&
      world.participants.some((host) => host.name === node && host.database?.hasCommitted(id) === true)
    )
      return;
    if (id === null || !endByHand(world, world.host(node), id, did))
      world.timeline.after(LOOKS_MS, () => this.act(node, of, did, untilMs));
    else judges.excuse(id);
  }

  private heal(): void {
    const { world, judges, deliveries, applied } = this;
    this.over = true;
    if (this.workers !== null) this.workers.running.isOver = true;
    deliveries.over = true;
    if (applied.length > 0 || deliveries.drawn.length > 0 || (this.schedule.messages?.length ?? 0) > 0) judges.excuse();
    // A pause can't be cut short, so it may still fail a transaction that begins later at that participant.
    world.probes.push({
      begun: ({ id, work }) => {
        if (world.participants.some(({ name, isPaused }) => isPaused && work.has(name))) judges.excuse(id);
      },
    });
    world.note("all faults stop");
    world.network.oneWay.clear();
    world.healLinks();
    for (const host of world.all()) {
      host.planned = null;
      host.plannedSend = null;
      host.writeMs = 0;
      if (host.runsStaleDirectory) this.endStaleDirectory(host);
      host.start();
    }
  }

  /** Ends a node's run on a directory that lacks rows. Nodes that could know that must have noticed. */
  private endStaleDirectory(host: Host): void {
    if (host.isUnnoticed) this.judges.violated("admission", `${host.name} lost its memory, and nobody noticed`);
    host.crash("kept");
    host.restoreDirectory();
  }

  private begin(at: number, planned: Schedule["transactions"][number]): void {
    const { protocol, coordinator, how, work, initiator, timeoutMs, id: has, manner } = planned;
    const host = this.world.coordinators[coordinator] ?? this.world.coordinator;
    host.inTime(() => {
      if (host.runsStaleDirectory) return;
      const { world, judges } = this;
      const own = has === null || !host.isAlive ? null : world.clients.takeId(host, protocol);
      if (has === "unread") {
        if (own !== null) world.clients.hangUp();
        this.begun[at] = own;
        return;
      }
      const id =
        how === "at once"
          ? world.submit(work, timeoutMs, own, host, protocol)
          : world.interact(work, timeoutMs, initiator, host, protocol, manner);
      this.begun[at] = id;
      // The client's time limit may be shorter than another transaction holds its locks.
      const hasLimit = timeoutMs > 0 || (manner !== null && (manner.openMs > 0 || manner.statementMs > 0));
      if (id !== null && hasLimit) judges.excuse(id);
    });
  }

  private send(request: KeyedRequest): void {
    const { world, keyed, convoys } = this;
    const host = world.coordinators[request.coordinator] ?? world.coordinator;
    host.inTime(() => {
      if (!host.runsStaleDirectory) (keyed ?? convoys)?.clients.send(host, request);
    });
  }

  /** Everything has ended, so that each request with a key that is sent once more has an answer. */
  private async sendAgain(): Promise<void> {
    const { world, schedule, keyed, convoys } = this;
    const answered = () => world.run(AGAIN_MS, () => world.clients.unanswered().length === 0 && world.isQuiet);
    if (convoys !== null) {
      convoys.clients.askForAll();
      for (const request of schedule.keyed) if (request.key !== "") this.send({ ...request, id: null });
      await answered();
    }
    if (keyed === null) return;
    keyed.rules.isQuiet = true;
    const requests = new Map(
      schedule.keyed.map((request) => [`${request.key} ${JSON.stringify(request.work)}`, request]),
    );
    for (const request of requests.values())
      for (const coordinator of world.coordinators.keys()) {
        this.send({ ...request, coordinator, timeoutMs: 0, id: null });
        await answered();
      }
  }

  private retry(what: Schedule["clientRetries"][number]["what"], of: number): void {
    const { world } = this;
    const id = this.begun[of] ?? null;
    const planned = this.schedule.transactions[of];
    if (id === null || planned === undefined) return;
    const host = world.coordinatorOf(id);
    if (what === "ask" && !host.isAlive) {
      this.judges.excuse(id);
      world.askAnother(id);
      return;
    }
    host.inTime(() => {
      if (host.runsStaleDirectory) return;
      if (what === "retry" && (planned.how === "at once" || world.isCommitting(id)))
        world.retry(id, planned.work, planned.protocol);
      else if (what !== "cancel") world.ask(id);
      else {
        this.judges.excuse();
        world.abort(id);
      }
    });
  }

  private plan(fault: Fault): void {
    if (fault.kind === "drift" || fault.kind === "message") return;
    const { timeline } = this.world;
    timeline.after(fault.atMs, () => {
      if (!this.over) this.injectFault(fault);
    });
    const copiedAtMs = "copiedAtMs" in fault ? (fault.copiedAtMs ?? null) : null;
    if (copiedAtMs === null || !("node" in fault)) return;
    timeline.after(copiedAtMs, () => {
      if (this.application !== null && fault.kind === "replaced") this.application.backUp(fault);
      else this.copies.set(fault, this.world.host(fault.node).disk.copy());
    });
  }

  private injectFault(fault: Fault): void {
    if (this.strikes(fault)) this.struck(fault);
  }

  private struck(fault: Fault): void {
    this.applied.push(fault);
    if (!harmsNobody(fault)) this.judges.excuse();
    this.world.note(describeFault(fault));
  }

  /** Makes the fault happen. @returns whether there was anything to harm */
  private strikes(fault: Fault): boolean {
    const { world } = this;
    switch (fault.kind) {
      case "crash":
        return this.kill(world.host(fault.node), fault);
      case "crash at write": {
        const host = world.host(fault.node);
        if (!host.isAlive) return false;
        host.planned = { ...fault.point, skip: fault.skip };
        this.reviveLater(host, fault.downMs);
        return true;
      }
      case "crash at send": {
        const host = world.host(fault.node);
        if (!host.isAlive) return false;
        host.plannedSend = { skip: fault.skip, tail: fault.tail };
        this.reviveLater(host, fault.downMs);
        return true;
      }
      case "cut":
        world.cut(fault.a, fault.b, true);
        this.later(fault.forMs, () => world.cut(fault.a, fault.b, false));
        return true;
      case "partition":
        this.part(fault.side, fault.forMs);
        return true;
      case "cut at message":
        this.awaited.push(fault);
        world.network.beforeSend = (to, message) => this.cutAt(to, message);
        return false;
      case "one-way": {
        const way = `${fault.from} ${fault.to}`;
        world.network.oneWay.add(way);
        this.later(fault.forMs, () => world.network.oneWay.delete(way));
        return true;
      }
      case "suspicion":
        if (!world.isUp(fault.a, fault.b)) return false;
        world.suspect(fault.a, fault.b, true);
        this.later(fault.forMs, () => world.suspect(fault.a, fault.b, false));
        return true;
      case "pause":
        world.host(fault.node).pause(world.timeline.nowMs + fault.forMs);
        return true;
      case "busy":
        // A turn that was put off can't be brought forward when all faults stop.
        world.host(fault.node).occupy(Math.min(world.timeline.nowMs + fault.forMs, LINKED_MS + CHAOS_MS));
        return true;
      case "slow disk": {
        const host = world.host(fault.node);
        host.writeMs = fault.writeMs;
        this.later(fault.forMs, () => {
          host.writeMs = 0;
        });
        return true;
      }
      case "drift":
        world.host(fault.node).rate = fault.rate;
        return true;
      case "jump":
        world.host(fault.node).calendarOffMs += fault.byMs;
        return true;
      case "directory":
        return this.swap(fault);
      case "power cut":
        return this.cutPower(fault);
      case "lost for good":
        loseAcceptor(world, fault);
        return true;
      case "stop":
        return this.stop(world.host(fault.node), fault);
      case "moved":
        moveAcceptor(world, fault);
        return true;
      case "replaced":
        if (this.application === null) replaceParticipant(world, fault, this.copies.get(fault));
        else this.application.restore(fault);
        return true;
      case "retired":
        this.judges.retired = fault.node;
        retireParticipant(world, fault);
        return true;
      case "message":
        return false;
      default:
        return fault satisfies never;
    }
  }

  private part(side: readonly NodeId[], forMs: number): void {
    const { world } = this;
    const others = world.all().filter(({ name }) => !side.includes(name));
    const each = (cut: boolean): void => {
      for (const a of side) for (const b of others) world.cut(a, b.name, cut);
    };
    each(true);
    this.later(forMs, () => each(false));
  }

  /** Called when a message is about to leave for which a fault may be waiting. */
  private cutAt(to: NodeId, message: MessageKind): void {
    const at = this.awaited.findIndex((fault) => fault.node === to && fault.message === message);
    const [fault] = at < 0 ? [] : this.awaited.splice(at, 1);
    if (fault === undefined || this.over) return;
    const { world } = this;
    for (const { name } of world.all()) if (name !== to) world.network.setCut(name, to, true);
    // Both nodes notice after the sender's turn has ended.
    world.timeline.after(0, () => this.part([to], fault.forMs));
    this.struck(fault);
  }

  private kill(host: Host, { tail, downMs }: Fault & { kind: "crash" }): boolean {
    if (!host.isAlive) return false;
    this.judges.remembers(host);
    host.crash(tail);
    this.reviveLater(host, downMs);
    return true;
  }

  /** The node accepts nothing new for a while. Then its process writes what it has in memory, and ends. */
  private stop(host: Host, { graceMs, downMs }: Fault & { kind: "stop" }): boolean {
    if (!host.isAlive) return false;
    const { incarnation } = host;
    host.guard(() => host.drain());
    this.world.timeline.after(graceMs, () =>
      host.inTime(() => {
        if (!host.isAlive || host.incarnation !== incarnation) return;
        host.stop();
        this.judges.remembers(host);
        host.crash("kept");
        this.reviveLater(host, downMs);
      }),
    );
    return true;
  }

  /** Only while all links are up: a node without a link could not notice the other directory. */
  private swap(fault: Fault & { kind: "directory" }): boolean {
    const { world } = this;
    const host = world.host(fault.node);
    if (!world.isWhole || world.all().some(({ runsStaleDirectory }) => runsStaleDirectory)) return false;
    host.crash("kept");
    const copy = this.copies.get(fault) ?? null;
    // What only a node knows that gets lost, nobody misses: the copy would serve, and be the latest directory from then on.
    const lasting = world.all().filter(({ name }) => !this.schedule.faults.some((each) => loses(each, name)));
    const isBehind = (fault.copiedAtMs === null || copy !== null) && host.swapDirectory(copy, lasting);
    this.later(isBehind ? fault.downMs : 0, () => host.start());
    return isBehind;
  }

  private cutPower(fault: Fault & { kind: "power cut" }): boolean {
    const { world, judges, copies } = this;
    const copy = copies.get(fault);
    if (copy === undefined) return false;
    for (const host of world.all()) host.crash(fault.tail);
    world.network.loseAll();
    this.before = [...judges.violations];
    world.host(fault.node).becomeCopy(copy);
    for (const [at, host] of world.all().entries()) this.reviveLater(host, fault.downMs[at] ?? 0);
    return true;
  }

  private reviveLater(host: Host, downMs: number): void {
    this.world.timeline.after(downMs, () => {
      // A refused node waits for its own directory.
      if (!host.wasRefused || !host.runsStaleDirectory) host.start();
    });
  }

  private later(forMs: number, what: () => void): void {
    this.world.timeline.after(forMs, () => {
      if (!this.over) what();
    });
  }
}
