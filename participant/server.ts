/** A participant as a server. */

import type * as proto from "../proto/gen/index.ts";
import { missingFor, namesOf } from "../runtime/engine/index.ts";
import { NemconError } from "../runtime/base/errors/index.ts";
import {
  consoleCalls,
  handlersOf,
  operatorService,
  orphanedTransactions,
  waitingTransactions,
  type OperatedNode,
} from "../runtime/server/operator/index.ts";
import {
  checkLocalListen,
  prepareNode,
  serveNode,
  serveReplica,
  type MeasuredHttpHost,
  type NodeHost,
  type NodeComponents,
  type PortOptions,
  type PreparedNode,
  type ReplicableNode,
  type RunningNode,
  type ServeOptions,
} from "../runtime/server/index.ts";
import type { ConfigInputs, Faults, ParticipantConfig } from "../runtime/host/config/index.ts";
import type { ControlMessage } from "../runtime/net/link/index.ts";
import type { Log } from "../runtime/base/telemetry/logs/index.ts";
import type { HttpServices } from "../runtime/api/http/index.ts";
import { identityOf, services, unary, type ServedService } from "../runtime/net/grpc/index.ts";
import { operationsFromProto } from "../runtime/api/grpc/index.ts";
import { CoordinatorLinks } from "./coordinator-links.ts";
import { ParticipantDescription } from "./description.ts";
import { whyNoNewJournal } from "./database-probes.ts";
import { WorkForwarder } from "./forward.ts";
import { Messaging } from "./messaging/messaging.ts";
import { unavailable } from "./resources/external/resource.ts";
import { UnfitServer } from "./resources/sql-common/ownership.ts";
import { outwaitMigration } from "./resources/sqlite/migration/gate.ts";
import { RosterLinks } from "./roster-links.ts";
import { ParticipantReach, type ParticipantLinks } from "./reach.ts";
import { checkTakeoverRights, takeoverObstacle } from "./takeover-rights.ts";
import { locksOfBranches } from "./branch-locks.ts";
import { ReadRequests } from "./reads.ts";
import { DefinedOperations } from "./operations/defined-operations.ts";
import type { OperationFunction } from "./operations/operation-functions.ts";
import { journalOf, openResource, parameterNamesFor, type OpenResource } from "./open-resource.ts";
import { databaseKindOf } from "../runtime/base/values/index.ts";
import { openOutbox } from "./outbox/index.ts";
import { Participant } from "./participant.ts";

export interface RunningParticipant extends RunningNode {
  /** The core, for a process that embeds a participant. With `journal`, a standby throws JOURNAL_UNAVAILABLE for it. */
  readonly participant: Participant;
}

export interface ServeParticipantOptions extends ServeOptions, Omit<PortOptions, "localServices"> {
  /** What this server passes on for clients that ask it over HTTP. Default: nothing. */
  readonly http?: HttpServices;
  /** Operations that callers may name, beside those of the configuration's file (docs/reference/applications.md). Default: none. */
  readonly operations?: Readonly<Record<string, OperationFunction>>;
}

type ParticipantComponents = NodeComponents & { readonly core: Participant; readonly linked: ParticipantLinks };

const SWEEP_MS = 60_000;
/** Rows of closed transactions are dropped when the journal in the users' file takes more than this. */
const JOURNAL_BYTES = 32 * 1024 * 1024;
/** The same for a shared journal: a takeover waits for the replay of its rows. */
const SHARED_JOURNAL_BYTES = 8 * 1024 * 1024;
const DAY_MS = 86_400_000;

/** @throws NemconError where the configuration, the database or the address does not allow to serve */
export function serveParticipant(
  input: ConfigInputs["participant"] & { readonly faults?: Faults },
  options: ServeParticipantOptions = {},
): Promise<RunningParticipant> {
  return serveWithLocalServices(input, options, []);
}

/** As `serveParticipant`, for a sidecar. @param localServices what it passes on for its application over gRPC */
export async function serveWithLocalServices(
  input: ConfigInputs["participant"] & { readonly faults?: Faults },
  options: ServeParticipantOptions,
  localServices: readonly ServedService[],
): Promise<RunningParticipant> {
  const { isBesideApplication = false, localListen } = options;
  if (localListen !== undefined) checkLocalListen(localListen);
  const prepared = prepareParticipant(input, options);
  const port = { isBesideApplication, localListen, localServices, proxy: options.proxy };
  const { node, journal } = prepared.replication.config;
  if (journal === "") {
    const { running, components } = await serveNode(prepared, port);
    return { ...running, participant: components.core };
  }
  const replica = await serveReplica(prepared, port);
  return {
    ...replica.running,
    node,
    get incarnation() {
      return replica.own().incarnation;
    },
    get participant() {
      return replica.own().components.core;
    },
  };
}

async function httpOf(
  http: MeasuredHttpHost,
  node: string,
  clientServices: HttpServices | null,
): ReturnType<NodeComponents["http"]> {
  const { httpListener } = await import("../runtime/api/http/index.ts");
  // Others would be taken for this participant: coordinators know them by their own certificates.
  return httpListener({ ...http, role: "participant", node, services: http.isSecure ? null : clientServices });
}

/** For `serveNodes` and `serveReplica`. @throws NemconError if the configuration is wrong */
export function prepareParticipant(
  input: ConfigInputs["participant"] & { readonly faults?: Faults },
  options: ServeParticipantOptions = {},
): ReplicableNode<ParticipantComponents> {
  const prepared = prepareOwnNode(input, options);
  const config = prepared.config as ParticipantConfig;
  const { node, journal, database } = config;
  const { log } = prepared;
  return {
    ...prepared,
    open: async (port) => {
      if (databaseKindOf(database) === "sqlite") await outwaitMigration(database, (message) => log.warn(message));
      return prepared.open(port);
    },
    replication: {
      config,
      url: journal === "database" ? database : journal,
      definitions: [services.participant, services.operator, services.console],
      check: () =>
        checkTakeoverRights(config, log).catch((error: NemconError) => {
          if (!waitsForRepair(error, options)) throw error;
          log.error(error.message);
        }),
      tryTakeover: (isStandby) => takeoverObstacle(config, isStandby),
      reach: (own, security) => new ParticipantReach(config, security, () => own()?.components.linked),
      whyNotNew: () =>
        whyNoNewJournal(config, options.servedTogether !== undefined).catch((error: unknown) => {
          if (options.servedTogether === undefined) throw error;
          // The replica would report this as a failure of the store, which the other nodes of the process share.
          return `${node} starts when it can use its database. ${unavailable(error)}`;
        }),
      http: (http) => httpOf(http, node, options.http ?? null),
    },
  };
}

/** Whether the participant waits until this is mended, instead of ending its process. */
function waitsForRepair(error: NemconError, { servedTogether }: ServeOptions): boolean {
  return servedTogether !== undefined && error.reason === "DATABASE_UNUSABLE" && !(error instanceof UnfitServer);
}

function prepareOwnNode(
  input: ConfigInputs["participant"] & { readonly faults?: Faults },
  options: ServeParticipantOptions,
): PreparedNode<ParticipantComponents> {
  return prepareNode("participant", input, journalOf, options, (host, config) => {
    const { times } = config;
    const limits = {
      messageBytes: config.messages.maxBytes,
      messageKeepMs: config.messages.keepMs,
      keyBytes: config.keys.maxBytes,
      keyKeepMs: config.keys.keepMs,
      nameBytes: config.names.maxBytes,
    };
    const messaging = new Messaging({ ...host.ports, ...limits });
    const { node: name, operations: file, sql } = config;
    const defined = new DefinedOperations({
      participant: name,
      file,
      functions: options.operations ?? {},
      onMistake: (error, operation) => host.log.error({ err: error }, `${operation} threw a ${error.name}`),
      sql,
      parameterNames: parameterNamesFor(config),
      mayRun: (caller, operation, right) => host.callers.mayRun(caller, operation, [right]),
      onForget: (caller, { topic, consumer }) =>
        host.log.warn(
          { ...(caller !== "" && { caller }), topic, consumer },
          `An operator asked ${name} to delete the consumer ${consumer} of ${topic}`,
        ),
    });
    const opened = openResource(host, config, defined, messaging, {
      onMisconfigured: (error) => {
        if (!waitsForRepair(error, options)) host.onFatal(error);
      },
      mustBeFirst: options.servedTogether !== undefined,
    });
    const { resource } = opened;
    if (config.parts === "allowed" && opened.external === null)
      options.partHosts?.set(name, (act, use) => defined.offerPart(act, use));
    messaging.begin(resource, host.journal);
    host.closing(messaging);
    const participant = host.closing(
      new Participant({
        ...host.ports,
        times: {
          voteMs: times.voteMs,
          acknowledgementMs: times.decisionMs,
          decisionMs: times.decisionMs,
          retryCapMs: times.retryCapMs,
          idleMs: times.idleMs,
        },
        lockWaitMs: times.lockWaitMs,
        limits: config.limits,
        retention: {
          keepMs: DAY_MS,
          maxBytes: host.replicas === null ? JOURNAL_BYTES : SHARED_JOURNAL_BYTES,
          sweepMs: SWEEP_MS,
        },
        network: host.network({}),
        resource,
      }),
    );
    // Another replica ends them at once.
    if (host.replicas === null)
      host.closing({ close: () => warnOfPrepared(host.log, participant.prepared, opened.external === null) });
    return {
      core: participant,
      // Incoming links that claim to be coordinators are refused, since participants connect to coordinators.
      accepts: ["participant"],
      dials: ["coordinator", "participant", "acceptor"],
      ...createHandlers(host, config, { participant, defined, ...opened, messaging, http: options.http ?? null }),
    };
  });
}

/** What peers and clients ask of it. */
function createHandlers(
  host: NodeHost,
  config: ParticipantConfig,
  {
    participant,
    defined,
    messaging,
    http: clientServices,
    ...opened
  }: OpenResource & {
    readonly participant: Participant;
    readonly defined: DefinedOperations;
    readonly messaging: Messaging;
    readonly http: HttpServices | null;
  },
): Omit<ParticipantComponents, "core" | "accepts" | "dials"> {
  const { node, log } = host;
  const { resource, queries, external, outage, server, wasCommitted = () => false, orphans, findLackingVotes } = opened;
  const outbox = openOutbox(host, config, opened, defined);
  const { rows, resultBytes: bytes } = config.limits;
  const names = [node, config.node];
  const reads = new ReadRequests({
    locksOf: (transactions) => locksOfBranches({ engine: participant.engine, resource, outage, server }, transactions),
    names,
    participant,
    orphaned: () => orphanedTransactions(operated),
    resource,
    queries,
    messaging,
    limits: { rows, bytes },
    allowsSql: config.sql === "allowed",
    callers: host.callers,
  });
  const neighbours = new RosterLinks(node, {
    dial: (address, peer) => host.links.dial(address, peer),
    hangUp: (address, peer) => host.links.stopDialing(address, peer),
  });
  const coordinators = host.closing(new CoordinatorLinks(() => host.links, config.coordinators, host.ports.scheduler));
  const { durability } = participant.engine;
  const tell = (to: string, item: ControlMessage): void => durability.after(() => host.links.sendControl(to, item));
  const linked = (peer: string) => host.links.peers().find((each) => each.node === peer && each.up) ?? null;
  const forward = host.closing(new WorkForwarder((coordinator) => linked(coordinator)?.address ?? null, host.security));
  const isNeeded = (peer: string): boolean =>
    participant.engine.cluster.peer(peer)?.role !== "acceptor" || neighbours.needsAcceptor(peer);
  const missingDatabase = (): string => (outage() === null ? "" : `the database of ${config.node} is not available`);
  const operated: OperatedNode = {
    node,
    role: "participant",
    engine: participant.engine,
    isNeeded,
    log,
    isConnected: (peer) => host.links.isUp(peer),
    addressOf: (peer) => linked(peer)?.address ?? "",
    past: () => host.journal.entries(),
    hasDroppedRows: () => host.journal.size.firstSequence > 1,
    locks: (transaction) => resource.locks(transaction),
    isConvoy: (transaction) => resource.isConvoy?.(transaction) === true,
    wasCommitted,
    orphans,
    outage,
    besideEngine: () =>
      Array.from(opened.rollbacks?.() ?? [], (each) => {
        return { ...each, protocol: "", state: "aborting", participants: [node], detail: missingDatabase() };
      }),
    missing: (transaction) => {
      const { state, others = [] } = participant.engine.live(transaction)?.view ?? {};
      if (state === "in-doubt" && wasCommitted(transaction)) return "its database has committed it already";
      if (state !== "in-doubt") return missingDatabase();
      if (others.length === 0) return "";
      const group = { version: 0, acceptors: others };
      return missingFor(
        [],
        group,
        (each) => host.links.isUp(each),
        () => false,
      );
    },
    groups: null,
    retire: null,
  };
  const kind = databaseKindOf(config.database);
  const description = new ParticipantDescription({ operated, resource, outage, server, messaging, kind });
  const operator = consoleCalls(operated, host.described, description);
  const reportDatabase = (to: string): void => {
    if (external !== null && participant.engine.cluster.peer(to)?.role === "coordinator")
      host.links.sendControl(to, { kind: "external-database", takesConvoys: external.takesConvoys });
  };
  return {
    linked: {
      coordinators: () =>
        [...new Set([...namesOf(participant.engine.cluster, "coordinator"), ...coordinators.named])]
          .filter((each) => !participant.engine.services.isRetired(each))
          .map((each) => coordinators.placeOf(each)),
      acceptors: () => neighbours.acceptorPlaces(),
      isUp: (peer) => host.links.isUp(peer),
      hasDatabase: () => outage() === null,
      lackedGeneration: () => server?.lackedGeneration ?? null,
    },
    open: async (replayed) => {
      if (findLackingVotes === undefined) return participant.open(replayed);
      await findLackingVotes();
      participant.open(host.journal.rows());
    },
    onControl: (from, item) => {
      // A relayed call runs under the name of any caller.
      if (participant.engine.cluster.peer(from)?.role !== "coordinator") return;
      if (item.kind === "watermark") {
        participant.onWatermark(from, item.below, item.except);
        // Again, since the server's settings are known only after a connection to it.
        reportDatabase(from);
      } else if (item.kind === "roster") {
        neighbours.take(from, item.members);
        coordinators.take(item.members);
      } else if (item.kind === "retirement") neighbours.drop(participant.onRetirement(from, item));
      else if (item.kind === "branches-request")
        tell(from, { kind: "branches-report", ...participant.onBranchesRequest(from, item) });
      else if (item.kind === "call") {
        void reads.answer(from, item).then((answer) => tell(from, answer));
      }
    },
    onLinked: (peer, isUp) => {
      neighbours.linked(peer.node, isUp);
      coordinators.drop(participant.engine.services.replacedBy(peer.node));
      if (isUp) reportDatabase(peer.node);
      else messaging.deliveries.disconnected(peer.node);
    },
    services: () => [
      { definition: services.participant, implementation: { ...handlers(node, defined, reads, forward) } },
      { definition: services.operator, implementation: { ...operatorService(operated), ...handlersOf(operator) } },
    ],
    http: (http) => httpOf(http, node, clientServices),
    operator,
    metrics: () => [...description.metrics(), ...(outbox?.metrics() ?? [])],
    waiting: () => waitingTransactions(operated),
    isNeeded,
    drain: () => {
      outbox?.close();
      return participant.drain();
    },
    serving: () => {
      coordinators.dialConfigured();
      void outbox?.run();
    },
  };
}

/** An operator may stop a server in order to change its tables. */
function warnOfPrepared(log: Log, prepared: number, isSqlite: boolean): void {
  if (prepared === 0) return;
  log.warn(
    { prepared },
    `${prepared} prepared branches have not heard their decision, and may be committed: they end after the next start. ${
      isSqlite
        ? "Until then rename no column or table, change no type and drop no table, or they can't be applied. New columns do no harm (docs/use/sqlite.md)."
        : "Until then they keep their locks in the database."
    }`,
  );
}

function handlers(
  node: string,
  defined: DefinedOperations,
  reads: ReadRequests,
  forward: WorkForwarder,
): proto.ParticipantHandlers {
  return {
    Execute: unary((request, call) => {
      const operations = operationsFromProto(request.operations, node);
      const caller = identityOf(call) ?? "";
      const forbidden = defined.forbidden({ caller, operations });
      if (forbidden !== null) throw new NemconError("CALLER_REFUSED", forbidden.detail);
      return forward.execute(node, request, { caller, deadline: call.getDeadline() });
    }),
    Query: unary((request, call) => {
      reads.check(identityOf(call) ?? "", "query");
      return reads.query(request);
    }),
    ListBranches: unary((request) => reads.branches(request)),
    AwaitLock: unary((request, call) => {
      reads.check(identityOf(call) ?? "", "await-lock");
      return reads.awaitLock(request);
    }),
  };
}
