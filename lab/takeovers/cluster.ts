/** Replicas of coordinators and of two participants: the shipped `Replica` in each process, over one simulated store. */

import { join } from "node:path";
import { Coordinator } from "../../coordinator/coordinator.ts";
import { parseTransactionId, type TransactionId } from "../../protocols/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { silentLog } from "../../runtime/base/telemetry/logs/index.ts";
import { Replica, type Claimed, type ReplicaReach } from "../../runtime/journal/shared/index.ts";
import { link } from "./links.ts";
import { ReplicatedNode } from "./node.ts";
import { SimulatedProcess } from "./process.ts";
import { HOME, TakeoverRequests } from "./requests.ts";
import { LEASE_MS, type TakeoverScene } from "./scene.ts";
import { SimulatedServer } from "./server.ts";
import { SimulatedLogs, SimulatedStoreConnection } from "./store.ts";

/** A bug that a test plants (lab/bugs/takeovers.ts). */
export interface PlantedInTakeovers {
  readonly logs?: typeof SimulatedLogs;
  readonly server?: typeof SimulatedServer;
  /** Changes each holder after its claim. */
  readonly changeHolder?: (holder: Claimed["holder"]) => void;
  readonly changeReplica?: (replica: Replica) => void;
  readonly changeReach?: (reach: ReplicaReach) => ReplicaReach;
}

export interface SimulatedReplica {
  /** A participant's name, or `C` for all coordinators. */
  readonly service: string;
  readonly process: SimulatedProcess;
  readonly replica: Replica;
}

export const PARTICIPANTS = ["P1", "P2"] as const;
const log = silentLog();

export class ReplicatedCluster {
  readonly logs: SimulatedLogs;
  readonly servers: ReadonlyMap<string, SimulatedServer>;
  /** Those that were not stopped or killed. */
  readonly replicas = new Set<SimulatedReplica>();
  /** How many processes have not closed their files yet. */
  running = 0;
  /** Whether the store has lost changes that it had confirmed. */
  isRewound = false;
  private readonly scene: TakeoverScene;
  private readonly directory: string;
  private readonly planted: PlantedInTakeovers;
  private readonly opened: ReplicatedNode[] = [];
  private readonly processes: SimulatedProcess[] = [];
  private readonly requests: TakeoverRequests;

  constructor(scene: TakeoverScene, directory: string, planted: PlantedInTakeovers) {
    [this.scene, this.directory, this.planted] = [scene, directory, planted];
    this.requests = new TakeoverRequests(scene);
    this.logs = new (planted.logs ?? SimulatedLogs)(scene);
    this.servers = new Map(PARTICIPANTS.map((name) => [name, new (planted.server ?? SimulatedServer)(scene)]));
  }

  /** All that believe that they hold their name. */
  get nodes(): ReplicatedNode[] {
    return this.opened.filter(({ state, process }) => state === "serving" && !process.isKilled);
  }

  /** Whether each name has one node, a coordinator's among them, each reaches its peers, and nothing is under way. */
  get isAtRest(): boolean {
    const { nodes, scene } = this;
    return (
      nodes.length > PARTICIPANTS.length &&
      nodes.length === this.logs.heads(null).length &&
      nodes.every((node) => node.isAwake && !scene.judges.isFenced(node) && node.core.engine.liveCount === 0) &&
      nodes.every(
        ({ process }) => !process.cutFrom.has("database") && nodes.every((other) => process.reaches(other.process)),
      ) &&
      this.servers.values().every(({ prepared }) => prepared.size === 0)
    );
  }

  start(service: string): SimulatedReplica {
    const { scene } = this;
    const process = new SimulatedProcess(scene, `${service}/${this.processes.length + 1}`);
    const server = this.servers.get(service) ?? null;
    const fail = (error: unknown): never => {
      if (this.isRewound && NemconError.is(error, "JOURNAL_RESTORED"))
        scene.note(`${process.name} stops with an alarm`);
      else scene.judges.violated("no failure", `${process.name} stops: ${NemconError.from(error).message}`);
      return this.stop(started, "kill") as never;
    };
    let claims = 0;
    const reach = this.reachOf(process, () => replica.own, server === null);
    const replica: Replica = new Replica({
      url: "",
      ports: {
        store: new SimulatedStoreConnection(this.logs, process),
        clock: process.clock,
        newHolderId: () => `${process.name}.${(claims += 1)}`,
        copying: scene.copying,
      },
      cluster: "simulated",
      role: server === null ? "coordinator" : "participant",
      node: service,
      directory: join(this.directory, String(this.processes.push(process))),
      zone: "",
      leaseMs: LEASE_MS,
      scheduler: process.scheduler,
      log,
      onFatal: fail,
      address: () => process.name,
      open: (claimed) => {
        this.planted.changeHolder?.(claimed.holder);
        const node = new ReplicatedNode(process, claimed, server);
        this.opened.push(node);
        return Promise.resolve(node);
      },
      whyNotNew: () => Promise.resolve(null),
      reach: this.planted.changeReach?.(reach) ?? reach,
      onLook: () => undefined,
    });
    this.planted.changeReplica?.(replica);
    const started = { service, process, replica };
    this.replicas.add(started);
    this.running += 1;
    replica.start().catch(fail);
    return started;
  }

  /** As in the shipped replicas, a coordinator goes by its links and a participant by probes. */
  private reachOf(process: SimulatedProcess, own: () => string | null, isCoordinator: boolean): ReplicaReach {
    const isLinked = (need: string): boolean =>
      this.nodes.some((node) => node.process === process && node.name === own() && node.links.has(need));
    const answersProbe = (need: string): boolean =>
      need === "database"
        ? !process.cutFrom.has(need)
        : this.nodes.some((node) => node.name === need && node.isAwake && process.reaches(node.process));
    const coordinators = (): string[] =>
      this.logs.heads(null).flatMap(({ role, name }) => (role === "coordinator" ? name : []));
    return {
      patienceMs: (isCoordinator ? 3 : 1) * LEASE_MS,
      needs: () => (own() === null ? [] : isCoordinator ? PARTICIPANTS : ["database", ...coordinators()]),
      lacks: (needs) =>
        Promise.resolve(needs.filter((need) => !isLinked(need) && (isCoordinator || !answersProbe(need)))),
    };
  }

  /** @param from as in `SimulatedProcess.cutFrom` */
  cutOff(process: SimulatedProcess, from: string): void {
    process.cutFrom.add(from);
    for (const node of this.nodes)
      for (const end of node.links.values()) if (!node.process.reaches(end.peer.process)) end.cut();
  }

  /** At rest. */
  compare(): void {
    const commits = [...this.servers.values()].map(({ committed }) => committed);
    this.scene.judges.compare(commits);
    this.requests.compare(commits[0] ?? new Set(), this.nodes.find(({ name }) => name === HOME)?.messages ?? []);
  }

  stop(stopped: SimulatedReplica, how: "stop" | "kill"): void {
    const { process, replica } = stopped;
    if (how === "kill") process.kill();
    if (!this.replicas.delete(stopped)) return;
    process.inTime(() => replica.close().then(() => (this.running -= 1)));
  }

  killAll(): void {
    for (const process of this.processes) process.kill();
    for (const replica of this.replicas) this.stop(replica, "kill");
  }

  /** Participants dial any node of a name to which they have no link, and a newer one in place of an older one. */
  dial(): void {
    const awake = this.nodes.filter(({ isAwake }) => isAwake);
    const coordinators = awake.filter(({ core }) => core instanceof Coordinator);
    for (const node of awake.filter((each) => !coordinators.includes(each)))
      for (const other of coordinators.filter(({ process }) => process.reaches(node.process))) {
        const linked = node.links.get(other.name)?.peer.incarnation ?? 0;
        if (linked < other.incarnation && this.scene.random.chance(0.5)) link(node, other);
      }
  }

  /** A client submits a transaction at any replica, also at a paused one. */
  submit(): void {
    const { random } = this.scene;
    const chosen = random.some(
      [...this.replicas].filter(({ service }) => !this.servers.has(service)),
      1,
    );
    const drawn = this.requests.draw();
    const branches = PARTICIPANTS.map((participant) => {
      const work = this.requests.workAt(participant, drawn);
      return { participant, work: () => work };
    });
    for (const { process, replica } of chosen)
      process.inTime(() => {
        const node = this.nodes.find((each) => each.process === process && each.name === replica.own);
        if (!(node?.core instanceof Coordinator)) return;
        const request = { id: null, protocol: "2pc", timeoutMs: 0, patienceMs: Number.POSITIVE_INFINITY } as const;
        try {
          const id: TransactionId = node.core.submits.submit({ ...request, branches }, (answer) =>
            queueMicrotask(() => (node.answer(id, answer), this.requests.answered(id, answer))),
          );
          this.requests.sent.set(id, drawn);
        } catch (error) {
          if (!NemconError.is(error)) throw error;
        }
      });
  }

  /** Clients ask each node of a coordinator's name about one of the last transactions, or about all. */
  ask(about: "a late one" | "all"): void {
    const submitted = [...this.requests.sent.keys()];
    const ids = about === "all" ? submitted : this.scene.random.some(submitted.slice(-20), 1);
    const awake = this.nodes.filter(({ isAwake }) => isAwake);
    for (const id of ids)
      for (const node of awake) {
        const { core, name } = node;
        if (core instanceof Coordinator && name === parseTransactionId(id)?.coordinator && core.engine.mayTell(id))
          core.engine.ask(id, core.protocolSelector.forLookup(id), (answer) => node.answer(id, answer));
      }
  }
}
