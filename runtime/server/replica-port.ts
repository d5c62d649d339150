/** The port of a process whose journals are in a shared store. It stays while the nodes behind it come and go. */

import { assert } from "../../protocols/index.ts";
import { NemconError } from "../base/errors/index.ts";
import { changingServices } from "../net/grpc/index.ts";
import { hostOf, securityOf, type Security } from "../net/index.ts";
import { inStep, PostgresStore, SharedWatch } from "../journal/shared/index.ts";
import { POOL } from "../base/values/index.ts";
import { listen, type Listening } from "./listening.ts";
import { replicaMetrics } from "./metrics.ts";
import type { MeasuredHttpHost, NodeComponents } from "./node.ts";
import { awaitParity } from "./parity.ts";
import type { PortOptions, RunningPort } from "./port.ts";
import { ReplicaNodes, type PresentNode, type ReplicableNode, type ReplicaHost, type CalledNode } from "./replica.ts";
import { systemScheduler } from "./system.ts";
import { tryTakeovers } from "./takeover-trials.ts";

export interface RunningReplica<Components extends NodeComponents> {
  readonly running: RunningPort;
  /** @throws NemconError JOURNAL_UNAVAILABLE */
  own(): PresentNode<Components>;
}

export interface ReplicaPortOptions extends Omit<PortOptions, "address"> {
  /** Replicas of participants behind the same port. Each claims and loses its name by itself. Default: none. */
  readonly neighbours?: readonly ReplicableNode[];
}

/** How long a client stays connected to a coordinator without a name, and is told why. */
const SHED_MS = 1_000;

/**
 * @param prepared answers HTTP, health checks, and the calls and links that name no node
 * @throws NemconError where the configuration, the store or the address does not allow to serve
 */
export async function serveReplica<Components extends NodeComponents>(
  prepared: ReplicableNode<Components>,
  options: ReplicaPortOptions = {},
): Promise<RunningReplica<Components>> {
  const port = new ReplicaPort(prepared, options);
  try {
    return await port.start();
  } catch (thrown) {
    await port.close();
    throw thrown;
  }
}

/** All looks at the store end before a failure closes the replicas. */
async function endAll(looks: readonly Promise<void>[]): Promise<void> {
  for (const look of await Promise.allSettled(looks)) if (look.status === "rejected") throw look.reason;
}

class ReplicaPort<Components extends NodeComponents> implements ReplicaHost {
  readonly security: Security;
  private readonly stopping = new AbortController();
  private readonly watch: SharedWatch | null;
  private readonly scheduler = inStep(systemScheduler);
  /** The ends of the replicas that have stopped alone. */
  private readonly dismissed: Promise<void>[] = [];
  private readonly prepared: ReplicableNode<Components>;
  private readonly options: ReplicaPortOptions;
  private readonly main: ReplicaNodes<Components>;
  private readonly neighbours: ReplicaNodes<NodeComponents>[] = [];
  /** The nodes of all replicas. The server keeps this array, so it is changed in place. */
  private readonly nodes: (CalledNode<NodeComponents> & { readonly needsName?: boolean })[] = [];
  private readonly ready = Promise.withResolvers<void>();
  private server: Listening | null = null;
  private shedding: NodeJS.Timeout | undefined;
  private hasStarted = false;

  constructor(prepared: ReplicableNode<Components>, options: ReplicaPortOptions) {
    const { config } = prepared.replication;
    this.prepared = prepared;
    this.options = options;
    if (config.address === "" && ["0.0.0.0", "::"].includes(hostOf(config.listen)))
      throw new NemconError(
        "CONFIG_INVALID",
        `Other nodes can't reach this replica at ${config.listen}. Give it its own address too, such as --address $POD_IP:PORT.`,
      );
    const named = [prepared, ...(options.neighbours ?? [])].map(({ role, config: { node } }) => ({ node, role }));
    if (prepared.role === "coordinator") named.push({ node: POOL, role: prepared.role });
    this.security = securityOf(config, named);
    const jointMove = options.neighbours === undefined ? undefined : { isDue: () => this.areAllCompared };
    this.watch =
      options.neighbours === undefined
        ? null
        : new SharedWatch(PostgresStore.at(prepared.replication.url, config.cluster));
    this.main = new ReplicaNodes(prepared, this, jointMove);
  }

  get address(): string {
    const { config } = this.prepared.replication;
    return config.address || (this.server?.address ?? config.listen);
  }

  get isStopping(): boolean {
    return this.stopping.signal.aborted;
  }

  get health(): ReplicaHost["health"] {
    return this.all.map(({ health }) => health);
  }

  share(): ReturnType<ReplicaHost["share"]> {
    return this.watch && { store: this.watch.view(), scheduler: this.scheduler };
  }

  dismiss(replica: object): void {
    const at = this.neighbours.findIndex((each) => each === replica);
    if (at < 0 || this.isStopping) return;
    for (const each of this.neighbours.splice(at, 1))
      this.dismissed.push(each.replica.close().finally(() => each.callers.close()));
  }

  private get all(): readonly ReplicaNodes<NodeComponents>[] {
    return [this.main, ...this.neighbours];
  }

  /** A coordinator's journal that moved in without those of its participants would refuse the store's participants. */
  private get areAllCompared(): boolean {
    return this.all.every(({ replica }) => replica.localJournal !== "uncompared");
  }

  async start(): Promise<RunningReplica<Components>> {
    const { main, prepared, nodes } = this;
    const { neighbours = [], isBesideApplication = false, localListen, localServices, proxy } = this.options;
    assert(neighbours.length === 0 || prepared.role === "coordinator", "only a coordinator shares its port");
    // The coordinator moves first, so its claim decides between two processes that bring journals at the same time.
    const jointMove = { isDue: () => this.areAllCompared && main.replica.localJournal === "none" };
    for (const each of neighbours) this.neighbours.push(new ReplicaNodes(each, this, jointMove));
    await Promise.all([prepared, ...neighbours].map(async ({ replication }) => replication.check?.()));
    const server = await listen(prepared, this.security, {
      nodes,
      callers: main.callers,
      services: changingServices(prepared.replication.definitions, (name) => this.replicaOf(name).named(name)),
      http: (host) => this.http(host),
      isBesideApplication,
      localListen,
      localServices,
      proxy,
      absent: (name) => this.replicaOf(name).absent(name),
      metrics: () => replicaMetrics(this.all),
      hasNodeLabels: neighbours.length > 0,
    });
    this.server = server;
    this.shedding = setInterval(() => this.isNameless && server.hangUp(), SHED_MS).unref();
    await endAll(this.neighbours.map(({ replica }) => replica.compareLocal()));
    await main.replica.start();
    await endAll(this.neighbours.map(({ replica }) => replica.start()));
    const { leaseMs } = prepared.replication.config.times;
    void awaitParity(() => this.all, leaseMs, prepared.log, this.stopping.signal).then(() => {
      this.hasStarted = !this.isStopping;
      return this.hasStarted && this.onLook();
    });
    void tryTakeovers(() => this.all, leaseMs, prepared.log, this.stopping.signal);
    const { address, localAddress } = server;
    const running = { address, localAddress, ready: this.ready.promise, close: () => this.close() };
    return { running, own: () => main.named("") };
  }

  onNodesChanged(): void {
    const beside = this.neighbours.flatMap(({ nodes }) => nodes).map((node) => ({ ...node, needsName: true }));
    this.nodes.splice(0, this.nodes.length, ...this.main.nodes, ...beside);
  }

  /** Neighbours count only for the start: afterwards clients can go on without one of the participants. */
  onLook(): void {
    const isReady = this.hasStarted && this.main.isReady;
    // Requests for a participant go through coordinators, which say what is away.
    if (isReady || this.prepared.role === "coordinator") this.server?.setServing(isReady);
    if (isReady) this.ready.resolve();
  }

  async close(): Promise<void> {
    const { all, server } = this;
    this.stopping.abort();
    clearInterval(this.shedding);
    await Promise.all(all.map(({ replica }) => replica.stop()));
    await server?.drain(this.prepared.config.times.stopMs);
    // Others can take its names while its clients read their last answers.
    await Promise.all([...all.map(({ replica }) => replica.close()), ...this.dismissed, server?.close()]);
    for (const { callers } of all) callers.close();
  }

  private replicaOf(name: string): ReplicaNodes<NodeComponents> {
    return this.neighbours.find((each) => each.answersFor(name)) ?? this.main;
  }

  /** A coordinator without a name keeps no client: its next connection may lead to another replica. */
  private get isNameless(): boolean {
    return this.prepared.role === "coordinator" && this.main.nodes.length === 0;
  }

  private async http(host: MeasuredHttpHost): ReturnType<NodeComponents["http"]> {
    const listener = await this.prepared.replication.http(host, () => this.main.named(""));
    return (request, response) => {
      if (this.isNameless) response.setHeader("Connection", "close");
      listener(request, response);
    };
  }
}
