/** A process whose journals are in a shared store. Its port stays, and its nodes come and go with the names that it holds. */

import type { ServiceDefinition } from "@grpc/grpc-js";
import { NemconError } from "../errors/index.ts";
import { changingServices, joinServices, OpenCalls, type ServedService } from "../grpc/index.ts";
import { refusal } from "../link/index.ts";
import type { Metric } from "../metrics/index.ts";
import { hostOf, securityOf, type Security } from "../net/index.ts";
import { Replica, type Claimed, type HeldNode, type ReplicaReach } from "../shared-journal/index.ts";
import { POOL } from "../values/index.ts";
import type { Configs } from "../config/index.ts";
import { listen, type Listening } from "./listening.ts";
import {
  callersOf,
  type MeasuredHttpHost,
  type NodeParts,
  type OpenedNode,
  type PreparedNode,
  type Replicas,
} from "./node.ts";
import type { RunningPort } from "./port.ts";
import { systemScheduler } from "./system.ts";

/** A node while this process holds its name. */
export interface PresentNode<Parts extends NodeParts> extends OpenedNode<Parts> {
  readonly calls: OpenCalls;
}

export interface ReplicaRole<Parts extends NodeParts> {
  /** The address of the store. */
  readonly url: string;
  readonly definitions: readonly ServiceDefinition[];
  readonly isBesideApplication: boolean;
  readonly localListen?: string | undefined;
  /** Why no new journal may be made, as a sentence. Default: one may. */
  readonly whyNotNew?: () => Promise<string | null>;
  /** @param own returns the node under its own name, if there is one */
  reach(own: () => PresentNode<Parts> | undefined, security: Security): ReplicaReach;
  /** @param own returns the node under its own name, and throws JOURNAL_UNAVAILABLE if there is none */
  http(host: MeasuredHttpHost, own: () => PresentNode<Parts>): ReturnType<NodeParts["http"]>;
}

export interface RunningReplica<Parts extends NodeParts> {
  readonly running: RunningPort;
  /** @throws NemconError JOURNAL_UNAVAILABLE */
  own(): PresentNode<Parts>;
}

/** When a refused caller should try again, in milliseconds. */
const AGAIN_MS = 200;
/** How long a node's last answers may take to leave. */
const LAST_ANSWERS_MS = 20;
/** How long a client stays connected to a coordinator without a name, and is told why. */
const SHED_MS = 1_000;
/** A coordinator with a new name refuses participants that it has not met. So long they have, after the first one. */
const MEET_MS = 1_000;

/** @throws NemconError where the configuration, the store or the address does not allow to serve */
export async function serveReplica<Parts extends NodeParts>(
  prepared: PreparedNode<Parts>,
  role: ReplicaRole<Parts>,
): Promise<RunningReplica<Parts>> {
  const port = new ReplicaPort(prepared, role);
  return { running: await port.start(), own: () => port.own() };
}

class ReplicaPort<Parts extends NodeParts> {
  private readonly prepared: PreparedNode<Parts>;
  private readonly role: ReplicaRole<Parts>;
  private readonly config: Configs["coordinator" | "participant"];
  private readonly security;
  private readonly callers;
  private readonly replica: Replica;
  /** That with its own name comes first. */
  private readonly nodes: (PresentNode<Parts> & { readonly routed: readonly ServedService[]; isReady: boolean })[] = [];
  private readonly watchers = new Set<() => void>();
  private readonly ready = Promise.withResolvers<void>();
  private server: Listening | null = null;
  private shedding: NodeJS.Timeout | undefined;
  private isStopping = false;

  constructor(prepared: PreparedNode<Parts>, role: ReplicaRole<Parts>) {
    const { log, onFatal } = prepared;
    const config = (this.config = prepared.config as Configs["coordinator" | "participant"]);
    const isCoordinator = prepared.role === "coordinator";
    [this.prepared, this.role] = [prepared, role];
    if (config.address === "" && ["0.0.0.0", "::"].includes(hostOf(config.listen)))
      throw new NemconError(
        "CONFIG_INVALID",
        `Other nodes can't reach this replica at ${config.listen}. Give it its own address too, such as --address $POD_IP:PORT.`,
      );
    const names = isCoordinator ? [config.node, POOL] : [config.node];
    this.security = securityOf(
      config,
      names.map((node) => ({ node, role: prepared.role })),
    );
    const parts = (): Parts[] => this.nodes.map((node) => node.parts);
    this.callers = callersOf(prepared, this.security, parts, (secret) => isCoordinator && this.replica.holds(secret));
    try {
      this.replica = new Replica({
        ...config,
        url: role.url,
        role: isCoordinator ? "coordinator" : "participant",
        leaseMs: config.times.leaseMs,
        scheduler: systemScheduler,
        log,
        onFatal,
        address: () => this.address,
        open: (claimed) => this.open(claimed),
        whyNotNew: role.whyNotNew ?? (() => Promise.resolve(null)),
        reach: role.reach(() => this.nodes[0], this.security),
        onLook: () => this.onLook(),
      });
    } catch (thrown) {
      this.callers.close();
      throw thrown;
    }
  }

  private get address(): string {
    return this.config.address || (this.server?.address ?? this.config.listen);
  }

  async start(): Promise<RunningPort> {
    const { nodes, callers, role } = this;
    try {
      const server = (this.server = await listen(this.prepared, this.security, {
        nodes,
        callers,
        services: changingServices(role.definitions, (name) => this.named(name)),
        http: (host) => this.http(host),
        isBesideApplication: role.isBesideApplication,
        localListen: role.localListen,
        absent: (name) => this.absent(name),
        metrics: () => this.metrics(),
      }));
      this.shedding = setInterval(() => this.isNameless && server.hangUp(), SHED_MS).unref();
      await this.replica.start();
      const { address, localAddress } = server;
      return { address, localAddress, ready: this.ready.promise, close: () => this.close() };
    } catch (thrown) {
      await this.close();
      throw thrown;
    }
  }

  /** A coordinator without a name keeps no client: its next connection may lead to another replica. */
  private get isNameless(): boolean {
    return this.prepared.role === "coordinator" && this.nodes.length === 0;
  }

  private async http(host: MeasuredHttpHost): ReturnType<NodeParts["http"]> {
    const listener = await this.role.http(host, () => this.own());
    return (request, response) => {
      if (this.isNameless) response.setHeader("Connection", "close");
      listener(request, response);
    };
  }

  own(): PresentNode<Parts> {
    return this.named("");
  }

  private named(name: string) {
    const node = this.nodes.find(({ names }) => name === "" || names.includes(name));
    if (node === undefined) throw this.absent(name);
    return node;
  }

  private absent(name: string): NemconError {
    const { trouble, heads } = this.replica;
    const wanted = name || this.config.node;
    const holder = heads.find((head) => head.name === wanted && head.free === null && head.address !== this.address);
    const why =
      trouble === null
        ? `This replica does not hold ${wanted} now${holder === undefined ? "" : `: the one at ${holder.address} does`}.`
        : `The PostgreSQL with the journal of ${wanted} is not available: ${trouble}`;
    if (this.isStopping) return new NemconError("SHUTTING_DOWN", "The server is stopping.");
    return new NemconError("JOURNAL_UNAVAILABLE", why, { retryAfterMs: AGAIN_MS });
  }

  private async open(claimed: Claimed): Promise<HeldNode> {
    const { replica, watchers, security, callers } = this;
    const replicas: Replicas = {
      get heads() {
        return replica.heads;
      },
      watch: (listener) => (watchers.add(listener), { close: () => void watchers.delete(listener) }),
    };
    const opened = await this.prepared.open({
      security,
      address: () => this.address,
      shared: { claimed, replicas, callers },
    });
    const node = { ...opened, calls: new OpenCalls(), routed: joinServices([opened]), isReady: false };
    return {
      node: node.node,
      serve: () => {
        this.nodes.push(node);
        node.parts.serving?.();
        const isNew = node.role === "coordinator" && node.incarnation === 1;
        const ready = (): void => ((node.isReady = true), this.onLook());
        node.readiness.begin({ setServing: () => void (isNew ? setTimeout(ready, MEET_MS).unref() : ready()) });
      },
      close: () => {
        if (this.nodes.includes(node)) this.nodes.splice(this.nodes.indexOf(node), 1);
        node.parts.answerWaiting?.();
        const isAway = replica.trouble !== null && !this.isStopping;
        node.links.close(isAway ? refusal("JOURNAL_UNAVAILABLE", this.absent(claimed.name).message) : undefined);
        node.close();
        const gone = new NemconError("COORDINATOR_UNREACHABLE", `This replica no longer holds ${claimed.name}.`);
        // After the answers that were just given. A stop ends what is left by itself.
        if (!this.isStopping) setTimeout(() => node.calls.fail(gone), LAST_ANSWERS_MS);
      },
    };
  }

  /** A participant's standby is ready, since its application is served. A coordinator needs a name. */
  private onLook(): void {
    if (this.isStopping) return;
    const [own] = this.nodes;
    const isStandby = this.prepared.role === "participant" && this.replica.isFollowing;
    const isReady = (own?.isReady === true && this.replica.cutOffFrom.length === 0) || isStandby;
    // Requests for a participant go through coordinators, which say what is away.
    if (isReady || this.prepared.role === "coordinator") this.server?.setServing(isReady);
    if (isReady) this.ready.resolve();
    for (const listener of this.watchers) listener();
  }

  private metrics(): readonly Metric[] {
    const { trouble, takeovers, failovers } = this.replica;
    const one = (name: string, type: "gauge" | "counter", help: string, value: number): Metric => ({
      name,
      type,
      help,
      samples: [{ value }],
    });
    return [
      one(
        "nemcon_journal_store_up",
        "gauge",
        "Whether the PostgreSQL with the shared journals answers.",
        Number(trouble === null),
      ),
      one(
        "nemcon_journals_held",
        "gauge",
        "Shared journals that this replica holds; 0 at a standby.",
        this.nodes.length,
      ),
      one(
        "nemcon_takeovers_total",
        "counter",
        "Shared journals that this replica has taken from an earlier holder.",
        takeovers,
      ),
      one(
        "nemcon_failovers_total",
        "counter",
        "Takeovers from a replica that had died or lost its lease. Graceful stops and starts are not counted.",
        failovers,
      ),
    ];
  }

  private async close(): Promise<void> {
    const { replica, server } = this;
    this.isStopping = true;
    clearInterval(this.shedding);
    await replica.stop();
    await server?.drain(this.config.times.stopMs);
    // Others can take its names while its clients read their last answers.
    await Promise.all([replica.close(), server?.close()]);
    this.callers.close();
  }
}
