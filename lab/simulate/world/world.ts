/**
 * A whole cluster in one process and in virtual time: the shipped coordinators, participants and acceptors with their
 * engine, over a simulated journal, network and resource. The same seed gives the same run.
 */

import {
  parseTransactionId,
  type AcceptorGroup,
  type Answer,
  type NodeId,
  type ProtocolName,
  type TransactionId,
} from "../../../protocols/index.ts";
import type { Random } from "../../../runtime/engine/index.ts";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import { limits } from "../../../runtime/base/values/index.ts";
import { capabilitiesOf } from "../capabilities.ts";
import { SimulatedClients } from "../actors/clients.ts";
import { Dialogue, type Manner, type DialogueStatement } from "../actors/dialogue.ts";
import { Services } from "../actors/services.ts";
import type { Host } from "./host.ts";
import { AcceptorHost, CoordinatorHost, ParticipantHost } from "./hosts.ts";
import { FakeNetwork, pair } from "./network.ts";
import type { AnswerTo, Probe } from "./probe.ts";
import { steady } from "../../random.ts";
import type { SchedulePlan } from "../schedule/plan.ts";
import { introduce } from "./refusal.ts";
import {
  hasExternalDatabases,
  C,
  defaultTimes,
  lettered,
  namesIn,
  type PlantedInPorts,
  type SimulatedSurroundings,
  type SimulatedWork,
  type WorldOptions,
} from "../setting.ts";
import { Timeline } from "./timeline.ts";
import { bytes } from "./work.ts";

/** The link of two nodes that talk to each other. */
interface Link {
  readonly a: Host;
  readonly b: Host;
  isUp: boolean;
  /** The nodes that know that the link is up. */
  told: readonly Host[];
  /** By node that has not noticed yet that the link has ended: the function that tells it. */
  readonly unnoticed: Map<Host, () => void>;
}

/** @param transaction whose outcome it is, if that is not known from the request */
type TellAnswer = (answer: Answer, transaction?: TransactionId) => void;

/** The chains of promises through a service, its caller and the tickets are longer than all others. */
const TICKS_WITH_TICKETS = 24;

/** Callers wait without a time limit. */
const patienceMs = Number.POSITIVE_INFINITY;

export class World implements SimulatedSurroundings {
  readonly options: WorldOptions;
  readonly planted: PlantedInPorts;
  readonly timeline = new Timeline();
  readonly random: Random;
  readonly probes: Probe[];
  readonly network: FakeNetwork;
  /** The coordinator of transactions for which no other one is given. */
  readonly coordinator: CoordinatorHost;
  readonly coordinators: readonly CoordinatorHost[];
  readonly participants: readonly ParticipantHost[];
  readonly acceptors: readonly AcceptorHost[];
  readonly groups: readonly AcceptorGroup[];
  readonly clients = new SimulatedClients((rule, what) => this.violated(rule, what));
  readonly services = new Services(this);
  /** How long a turn collects messages before it runs, in milliseconds. */
  turnMs: () => number = () => 0;
  /** How long a node takes to notice that a link has ended, in milliseconds. Called for each end of the link. */
  noticeMs: () => number = () => 0;
  /** Whether a connection to an external database ends now. Called for each request and each answer. */
  losesDatabase: () => boolean = () => false;
  private readonly hosts = new Map<NodeId, Host>();
  private readonly suspects = new Set<string>();
  /** Interactive transactions whose client has asked for the commit. */
  private readonly committing = new Set<TransactionId>();
  private readonly dialogues = new Set<Dialogue>();
  /** When the last interactive transaction began, as its coordinator said. */
  private began = 0;
  /** The links of all pairs of nodes that talk to each other, by the names of both (`pair`). */
  private readonly links = new Map<string, Link>();
  private readonly linksOf = new Map<NodeId, Link[]>();

  constructor(options: Partial<WorldOptions>, probes: Probe[] = [], planted: PlantedInPorts = {}) {
    this.options = {
      storage: "local",
      protocol: "2pc",
      participants: 2,
      coordinators: 1,
      acceptors: 0,
      spares: 0,
      successors: null,
      random: steady,
      times: defaultTimes,
      retention: { keepMs: 3_600_000, maxBytes: 10_000_000, sweepMs: 60_000 },
      lockWaitMs: 300,
      queue: 1_000,
      branches: limits.participantsPerTransaction,
      latencyMs: 5,
      ...options,
    };
    this.random = this.options.random;
    // External databases answer by promises.
    if (hasExternalDatabases(this.options.storage)) this.timeline.promises += 1;
    if (this.options.hasTickets === true) this.timeline.ticks = TICKS_WITH_TICKETS;
    this.probes = [...probes, { crashed: (node) => this.hungUp(node) }];
    this.planted = planted;
    this.network = new FakeNetwork(this.timeline, this.hosts, this.probes, this.options.latencyMs);
    const { coordinators, participants, acceptors } = namesIn(this.options);
    this.coordinators = coordinators.map((name) => new CoordinatorHost(this, name));
    this.coordinator = this.coordinators[0] ?? new CoordinatorHost(this, C);
    const { successors } = this.options;
    const replaced = successors === null ? [] : lettered("R", successors + 1);
    this.participants = [...participants, ...replaced].map((name) => new ParticipantHost(this, name));
    const spares = lettered("S", this.options.spares);
    this.acceptors = [...acceptors, ...spares].map((name) => new AcceptorHost(this, name));
    this.groups = acceptors.length === 0 ? [] : [{ version: 1, acceptors }];
    for (const host of this.all()) {
      this.hosts.set(host.name, host);
      this.linksOf.set(host.name, []);
      host.isGone = replaced.indexOf(host.name) > 0;
    }
    for (const [at, a] of this.all().entries())
      for (const b of this.all().slice(at + 1))
        if (a.role === "participant" || a.role !== b.role) {
          const link: Link = { a, b, isUp: false, told: [], unnoticed: new Map() };
          this.links.set(pair(a.name, b.name), link);
          for (const { name } of [a, b]) this.linksOf.get(name)?.push(link);
        }
  }

  /** @returns the coordinators, then the participants, then the acceptors */
  all(): readonly Host[] {
    return [...this.coordinators, ...this.participants, ...this.acceptors];
  }

  startAll(): void {
    for (const host of this.hosts.values()) host.start();
  }

  host(name: NodeId): Host {
    const host = this.hosts.get(name);
    if (host === undefined) throw new Error(`no node ${name}`);
    return host;
  }

  participant(name: NodeId): ParticipantHost {
    const host = this.participants.find((each) => each.name === name);
    if (host === undefined) throw new Error(`no participant ${name}`);
    return host;
  }

  /** @returns the coordinator that gave out the id */
  coordinatorOf(id: TransactionId): CoordinatorHost {
    const name = parseTransactionId(id)?.coordinator;
    return this.coordinators.find((each) => each.name === name) ?? this.coordinator;
  }

  /** Lets `forMs` of virtual time pass, or less if `done` returns true. */
  run(forMs: number, done?: () => boolean): Promise<boolean> {
    return this.timeline.run(this.timeline.nowMs + forMs, done);
  }

  isUp(a: NodeId, b: NodeId): boolean {
    return this.links.get(pair(a, b))?.isUp === true;
  }

  /** Whether a node believes that its link to another one is up. */
  seemsUp(to: NodeId, other: NodeId): boolean {
    const link = this.links.get(pair(to, other));
    return link !== undefined && [...link.told, ...link.unnoticed.keys()].some(({ name }) => name === to);
  }

  /** Whether every node that is not lost for good is running, with all its links up. */
  get isWhole(): boolean {
    return [...this.links.values()].every(({ a, b, isUp }) => isUp || a.isGone || b.isGone);
  }

  cut(a: NodeId, b: NodeId, cut: boolean): void {
    this.network.setCut(a, b, cut);
    this.linkChanged(a, b);
  }

  /** Two nodes take each other for dead, though their messages still arrive. */
  suspect(a: NodeId, b: NodeId, suspected: boolean): void {
    if (suspected) this.suspects.add(pair(a, b));
    else this.suspects.delete(pair(a, b));
    this.linkChanged(a, b);
  }

  /** Ends all cuts and suspicions. */
  healLinks(): void {
    this.suspects.clear();
    for (const { a, b } of this.links.values()) this.network.setCut(a.name, b.name, false);
    for (const link of this.links.values()) this.updateLink(link);
  }

  /** A node was started, or has crashed. */
  linksChanged(node: NodeId): void {
    for (const link of this.linksOf.get(node) ?? []) this.updateLink(link);
  }

  private linkChanged(a: NodeId, b: NodeId): void {
    const link = this.links.get(pair(a, b));
    if (link !== undefined) this.updateLink(link);
  }

  /** Tells both nodes if their link came up or went down. A node may crash as a result, which changes its links too. */
  private updateLink(link: Link): void {
    const { a, b } = link;
    const linked =
      a.isAlive && b.isAlive && !this.network.isCut(a.name, b.name) && !this.suspects.has(pair(a.name, b.name));
    if (linked === link.isUp) return;
    link.isUp = linked;
    if (linked) {
      this.timeline.after(0, () => this.link(link));
    } else {
      const { told } = link;
      link.told = [];
      if (told.includes(a)) this.endLink(link, a, b);
      if (told.includes(b)) this.endLink(link, b, a);
    }
  }

  /** A node may notice late that a link has ended, but at the latest when the next one begins. */
  private endLink({ unnoticed }: Link, host: Host, other: Host): void {
    const { incarnation } = host;
    const notice = (): void => {
      if (unnoticed.get(host) !== notice) return;
      unnoticed.delete(host);
      if (host.incarnation !== incarnation) return;
      host.guard(() => host.linkDown(other.name));
      for (const probe of this.probes) probe.unlinked?.(host.name, other.name);
    };
    unnoticed.set(host, notice);
    const afterMs = this.noticeMs();
    if (afterMs === 0) notice();
    else this.timeline.after(afterMs, () => host.inTime(notice));
  }

  /** Begins a transaction with all its work in one request. @returns null if it was refused */
  submit(
    work: SimulatedWork,
    timeoutMs = 0,
    id: TransactionId | null = null,
    at: CoordinatorHost = this.coordinator,
    protocol: ProtocolName = this.options.protocol,
  ): TransactionId | null {
    const branches = Object.entries(work).map(([participant, items]) => ({
      participant,
      work: () => bytes(items.join("; ")),
    }));
    let given: TransactionId | null = null;
    const told: Answer[] = [];
    const tell = (answer: Answer) => {
      if (given === null) told.push(answer);
      else this.answered(given, answer, "begin");
    };
    this.request(
      at,
      () => `submit of ${given}`,
      tell,
      (told) => {
        given = at.coordinator.submits.submit({ id, protocol, timeoutMs, patienceMs, branches }, told);
      },
    );
    if (given === null) return null;
    const plan: SchedulePlan = {
      id: given,
      protocol,
      acceptors: at.acceptorsOf(given, protocol),
      mode: capabilitiesOf(protocol).oneShot ? "at once" : "item by item",
      timeoutMs,
      since: 0,
      isSubmitted: true,
      work: new Map(Object.entries(work)),
    };
    for (const probe of this.probes) probe.begun?.(plan);
    for (const answer of told) this.answered(given, answer, "begin");
    return given;
  }

  /** Sends the same request again, like a client that got no answer. */
  retry(id: TransactionId, work: SimulatedWork, protocol: ProtocolName = this.options.protocol): void {
    if (this.committing.has(id)) {
      this.note(`commit of ${id} again`);
      this.commit(this.coordinatorOf(id), id, 0, "retry");
      return;
    }
    const branches = Object.entries(work).map(([participant, items]) => ({
      participant,
      work: () => bytes(items.join("; ")),
    }));
    this.note(`begin of ${id} again`);
    const at = this.coordinatorOf(id);
    const tell = (answer: Answer) => this.answered(id, answer, "retry");
    this.request(
      at,
      () => `second submit of ${id}`,
      tell,
      (told) => at.coordinator.submits.submit({ id, protocol, timeoutMs: 0, patienceMs, branches }, told),
    );
  }

  /**
   * Begins an interactive transaction: the client sends its work item by item, and then commits.
   *
   * @param initiator the participant whose last item is sent after all others and begins the commit; null: the client
   * asks for it
   * @param manner how the client works; null: one statement after the other, without delay
   */
  interact(
    work: SimulatedWork,
    timeoutMs = 0,
    initiator: NodeId | null = null,
    at: CoordinatorHost = this.coordinator,
    protocol: ProtocolName = this.options.protocol,
    manner: Manner | null = null,
  ): TransactionId | null {
    let given: TransactionId | null = null;
    const since = manner?.isAgain === true ? this.began : 0;
    this.orRefused(at, () => {
      const openMs = manner?.openMs ?? 0;
      const { id, began } = at.coordinator.interactive.begin(protocol, {
        timeoutMs,
        initiator: initiator ?? "",
        openMs,
        since,
      });
      given = id;
      this.began = began;
    });
    if (given === null) return null;
    const id: TransactionId = given;
    const plan: SchedulePlan = {
      id,
      protocol,
      acceptors: at.acceptorsOf(id, protocol),
      mode: "item by item",
      timeoutMs,
      since,
      isSubmitted: false,
      work: new Map(Object.entries(work)),
    };
    for (const probe of this.probes) probe.begun?.(plan);
    const items = Object.entries(work).flatMap(([participant, list]) => list.map((item) => ({ participant, item })));
    const last = items.findLastIndex(({ participant }) => participant === initiator);
    if (last >= 0) items.push(...items.splice(last, 1));
    // The time limit that was given at the begin also holds for the commit.
    const commitMs = manner === null ? timeoutMs : 0;
    void this.talk(new Dialogue(this, at, id, manner), items, initiator !== null, commitMs);
    return id;
  }

  /** Whether the client of an interactive transaction has asked for the commit. */
  isCommitting(id: TransactionId): boolean {
    return this.committing.has(id);
  }

  abort(id: TransactionId): void {
    this.note(`${id} is cancelled`);
    const at = this.coordinatorOf(id);
    const tell = (answer: Answer) => this.answered(id, answer, "status");
    this.request(
      at,
      () => `abort of ${id}`,
      tell,
      (told) => at.coordinator.interactive.abort(id, told),
    );
  }

  /** A client asks for the outcome of a transaction that is no longer open for work. */
  ask(id: TransactionId): void {
    const at = this.coordinatorOf(id);
    at.guard(() => {
      const { engine, openTransactions, protocolSelector } = at.coordinator;
      if (openTransactions.get(id) !== undefined || !engine.mayTell(id)) return;
      const isAnswered = this.clients.send(at, () => `status of ${id}`);
      engine.ask(id, protocolSelector.forLookup(id), (answer) => {
        isAnswered();
        this.answered(id, answer, "status");
      });
    });
  }

  /**
   * A client whose coordinator is down asks another one. That can answer if it knows the acceptors that decide the
   * transaction.
   */
  askAnother(id: TransactionId): void {
    const at = this.coordinators.find(({ isAlive, runsStaleDirectory, coordinator }) => {
      return isAlive && !runsStaleDirectory && coordinator.groups.of(id) !== null;
    });
    at?.guard(() => {
      const { engine, protocolSelector } = at.coordinator;
      const isAnswered = this.clients.send(at, () => `status of ${id} at another coordinator`);
      engine.ask(id, protocolSelector.forLookup(id), (answer) => {
        isAnswered();
        // The answer `not-mine` means that the transaction's own coordinator is running again.
        if (answer.outcome !== "not-mine") this.answered(id, answer, "elsewhere");
      });
    });
  }

  /** Whether no transaction is running anywhere. */
  get isQuiet(): boolean {
    return this.services.isIdle && [...this.hosts.values()].every((host) => host.isGone || host.isQuiet);
  }

  note(text: string): void {
    for (const probe of this.probes) probe.note?.(text);
  }

  private async talk(
    dialogue: Dialogue,
    items: readonly DialogueStatement[],
    isBegunByLast: boolean,
    timeoutMs: number,
  ): Promise<void> {
    this.dialogues.add(dialogue);
    const { at, id } = dialogue;
    await dialogue.work(items, isBegunByLast, () => {
      this.note(`commit of ${id}`);
      this.commit(at, id, timeoutMs, "begin");
    });
    this.dialogues.delete(dialogue);
  }

  /** Clients of this process get no answers to their requests any more. */
  private hungUp(node: NodeId): void {
    for (const dialogue of this.dialogues) if (dialogue.at.name === node) dialogue.lost();
  }

  commit(at: CoordinatorHost, id: TransactionId, timeoutMs: number, to: "begin" | "retry"): void {
    const tell = (answer: Answer) => this.answered(id, answer, to);
    this.request(
      at,
      () => `commit of ${id}`,
      tell,
      (told) => at.coordinator.interactive.commit(id, timeoutMs, told),
    );
    // If the commit was refused, the transaction is still open for work.
    if (!at.isOpenForWork(id)) this.committing.add(id);
  }

  /** Sends a request, and checks that the coordinator answers it once, or refuses it at once. */
  request(at: CoordinatorHost, what: () => string, tell: TellAnswer, ask: (tell: TellAnswer) => void): void {
    this.orRefused(at, () => {
      const isFirst = this.clients.send(at, what);
      try {
        ask((answer, transaction) => {
          if (!isFirst()) this.violated("client answered", `the ${what()} is answered twice`);
          tell(answer, transaction);
        });
      } catch (error) {
        isFirst();
        throw error;
      }
    });
  }

  /** Runs a client's request. If the coordinator refuses it, nothing was begun. */
  orRefused(at: CoordinatorHost, ask: () => void): void {
    at.guard(() => {
      try {
        ask();
      } catch (error) {
        if (!(error instanceof NemconError)) throw error;
        this.note(`refused: ${error.reason}`);
      }
    });
  }

  private violated(rule: string, what: string): void {
    for (const probe of this.probes) probe.violated?.(rule, what);
  }

  answered(id: TransactionId, answer: Answer, to: AnswerTo): void {
    for (const probe of this.probes) probe.answered?.(id, answer, to);
  }

  private link(link: Link): void {
    const { a, b } = link;
    const up = (host: Host, other: Host): void => {
      link.unnoticed.get(host)?.();
      link.told = [...link.told, host];
      for (const probe of this.probes) probe.linked?.(host.name, other.name);
      host.guard(() => host.linkUp(other.name));
    };
    const stillUp = () => link.isUp && a.isAlive && b.isAlive;
    const steps = [
      () => a.guard(() => introduce(this, b, a)),
      () => b.guard(() => introduce(this, a, b)),
      () => up(b, a),
      () => up(a, b),
    ];
    for (const step of steps) if (stillUp()) step();
  }

  /** The node that runs on an older copy of its directory since a power cut; null: there is none. */
  get copy(): Host | null {
    return this.all().find(({ isCopy }) => isCopy) ?? null;
  }
}
