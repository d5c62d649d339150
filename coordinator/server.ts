/** A coordinator as a server. */

import type { NodeId, ProtocolName } from "../protocols/index.ts";
import type { GroupEntry } from "../runtime/engine/index.ts";
import {
  handlersOf,
  operatorService,
  waitingTransactions,
  type OperatedNode,
} from "../runtime/server/operator/index.ts";
import {
  parseNodeAddress,
  type ConfigInputs,
  type CoordinatorConfig,
  type Faults,
} from "../runtime/host/config/index.ts";
import {
  prepareNode,
  serveNode,
  serveReplica,
  type MeasuredHttpHost,
  systemScheduler,
  type NodeHost,
  type NodeComponents,
  type ReplicableNode,
  type RunningNode,
  type ServeOptions,
} from "../runtime/server/index.ts";
import type { Log } from "../runtime/base/telemetry/logs/index.ts";
import { journalFile } from "../runtime/journal/index.ts";
import { identityOf, services, unary } from "../runtime/net/grpc/index.ts";
import { DOWN_AFTER_MS } from "./cluster/down-nodes.ts";
import { serveTransactions } from "./api/handlers.ts";
import { LinkedNodes } from "./cluster/linked.ts";
import { Reconfiguration } from "./cluster/reconfiguration.ts";
import { awaitLockOver, listBranchesOver, lockHolderOver, messagesOver, queryOver, type Relay } from "./api/forward.ts";
import { eventLoopIsBusy } from "./admission/busy.ts";
import { RefusalPace } from "./admission/pace.ts";
import { Roster } from "./cluster/roster.ts";
import { Coordinator } from "./coordinator.ts";
import type { CoordinatorNetwork } from "./network.ts";
import { limits as fixedLimits } from "../runtime/base/values/index.ts";
import type { HttpServices } from "../runtime/api/http/index.ts";
import type { MembersRequest } from "../runtime/api/index.ts";
import { consoleOf } from "./console/components.ts";
import { UnfinishedTransactions } from "./console/unfinished.ts";
import { coordinatorsIn, Members } from "./replicas/members.ts";
import { OtherCoordinators } from "./replicas/others.ts";
import { ofOwnNode } from "./replicas/own-services.ts";
import { acceptorsObstacle, coordinatorReach } from "./replicas/reach.ts";

export interface RunningCoordinator extends RunningNode {
  /** For a process that embeds a coordinator. With `journal` it throws JOURNAL_UNAVAILABLE while it holds no name. */
  readonly coordinator: Coordinator;
}

/** How often refused requests are logged. */
const REFUSALS_MS = 5_000;
/** After this time, running participants should have reported on earlier incarnations. */
const ANSWERED_MS = 60_000;
const SWEEP_MS = 60_000;
/** Over how long the use of the CPU is measured. Requests in groups come in bursts, which a short time would follow. */
const BUSY_MS = { refusals: 50, groups: 250 };
/** How long an acceptor that an operator names may take to link. */
const REACH_MS = 5_000;
/** The list of replicas is sent again after this many polls of the store. */
const ROSTER_LOOKS = 5;
/** Of so many finished transactions it remembers start, caller, key and votes. */
const RECENT = 10_000;

type CoordinatorComponents = NodeComponents & {
  readonly core: Coordinator;
  readonly clientServices: Required<Omit<HttpServices, "partHosts" | "takePendingWork">>;
};

/** For `serveNodes` and `serveReplica`. @throws NemconError if the configuration is wrong */
export function prepareCoordinator(
  input: ConfigInputs["coordinator"] & { readonly faults?: Faults },
  options: ServeOptions = {},
): ReplicableNode<CoordinatorComponents> {
  const fileOf = ({ directory }: CoordinatorConfig) => ({ file: journalFile(directory), own: true });
  const prepared = prepareNode("coordinator", input, fileOf, options, (host, config) =>
    createHandlers(host, config, options),
  );
  const config = prepared.config as CoordinatorConfig;
  return {
    ...prepared,
    replication: {
      config,
      url: config.journal,
      definitions: [services.coordinator, services.participant, services.messages, services.operator, services.console],
      obstacleAtStart: (own) => acceptorsObstacle(config, own),
      reach: (own) => coordinatorReach(config, own, options.servedTogether),
      http: (http, own) =>
        httpOf(http, config.node, {
          transactions: ofOwnNode(own, ({ clientServices }) => clientServices.transactions),
          messages: ofOwnNode(own, ({ clientServices }) => clientServices.messages),
          members: ofOwnNode(own, ({ clientServices }) => clientServices.members),
          console: ofOwnNode(own, ({ clientServices }) => clientServices.console),
        }),
    },
  };
}

/** @throws NemconError if the configuration, the journal or the address is not usable */
export async function serveCoordinator(
  input: ConfigInputs["coordinator"] & { readonly faults?: Faults },
  options: ServeOptions = {},
): Promise<RunningCoordinator> {
  const prepared = prepareCoordinator(input, options);
  if (prepared.replication.config.journal === "") {
    const { running, components } = await serveNode(prepared);
    return { ...running, coordinator: components.core };
  }
  const replica = await serveReplica(prepared);
  return {
    ...replica.running,
    get node() {
      return replica.own().node;
    },
    get incarnation() {
      return replica.own().incarnation;
    },
    get coordinator() {
      return replica.own().components.core;
    },
  };
}

async function httpOf(
  http: MeasuredHttpHost,
  node: string,
  clientServices: HttpServices,
): ReturnType<NodeComponents["http"]> {
  const { httpListener } = await import("../runtime/api/http/index.ts");
  return httpListener({ ...http, role: "coordinator", node, services: clientServices });
}

/** Keeps participants told of the other replicas. @returns null: the coordinator has none */
function followReplicas(host: NodeHost, roster: Roster): OtherCoordinators | null {
  const { replicas, closing } = host;
  if (replicas === null) return null;
  const others = closing(new OtherCoordinators(host, replicas));
  let looks = 0;
  closing(
    replicas.watch(() => {
      others.update();
      looks += 1;
      roster.coordinatorsAre(others.members, looks % ROSTER_LOOKS === 0);
    }),
  );
  return others;
}

function createHandlers(host: NodeHost, config: CoordinatorConfig, { partHosts }: ServeOptions): CoordinatorComponents {
  const { node, log, journal } = host;
  const { times, limits, outcomes } = config;
  const linked = new LinkedNodes(systemScheduler);
  const coordinator = host.closing(
    new Coordinator({
      ...host.ports,
      allowUnsafe: config.protocol.unsafe === "allowed",
      acceptors: config.acceptors.map(parseNodeAddress).filter((member) => member !== null),
      starts: journal.starts,
      firstIncarnation: host.firstIncarnation,
      times: { ...times, decisionMs: times.acknowledgementMs },
      defaultProtocol: defaultProtocol(config),
      retention: { ...outcomes, sweepMs: SWEEP_MS },
      limits,
      convoyAfter: config.convoyAfter,
      recent: RECENT,
      isInStore: (participant) =>
        host.replicas?.heads.some(({ name, role }) => name === participant && role === "participant") === true,
      rateOf: (caller) => host.callers.rateOf(caller),
      network: host.network<Omit<CoordinatorNetwork, "send">>({
        sendBranchesRequest: (to, request) => void host.links.sendControl(to, { kind: "branches-request", ...request }),
        sendRetirement: (to, { service, node: last, retired, sinceMs, reason }) =>
          void host.links.sendControl(to, { kind: "retirement", service, node: last, retired, sinceMs, reason }),
        sendWatermark: (to, below, except) => void host.links.sendControl(to, { kind: "watermark", below, except }),
        isUp: (peer) => linked.has(peer),
        acceptorsChanged: () => {
          reconfiguration.follow();
          roster.acceptorsAre(coordinator.groups.members());
        },
      }),
    }),
  );
  const roster = new Roster((to, members) => host.links.sendControl(to, { kind: "roster", members }));
  const reconfiguration = new Reconfiguration({
    coordinator,
    linked,
    links: {
      dial: (address, peer) => host.links.dial(address, peer),
      hangUp: (address, peer) => host.links.stopDialing(address, peer),
    },
    roleOf: (peer) => coordinator.engine.cluster.peer(peer)?.role,
    waitMs: REACH_MS,
  });
  const isNeeded = (peer: string): boolean =>
    coordinator.engine.cluster.peer(peer)?.role !== "acceptor" ||
    coordinator.groups.members().some((each) => each.node === peer);
  const unfinished = new UnfinishedTransactions(coordinator);
  const operated: OperatedNode = {
    node,
    role: "coordinator",
    engine: coordinator.engine,
    isNeeded,
    log,
    isConnected: (peer) => linked.has(peer),
    addressOf: (peer) => host.links.peers().find((each) => each.node === peer && each.up)?.address ?? "",
    past: () => [],
    hasDroppedRows: () => false,
    locks: () => [],
    missing: (id) => coordinator.queries.missing(id),
    besideEngine: () => unfinished.all(),
    groups: {
      list: () => coordinator.keptGroups(),
      reconfigure: (group, reason) => reconfiguration.to(group, reason),
    },
    isAwaited: (participant) => coordinator.earlier.waitingFor.includes(participant),
    retire: (participant, reason) => coordinator.retireParticipant(participant, reason),
  };
  const relay: Relay = async (to, method, payload, timeoutMs, client) => {
    if (!coordinator.isDown(to)) await linked.missingAfter([to], 1, Math.min(DOWN_AFTER_MS, timeoutMs / 2));
    return host.links.call(to, method, payload, timeoutMs, client);
  };
  const others = followReplicas(host, roster);
  let isBesideParticipants = false;
  const served = serveTransactions(coordinator, {
    isBesideParticipants: () => isBesideParticipants,
    elsewhere: others === null ? undefined : (transaction) => others.of(transaction),
    calendarMs: () => host.ports.clock.calendarMs(),
    clock: host.ports.clock,
    scheduler: systemScheduler,
    operationLimit: operationLimitOf(limits.operations, log),
    nodesOf: (caller) => host.callers.nodesOf(caller),
    mayRead: (caller) => host.callers.may(caller, ["read"]),
    isStranger: (id, caller): Promise<boolean> => {
      const acceptors = coordinator.groups.members().map((each) => ({ ...each, role: "acceptor", address: "" }));
      return nodes.isStrangerTo(acceptors, id, caller);
    },
    query: queryOver(relay),
    awaitLock: awaitLockOver(relay),
    lockHolder: lockHolderOver(relay),
    participants: messagesOver(relay),
    pace: new RefusalPace(() => performance.now(), eventLoopIsBusy(BUSY_MS.refusals)),
    isBusy: eventLoopIsBusy(BUSY_MS.groups),
  });
  const { operator, console, nodes } = consoleOf(host, coordinator, operated, served);
  const peers = () =>
    [...coordinator.engine.cluster.allPeers()]
      .filter(([peer]) => isNeeded(peer) && !coordinator.engine.services.isRetired(peer))
      .map(([peer, { role }]) => {
        const {
          address = "",
          holder = "",
          zone = "",
        } = host.links.peers().find((each) => each.node === peer && each.up) ?? {};
        return { name: coordinator.engine.services.serviceOf(peer), role, address, holder, zone, up: linked.has(peer) };
      });
  const members = new Members(
    host.replicas,
    peers,
    (caller) => nodes.askAll(caller).then(coordinatorsIn),
    (name) => coordinator.engine.services.retirementOf(name) !== undefined,
  );
  const listMembers = unary((request: MembersRequest, call) =>
    members.list({ identity: identityOf(call), leftMs: request.waitMs, signal: null }, request),
  );
  const clientServices = { transactions: served.transactionService, messages: served.messageService, members, console };
  return {
    core: coordinator,
    clientServices,
    operator,
    accepts: ["participant"],
    dials: ["acceptor"],
    open: (replayed) => {
      const staying = coordinator.open(replayed);
      if (staying !== null) warnOfStaying(log, staying);
      roster.acceptorsAre(coordinator.groups.members());
      watch(host, coordinator);
    },
    onControl: (from, item) => {
      if (item.kind === "branches-report") coordinator.onBranchesReport(from, item);
      else if (item.kind === "disk-space") coordinator.onDiskSpace(from, item.shortage);
      else if (item.kind === "external-database") coordinator.resources.report(from, item.takesConvoys);
    },
    onLinked: (peer, isUp) => {
      if (peer.role === "participant") unfinished.linkChanged(peer.node, isUp);
      linked.changed(peer.node, isUp);
      roster.changed(peer, isUp);
      isBesideParticipants = holdsMostParticipants(host);
    },
    onAway: (peer, why) => coordinator.downNodes.explain(peer, why),
    services: () => [
      { definition: services.coordinator, implementation: { ...served.coordinator } },
      {
        definition: services.participant,
        implementation: { ...served.participant, ...listBranchesOver(relay, coordinator) },
      },
      { definition: services.messages, implementation: { ...served.messages } },
      {
        definition: services.operator,
        implementation: { ...operatorService(operated), ...handlersOf(operator), ListMembers: listMembers },
      },
    ],
    http: (http) => httpOf(http, node, { ...clientServices, partHosts }),
    metrics: () => coordinator.metrics(),
    waiting: () => waitingTransactions(operated),
    isNeeded,
    active: () => coordinator.openTransactions.all(),
    serving: () => reconfiguration.follow(),
    drain: () => coordinator.drain(),
    answerWaiting: () => {
      coordinator.applied.releaseAll();
      members.answerWaiting();
      served.transactions.answerWaiting();
    },
  };
}

/** The nodes of one process have one address. */
function holdsMostParticipants({ links, address }: NodeHost): boolean {
  const linked = links.peers().filter(({ role, up }) => role === "participant" && up);
  return 2 * linked.filter((peer) => peer.address === address()).length > linked.length;
}

/** Logs refused requests, and participants whose reports on earlier ids are missing. */
function watch({ log, closing }: NodeHost, coordinator: Coordinator): void {
  const refusals = setInterval(() => {
    const refused = coordinator.refusals();
    if (refused !== null)
      log.warn(
        refused,
        `The coordinator is overloaded: ${refused.refused} requests were refused in ${REFUSALS_MS / 1_000} s`,
      );
  }, REFUSALS_MS).unref();
  const unanswered = setTimeout(() => warnOfUnanswered(log, coordinator.earlier.waitingFor), ANSWERED_MS).unref();
  closing({
    close: () => {
      clearInterval(refusals);
      clearTimeout(unanswered);
    },
  });
}

function operationLimitOf(configured: number, log: Log): number {
  const most = fixedLimits.operationsPerBranch;
  if (configured > most)
    log.warn(`limits.operations is ${configured}, and participants take ${most} at most. That is the limit.`);
  return Math.min(configured, most);
}

/** Warns if an operator's acceptors are in force instead of the configuration's. */
function warnOfStaying(log: Log, { version, acceptors, reason }: GroupEntry): void {
  const names = acceptors.map(({ node, address }) => `${node}@${address}`);
  log.warn(
    { version, acceptors: names, reason },
    `The acceptors in use differ from the configuration: an operator named ${names.join(", ")}. Put the same acceptors into the configuration.`,
  );
}

/** Warns of participants whose report is missing. They may be lost for good, which only an operator knows. */
function warnOfUnanswered(log: Log, participants: readonly NodeId[]): void {
  if (participants.length === 0) return;
  log.warn(
    { participants },
    `All nodes keep the transactions that were in flight when this coordinator was killed or replaced, until ${participants.join(", ")} can report their outcomes. Start the participants that are down. Restore or retire a participant that is lost, and resolve any branch that stays in doubt (docs/operate/recovery.md).`,
  );
}

function defaultProtocol({ acceptors, protocol }: CoordinatorConfig): ProtocolName {
  if (protocol.default !== "auto") return protocol.default;
  return acceptors.length > 0 ? "paxos-commit" : "2pc";
}
