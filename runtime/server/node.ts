/**
 * How a node is put together, the same for every role: its journal is opened and replayed, its links are made, and its components
 * are closed in the opposite order. A role says only what differs (coordinator/server.ts and its siblings). One node or
 * several serve on the port of a process (port.ts).
 */

import { Callers } from "./callers.ts";
import { Claims } from "./claims.ts";
import { completeConfig, type ConfigInputs, type Configs, type Faults, type Role } from "../host/config/index.ts";
import type { Clock, Envelope, Journal, Network, Observer, PeerRole, Random, Scheduler } from "../engine/index.ts";
import { reasons, type NemconError } from "../base/errors/index.ts";
import { startError, type SqliteJournal } from "../journal/index.ts";
import { resultOfCall, type Links, type Peer, type ControlMessage, type Trust } from "../net/link/index.ts";
import { services, type AddressedNode, type Authorize, type ServedService } from "../net/grpc/index.ts";
import type { Security } from "../net/index.ts";
import type { HttpHost, LoadHttp } from "../net/port/index.ts";
import { version } from "../host/process/index.ts";
import { openLog, type Log } from "../base/telemetry/logs/index.ts";
import type { Metric } from "../base/telemetry/metrics/index.ts";
import { nodeMetrics, type ActiveTransaction } from "./metrics.ts";
import { NodeSpans } from "./spans.ts";
import {
  answerCall,
  handlersOf,
  type DescribedNode,
  type ReplicaHealth,
  type OperatorCalls,
  type WaitingTransaction,
} from "./operator/index.ts";
import { openNode, type NodeFile, type OpenNode } from "./opening.ts";
import { loggedObserver, openLinks, type LinkedNode } from "./peering.ts";
import { exitWith, Readiness, type Misconfiguration } from "./serving.ts";
import { shortHolder, type Claimed, type WatchedHead } from "../journal/shared/index.ts";
import { openSpans } from "../base/telemetry/spans/index.ts";
import type { PartHosts } from "../base/values/index.ts";
import { schedulerUntilClosed, systemClock, systemRandom } from "./system.ts";

export interface ServeOptions {
  /** Default: JSON lines on stderr, from the level in the configuration on. */
  readonly log?: Log;
  /** What peers are told that it runs. Default: the name and version of this package. */
  readonly software?: string;
  /** Trouble after which the process can't go on: a failed forced write, a journal that is an older copy. Default: it exits with the error's code. */
  readonly onFatal?: (error: NemconError) => never;
  /** Called when the server is not ready because its peers refuse it, and somebody has to correct a configuration. */
  readonly onNotReady?: (why: Misconfiguration, address: string) => void;
  /**
   * Nodes whose files are kept together with this one's: they may all be older copies, and can't tell. Others decide
   * whether this node is ready. Default: none.
   */
  readonly keptWith?: readonly string[];
  /**
   * The participants that share one process with their coordinator, in every replica. An unusable database then does not
   * end the process: its participant waits until it is mended. Default: none.
   */
  readonly servedTogether?: readonly string[];
  /** Shared by the nodes of a process whose HTTP API takes parts on SQLite. Default: it takes none. */
  readonly partHosts?: PartHosts;
  /** How a refused journal is restored, where no other process runs that a restore could ask. Default: `nemcon operator restore`. */
  readonly restoreCommand?: string;
}

/** What a role's components are made with. */
export interface NodeHost {
  readonly node: string;
  readonly incarnation: number;
  readonly firstIncarnation: number;
  /** `host:port` where others reach it. */
  readonly address: () => string;
  readonly log: Log;
  readonly journal: SqliteJournal;
  /** The journal's id. */
  readonly logId: string;
  readonly onFatal: (error: NemconError) => never;
  /** What every role's core takes alike. */
  readonly ports: {
    readonly node: string;
    readonly incarnation: number;
    readonly clock: Clock;
    readonly scheduler: Scheduler;
    readonly random: Random;
    readonly journal: Journal;
    readonly observer: Observer;
    /** null: this process does not use OpenTelemetry. */
    readonly spans: NodeSpans | null;
  };
  /** There when the core is asked for anything: they need it, and so come after it. */
  readonly links: Links;
  /** The way to the peers, with what a role sends beside envelopes. */
  readonly network: <More extends object>(more: More) => Network & More;
  readonly security: Security;
  readonly callers: Pick<Callers, "check" | "may" | "mayRun" | "nodesOf" | "rateOf">;
  /** What every role tells the console alike. */
  readonly described: DescribedNode;
  /** null: its journal is a local one. */
  readonly replicas: Replicas | null;
  /** Closes it with the node, before everything that was named earlier. */
  readonly closing: <Part extends { close(): unknown }>(part: Part) => Part;
}

export interface MeasuredHttpHost extends HttpHost {
  /** What the server counts, as text for monitoring systems. */
  readonly metrics: () => string;
  /** What waits for a decision or for a server, the oldest first. */
  readonly waiting: () => readonly WaitingTransaction[];
  readonly authorize: Authorize;
  /** Where the server is reached. */
  readonly site: { readonly scheme: "http" | "https"; readonly isLocal: boolean };
  /** The page of `nemcon dev`; null: the server was started in another way. */
  readonly devPage: string | null;
}

/** What a role brings. */
export interface NodeComponents {
  readonly core: LinkedNode & { close(): void };
  /** The roles whose nodes may connect to it. */
  readonly accepts: readonly PeerRole[];
  /** The roles of nodes that it connects to. */
  readonly dials: readonly PeerRole[];
  onControl(from: string, item: ControlMessage): void;
  onLinked?(peer: Peer, isUp: boolean): void;
  /** A peer has ended its link, since the store of its journal is away. */
  onAway?(peer: string, why: string): void;
  open(replayed: OpenNode["replayed"]): void | Promise<void>;
  /** What operators ask of it: over gRPC, or through a coordinator's link. */
  readonly operator: OperatorCalls;
  /** Beside `Console`. */
  services(): readonly ServedService[];
  /** What the port answers over HTTP/1.1. */
  http(host: MeasuredHttpHost): ReturnType<LoadHttp>;
  /** What the role counts, beside `nodeMetrics`. */
  metrics?(): readonly Metric[];
  /** Transactions that may need a person; absent: the role has none. */
  waiting?(): Iterable<WaitingTransaction>;
  /** Whether a link with this peer is still needed; absent: with each one that was not retired. */
  isNeeded?(peer: string): boolean;
  /** Transactions before their commit that the engine does not know; absent: the role has none. */
  active?(): Iterable<ActiveTransaction>;
  /** It can be reached at its address. */
  serving?(): void;
  /** Before it is closed: what was begun comes to its end, with its links up. It is waited for no longer than a moment. */
  drain?(): Promise<void>;
  /** After that: those who still wait for an outcome get an answer. */
  answerWaiting?(): void;
}

/** What a node with a shared journal knows of the others in its store. */
export interface Replicas {
  readonly heads: readonly WatchedHead[];
  /** Calls `listener` after each look at the store, until it is closed. */
  watch(listener: () => void): { close(): void };
}

/** What a process gives to each of its nodes. */
export interface NodePort {
  readonly security: Security;
  /** `host:port` where others reach the node. Before the process listens it may have the port 0. */
  readonly address: () => string;
  /** Whether other nodes share its thread. Default: false. */
  readonly hasNeighbours?: boolean;
  /** Set in a replica: the name that it has claimed, and what its nodes share. */
  readonly shared?: {
    readonly claimed: Claimed;
    readonly replicas: Replicas;
    readonly callers: Callers;
    readonly health: () => readonly ReplicaHealth[];
  };
  /** Closes this node, while the others of the process go on. */
  readonly stopAlone?: () => void;
}

/** A node that can be opened. */
export interface PreparedNode<Components extends NodeComponents = NodeComponents> {
  readonly role: Role;
  readonly config: Configs[Role];
  readonly log: Log;
  readonly onFatal: (error: NemconError) => never;
  /** @throws NemconError if the configuration or the journal does not allow to serve */
  open(port: NodePort): Promise<OpenedNode<Components>>;
}

/** A node whose journal is replayed, and which others can reach when its process listens. */
export interface OpenedNode<Components extends NodeComponents = NodeComponents> extends AddressedNode {
  readonly node: string;
  readonly role: Role;
  readonly incarnation: number;
  readonly firstIncarnation: number;
  readonly components: Components;
  readonly links: Links;
  readonly readiness: Readiness;
  readonly callers: Callers;
  metrics(): readonly Metric[];
  waiting(): readonly WaitingTransaction[];
  close(): void;
}

/**
 * Prepares a node of any role for `serveNodes`.
 *
 * @param input the configuration, complete or with its defaults left out
 * @throws NemconError if the configuration is wrong
 */
export function prepareNode<R extends Role, Components extends NodeComponents>(
  role: R & PeerRole,
  input: ConfigInputs[R] & { readonly faults?: Faults },
  fileOf: (config: Configs[R]) => NodeFile,
  options: ServeOptions,
  build: (host: NodeHost, config: Configs[R]) => Components,
): PreparedNode<Components> {
  const { faults, ...given } = input;
  const config = completeConfig(role, given as ConfigInputs[R], faults);
  const log = options.log ?? openLog({ level: config.log.level, bindings: { role, node: config.node } }).log;
  const { onFatal = exitWith(log) } = options;
  const open = (port: NodePort): Promise<OpenedNode<Components>> => {
    const common = { role, options, build, onFatal };
    // Only these roles hold back all that they send, as they do for a shared journal.
    const syncsInBackground = port.hasNeighbours === true && role !== "acceptor";
    if (port.shared === undefined)
      return openBehind(port, { ...common, config, log, file: { ...fileOf(config), syncsInBackground } });
    const { name, file, holder: replication } = port.shared.claimed;
    const own = { config: { ...config, node: name }, log: name === config.node ? log : log.child({ name }) };
    return openBehind(port, { ...common, ...own, file: { file, own: true, replication } });
  };
  return { role, config, log, onFatal, open };
}

/** @param nodes the nodes whose participants pass on what their callers ask */
export function callersOf(
  { role, config, log }: Pick<PreparedNode, "role" | "config" | "log">,
  { identity }: Security,
  nodes: () => readonly NodeComponents[],
  isReplicaSecret?: (secret: string) => boolean,
): Callers {
  const passesOn = (name: string): boolean =>
    role === "coordinator" &&
    nodes().some(({ core }) => core.engine.cluster.peer(core.engine.services.nodeOf(name))?.role === "participant");
  const own = identity === null ? [config.node] : [config.node, identity.commonName];
  return new Callers({ own, file: config.callers, log, hasTls: identity !== null, passesOn, isReplicaSecret });
}

async function openBehind<R extends Role, Components extends NodeComponents>(
  { security, address, shared, stopAlone }: NodePort,
  {
    role,
    config,
    file,
    options,
    log,
    onFatal,
    build,
  }: {
    readonly role: R & PeerRole;
    readonly config: Configs[R];
    readonly file: NodeFile;
    readonly onFatal: (error: NemconError) => never;
    readonly options: ServeOptions;
    readonly log: Log;
    readonly build: (host: NodeHost, config: Configs[R]) => Components;
  },
): Promise<OpenedNode<Components>> {
  const { software = `nemcon ${version()}`, keptWith = [] } = options;
  const opening = openNode(role, config, file, { log, onFatal, address, restoreCommand: options.restoreCommand });
  const { journal, journalPort, replayed, incarnation, firstIncarnation, node, tracing } = opening;
  const open: { close(): unknown }[] = [opening];
  const closing = <Part extends { close(): unknown }>(part: Part): Part => {
    open.unshift(part);
    return part;
  };
  const keepalive = { timeMs: config.links.pingMs, timeoutMs: config.links.pingTimeoutMs };
  let links: Links | null = null;
  const linksNow = (): Links => {
    if (links === null) throw new Error("the links are made after the core");
    return links;
  };
  try {
    const callers = shared?.callers ?? closing(callersOf({ role, config, log }, security, () => [components]));
    const claims = new Claims();
    const stop = (error: NemconError): void => {
      const isAlone = error.reason === "PARTICIPANT_RETIRED" && options.servedTogether?.includes(config.node) === true;
      if (!isAlone || stopAlone === undefined) return onFatal(error);
      log.error(
        { reason: error.reason },
        `${error.message} The other nodes go on. Remove ${config.node} from the command.`,
      );
      linksNow().close();
      // The process does not wait for this node any more.
      readiness.linked();
      setImmediate(stopAlone);
    };
    const onContradiction = (error: NemconError, from: string | null, trust: Trust): void => {
      const { engine } = components.core;
      // A replica that was paused looks like an older copy to its peers, and they to it. It only has to give its name up,
      // so nothing is reported until the store has confirmed that it is the holder.
      journal.later?.confirm();
      if (claims.dispute(from, trust)) return engine.durability.after(() => stop(error));
      // Coordinators check the journals of all others. A participant may be the only one who knows a coordinator's.
      if (role === "coordinator") engine.disputeJournal();
      engine.durability.after(() => {
        if (!claims.isNews(performance.now())) return;
        log.error(
          { peer: from, reason: error.reason, alarm: "journal-disputed" },
          `${from ?? "A peer"} disputes this node's journal, but is not trusted to stop this node (docs/operate/security.md): ${error.message}`,
        );
      });
    };
    const recorded = await openSpans();
    const spans =
      recorded &&
      new NodeSpans(recorded, {
        node,
        role,
        lastWrite: journal.lastCommit,
        stateOf: (id) => components.core.engine.live(id)?.view.state,
      });
    const logged = loggedObserver(log, tracing, (error, from) => onContradiction(error, from, claims.trustOf(from)));
    const components: Components = build(
      {
        callers,
        described: {
          software,
          ofProcess: () => ({
            replicas: [...(shared?.health() ?? [])],
            certificateEndsAtMs: security.identity?.validToMs ?? 0,
          }),
          isDiskFull: () => journal.shortage !== null,
          eventsOf: async (transaction) => tracing?.linesOf(transaction) ?? [],
        },
        replicas: shared?.replicas ?? null,
        node,
        incarnation,
        firstIncarnation,
        address,
        log,
        journal,
        logId: opening.logId,
        onFatal,
        ports: {
          node,
          incarnation,
          clock: systemClock,
          scheduler: closing(schedulerUntilClosed()),
          random: systemRandom,
          journal: journalPort,
          observer: spans?.observer(logged) ?? logged,
          spans,
        },
        get links() {
          return linksNow();
        },
        network: <More extends object>(more: More) => {
          const send = (to: string, envelopes: readonly Envelope[]): void => linksNow().send(to, envelopes);
          const network: Network & More = { ...more, send, isLinked: (to) => linksNow().isUp(to) };
          const traced = tracing?.tracer.network(network) ?? network;
          return spans?.network(traced) ?? traced;
        },
        closing,
        security,
      },
      config,
    );
    const readiness = closing(
      new Readiness((why) => {
        log.error(
          { reason: why.reason },
          `Not ready, since no link can be made: ${why.message} ${reasons[why.reason].remedy}`,
        );
        options.onNotReady?.(why, address());
      }),
    );
    links = openLinks({
      cluster: config.cluster,
      role,
      accepts: components.accepts,
      dials: components.dials,
      software,
      replica:
        shared === undefined
          ? null
          : { holder: shortHolder(shared.claimed.holder.id), zone: "zone" in config ? config.zone : "" },
      opening,
      journal,
      address,
      member: components.core,
      onControl: (from, item) => {
        if (item.kind !== "call" || item.method !== "operator") return components.onControl(from, item);
        // It runs under the name of any caller.
        if (components.core.engine.cluster.peer(from)?.role !== "coordinator") return;
        const answering = resultOfCall(item.id, () => answerCall(components.operator, callers, item));
        void answering.then((result) => linksNow().sendControl(from, result));
      },
      onLinked: (peer, isUp) => {
        components.onLinked?.(peer, isUp);
        if (isUp && !keptWith.includes(peer.node)) readiness.linked();
      },
      onAway: (peer, why) => components.onAway?.(peer, why),
      readiness,
      security,
      tuning: { keepalive, proxy: config.faults.linksThrough ?? null },
      tracing,
      spans,
      log,
      claims,
      onContradiction,
    });
    await components.open(replayed);
    claims.begin(components.core.engine.cluster.waitedFor());
    opening.replayDone();
    const labels = { node, role, cluster: config.cluster, version: software };
    const { engine } = components.core;
    const isNeeded = (peer: string): boolean =>
      !engine.services.isRetired(peer) && (components.isNeeded?.(peer) ?? true);
    const measured = { labels, engine, isNeeded, links, journal };
    const waiting = (): WaitingTransaction[] => [...(components.waiting?.() ?? [])];
    return {
      node,
      role,
      names: [node, config.node],
      incarnation,
      firstIncarnation,
      components,
      links,
      readiness,
      callers,
      services: [
        ...components.services(),
        { definition: services.console, implementation: handlersOf(components.operator) },
      ],
      metrics: () => [...nodeMetrics(measured, waiting(), components.active?.()), ...(components.metrics?.() ?? [])],
      waiting,
      close: () => {
        for (const part of open) part.close();
      },
    };
  } catch (thrown) {
    links?.close();
    // Before the journal is closed, which frees space.
    const error = startError(journal.database.name, thrown);
    for (const part of open) part.close();
    throw error;
  }
}
