/** One replica of a coordinator or a participant. Its nodes come and go with the names that it holds in the shared store. */

import type { ServiceDefinition } from "@grpc/grpc-js";
import type { Scheduler } from "../engine/index.ts";
import { NemconError } from "../base/errors/index.ts";
import { joinServices, OpenCalls, type ServedService } from "../net/grpc/index.ts";
import { refusal } from "../net/link/index.ts";
import type { ReplicaHealth } from "./operator/index.ts";
import type { Security } from "../net/index.ts";
import {
  Replica,
  type Claimed,
  type Head,
  type HeldNode,
  type ReplicaReach,
  type JointMove,
  type ReplicaStore,
} from "../journal/shared/index.ts";
import type { Configs } from "../host/config/index.ts";
import { POOL } from "../base/values/index.ts";
import type { Callers } from "./callers.ts";
import {
  callersOf,
  type MeasuredHttpHost,
  type NodeComponents,
  type OpenedNode,
  type PreparedNode,
  type Replicas,
} from "./node.ts";
import { systemScheduler } from "./system.ts";

/** A node while this process holds its name. */
export interface PresentNode<Components extends NodeComponents> extends OpenedNode<Components> {
  readonly calls: OpenCalls;
}

interface ReplicaRole<Components extends NodeComponents> {
  /** That of the node, which is no acceptor. */
  readonly config: Configs["coordinator" | "participant"];
  /** The address of the store. */
  readonly url: string;
  readonly definitions: readonly ServiceDefinition[];
  /** Runs before the replica starts. @throws NemconError if it must not start */
  readonly check?: () => Promise<void>;
  /** Tries what a takeover needs beside the store. It never rejects. @returns what is missing; null: nothing */
  readonly tryTakeover?: (isStandby: boolean) => Promise<string | null>;
  /** What keeps a new process from serving, as a sentence; null: nothing does. Default: what a takeover would lack. */
  obstacleAtStart?(own: PresentNode<Components> | undefined): string | null;
  /** Why no new journal may be made, as a sentence. Default: one may. */
  readonly whyNotNew?: (heads: readonly Head[]) => Promise<string | null>;
  /** @param own returns the node under its own name, if there is one */
  reach(own: () => PresentNode<Components> | undefined, security: Security): ReplicaReach;
  /** @param own returns the node under its own name, and throws JOURNAL_UNAVAILABLE if there is none */
  http(host: MeasuredHttpHost, own: () => PresentNode<Components>): ReturnType<NodeComponents["http"]>;
}

/** A node that can also run as a replica. */
export interface ReplicableNode<Components extends NodeComponents = NodeComponents> extends PreparedNode<Components> {
  readonly replication: ReplicaRole<Components>;
}

export interface CalledNode<Components extends NodeComponents> extends PresentNode<Components> {
  readonly routed: readonly ServedService[];
  isReady: boolean;
}

/** The port behind which a replica runs. */
export interface ReplicaHost {
  readonly security: Security;
  /** `host:port` where others reach it. */
  readonly address: string;
  readonly isStopping: boolean;
  readonly health: readonly ReplicaHealth[];
  /** The connection and the timers for a further replica; null: the port has only one, which makes its own. */
  share(): { readonly store: ReplicaStore; readonly scheduler: Scheduler } | null;
  /** Stops one of several replicas for good. */
  dismiss(replica: object): void;
  onNodesChanged(): void;
  /** Called whenever the replica's readiness may have changed. */
  onLook(): void;
}

/** When a refused caller should try again, in milliseconds. */
const AGAIN_MS = 200;
/** How long a node's last answers may take to leave. */
const LAST_ANSWERS_MS = 20;
/** A coordinator with a new name refuses participants that it has not met. So long they have, after the first one. */
const MEET_MS = 1_000;

export class ReplicaNodes<Components extends NodeComponents> {
  readonly callers: Callers;
  readonly replica: Replica;
  /** That with its own name comes first. */
  readonly nodes: CalledNode<Components>[] = [];
  private readonly prepared: ReplicableNode<Components>;
  private readonly host: ReplicaHost;
  private lack: string | null = null;
  private readonly watchers = new Set<() => void>();

  /** @throws NemconError if the store's address, the directory or the file of callers can't be used */
  constructor(prepared: ReplicableNode<Components>, host: ReplicaHost, jointMove?: JointMove) {
    const { replication: role, log, onFatal } = prepared;
    const { config } = role;
    const isCoordinator = prepared.role === "coordinator";
    this.prepared = prepared;
    this.host = host;
    const components = (): Components[] => this.nodes.map((node) => node.components);
    this.callers = callersOf(
      prepared,
      this.host.security,
      components,
      (secret) => isCoordinator && this.replica.holds(secret),
    );
    try {
      this.replica = new Replica({
        ...config,
        url: role.url,
        role: isCoordinator ? "coordinator" : "participant",
        leaseMs: config.times.leaseMs,
        scheduler: systemScheduler,
        ...host.share(),
        log,
        onFatal,
        address: () => this.host.address,
        open: (claimed) => this.open(claimed),
        whyNotNew: async () => role.whyNotNew?.(this.replica.heads) ?? null,
        isHindered: () => this.lack !== null,
        jointMove,
        reach: role.reach(() => this.nodes[0], this.host.security),
        onLook: () => this.onLook(),
      });
    } catch (thrown) {
      this.callers.close();
      throw thrown;
    }
  }

  /** A participant's standby is ready, since its application is served. A coordinator needs a name. */
  get isReady(): boolean {
    const isStandby = this.prepared.role === "participant" && this.replica.isFollowing;
    return (this.nodes[0]?.isReady === true && this.replica.cutOffFrom.length === 0) || isStandby;
  }

  /** The labels of its metrics, which are the same at all replicas that can take over from each other. */
  get labels(): { readonly cluster: string; readonly name: string } {
    const { role, config } = this.prepared;
    return { cluster: config.cluster, name: role === "coordinator" ? POOL : config.node };
  }

  get health(): ReplicaHealth {
    const { trouble, loginTrouble } = this.replica;
    const obstacle = loginTrouble === null ? this.lack : `The journal database gives no new session: ${loginTrouble}`;
    return {
      name: this.labels.name,
      isActive: this.nodes.length > 0,
      storeTrouble: trouble ?? "",
      obstacle: obstacle ?? "",
    };
  }

  async tryTakeover(): Promise<void> {
    this.lack = (await this.prepared.replication.tryTakeover?.(this.replica.isFollowing)) ?? null;
  }

  /** What keeps this replica from serving as a running one does; empty: nothing does. */
  async obstacleAtStart(): Promise<string> {
    const { replication } = this.prepared;
    if (replication.obstacleAtStart !== undefined) return replication.obstacleAtStart(this.nodes[0]) ?? "";
    await this.tryTakeover();
    return this.health.obstacle;
  }

  /** Whether this is the configured name, or the name that a restore has given to the node. */
  answersFor(name: string): boolean {
    const { prepared, nodes, replica } = this;
    return name === prepared.config.node || [...nodes, ...replica.heads].some(({ node }) => node === name);
  }

  /** @param name empty: its own name @throws NemconError JOURNAL_UNAVAILABLE */
  named(name: string): CalledNode<Components> {
    const node = this.nodes.find(({ names }) => name === "" || names.includes(name));
    if (node === undefined) throw this.absent(name);
    return node;
  }

  absent(name: string): NemconError {
    const { trouble, heads } = this.replica;
    const wanted = name || this.prepared.config.node;
    const holder = heads.find(
      (head) => [head.name, head.node].includes(wanted) && head.free === null && head.address !== this.host.address,
    );
    const why =
      trouble === null
        ? `This replica does not hold ${wanted} now${holder === undefined ? "" : `: the one at ${holder.address} does`}.`
        : `The PostgreSQL with the journal of ${wanted} is not available: ${trouble}`;
    if (this.host.isStopping) return new NemconError("SHUTTING_DOWN", "The server is stopping.");
    return new NemconError("JOURNAL_UNAVAILABLE", why, { retryAfterMs: AGAIN_MS });
  }

  private async open(claimed: Claimed): Promise<HeldNode> {
    const { replica, watchers, callers } = this;
    const replicas: Replicas = {
      get heads() {
        return replica.heads;
      },
      watch: (listener) => (watchers.add(listener), { close: () => void watchers.delete(listener) }),
    };
    const opened = await this.prepared.open({
      security: this.host.security,
      address: () => this.host.address,
      stopAlone: () => this.host.dismiss(this),
      shared: { claimed, replicas, callers, health: () => this.host.health },
    });
    const node = { ...opened, calls: new OpenCalls(), routed: joinServices([opened]), isReady: false };
    return {
      node: node.node,
      serve: () => {
        this.nodes.push(node);
        this.host.onNodesChanged();
        node.components.serving?.();
        const isNew = node.role === "coordinator" && node.incarnation === node.firstIncarnation;
        const ready = (): void => ((node.isReady = true), this.onLook());
        node.readiness.begin({ setServing: () => void (isNew ? setTimeout(ready, MEET_MS).unref() : ready()) });
      },
      close: () => {
        if (this.nodes.includes(node)) this.nodes.splice(this.nodes.indexOf(node), 1);
        this.host.onNodesChanged();
        node.components.answerWaiting?.();
        const isAway = replica.trouble !== null && !this.host.isStopping;
        node.links.close(isAway ? refusal("JOURNAL_UNAVAILABLE", this.absent(claimed.name).message) : undefined);
        node.close();
        const gone = new NemconError("COORDINATOR_UNREACHABLE", `This replica no longer holds ${claimed.name}.`);
        // After the answers that were just given. A stop ends what is left by itself.
        if (!this.host.isStopping) setTimeout(() => node.calls.fail(gone), LAST_ANSWERS_MS);
      },
    };
  }

  private onLook(): void {
    if (this.host.isStopping) return;
    this.host.onLook();
    for (const listener of this.watchers) listener();
  }
}
