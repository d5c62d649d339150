/** The server in front of a process's nodes, and the order in which they stop. */

import { setTimeout } from "node:timers/promises";
import { fromOwnMachine } from "../host/config/index.ts";
import type { NemconError } from "../base/errors/index.ts";
import type { Authorize, ServedService } from "../net/grpc/index.ts";
import { takeOwnLinks } from "../net/link/index.ts";
import type { Log } from "../base/telemetry/logs/index.ts";
import { joinMetrics, metricsText, type Metric } from "../base/telemetry/metrics/index.ts";
import { hostOf, isLoopback, type Security } from "../net/index.ts";
import { CallerCertificates, serve, type RunningServer } from "../net/port/index.ts";
import type { Callers } from "./callers.ts";
import { processMetrics } from "./metrics.ts";
import type { NodeComponents, OpenedNode, PreparedNode } from "./node.ts";

/** A proxy before the process's application, which the port's probes and metrics cover. */
export interface WatchedProxy {
  isReady(): boolean;
  metrics(): readonly Metric[];
}

/** What a port shows. */
export interface Front {
  /** The list may change. The first node gets the links that name nobody. */
  readonly nodes: readonly OpenedNode[];
  readonly callers: Callers;
  readonly services: readonly ServedService[];
  readonly http: NodeComponents["http"];
  readonly isBesideApplication: boolean;
  readonly localListen?: string | undefined;
  readonly localServices?: readonly ServedService[] | undefined;
  readonly proxy?: WatchedProxy | undefined;
  /** The answer to a link for a node that is not there. Default: WRONG_NODE. */
  readonly absent?: (name: string) => NemconError;
  /** Beside those of the nodes. */
  readonly metrics?: () => readonly Metric[];
  /** Whether metrics name their node also while there is only one, so that a takeover keeps the series. Default: false. */
  readonly hasNodeLabels?: boolean;
}

export interface Listening extends Pick<RunningServer, "address" | "localAddress" | "setServing" | "hangUp"> {
  /** Refuses new calls, waits so long for running ones, and ends the links. */
  drain(stopMs: number): Promise<void>;
  close(): Promise<void>;
}

/** The most waiting transactions that one answer lists. */
const MOST_WAITING = 50;
/** How long clients may take to read their last answers at a stop, in milliseconds. */
const LAST_ANSWERS_MS = 2_000;

/** Takes the steps one after the other. What they have not ended after this time in all is waited for no longer. */
async function atMost(timeMs: number, ...steps: readonly (() => Promise<unknown>)[]): Promise<void> {
  const over = new AbortController();
  const late = setTimeout(timeMs, undefined, { signal: over.signal }).catch(() => undefined);
  for (const step of steps) await Promise.race([step(), late]);
  over.abort();
}

/** Takes renewed certificates into use. @returns a function that ends the watch */
function watchCertificate({ identity }: Security, server: Pick<RunningServer, "renew">, log: Log): () => void {
  if (identity === null) return () => undefined;
  return identity.watch((trouble) => {
    if (trouble === null) {
      server.renew(identity);
      log.info("The TLS files have changed, and are in use");
    } else log.error(`The TLS files have changed, and the old ones stay in use: ${trouble}`);
  });
}

/** Nodes find their neighbours at the address that others are told, or at the loopback address of a port on all addresses. */
function ownAddresses(listened: string, config: PreparedNode["config"]): string[] {
  const told = "address" in config && config.address !== "" ? [config.address] : [];
  return [listened, fromOwnMachine(listened), ...told];
}

/** @throws NemconError PORT_TAKEN, ADDRESS_NOT_UP, ADDRESS_NOT_LOOPBACK, ADDRESS_INVALID */
export async function listen({ config, log }: PreparedNode, security: Security, front: Front): Promise<Listening> {
  const { nodes, callers, services, isBesideApplication, localListen, localServices, absent } = front;
  const authorize: Authorize = (...request) => callers.authorize(...request);
  const certificates = new CallerCertificates((message) => log.warn(message));
  const server = await serve({
    address: config.listen,
    keepalive: { timeMs: config.links.pingMs, timeoutMs: config.links.pingTimeoutMs },
    services,
    linked: nodes,
    absent,
    http: (host) =>
      front.http({
        ...host,
        devPage: config.faults.devPage ?? null,
        // The port for the application beside this server is its own.
        authorize: host.isApart === true ? () => null : authorize,
        site: {
          scheme: host.isSecure ? "https" : "http",
          isLocal: host.isApart === true || (!host.isSecure && isLoopback(hostOf(config.listen))),
        },
        metrics: () =>
          metricsText([
            ...joinMetrics(nodes, front.hasNodeLabels),
            ...(front.metrics?.() ?? []),
            ...(front.proxy?.metrics() ?? []),
            ...certificates.metrics(),
            ...processMetrics(security.identity),
          ]),
        waiting: () =>
          nodes
            .flatMap((each) =>
              each.waiting().map((transaction) => ({ ...transaction, node: each.node, role: each.role })),
            )
            .toSorted((one, other) => other.forMs - one.forMs)
            .slice(0, MOST_WAITING),
      }),
    security,
    certificates,
    isBesideApplication,
    localListen,
    localServices,
    probes: config.probes,
    isApplicationReady: () => front.proxy?.isReady() ?? true,
    takesTokens: () => callers.haveTokens,
    ...(config.callers === "" && security.identity === null ? {} : { authorize }),
  });
  callers.onChange = () => server.checkCallers();
  const stopWatching = watchCertificate(security, server, log);
  const endOwnLinks = takeOwnLinks(ownAddresses(server.address, config), {
    security,
    take: (link) => server.takeLink(link),
  });
  return {
    address: server.address,
    localAddress: server.localAddress,
    setServing: (isServing) => server.setServing(isServing),
    hangUp: () => server.hangUp(),
    drain: async (stopMs) => {
      for (const { readiness } of nodes) readiness.close();
      server.leave();
      // Coordinators first: their transactions may still need new branches at participants here.
      const drain = (areCoordinators: boolean) => (): Promise<unknown> =>
        Promise.all(
          nodes
            .filter(({ role }) => (role === "coordinator") === areCoordinators)
            .map(async ({ components }) => components.drain?.()),
        );
      // What the application has sent through this server may still need a new branch here, too.
      const answer = isBesideApplication ? [() => server.answerRequests()] : [];
      await atMost(stopMs, ...answer, drain(true), drain(false));
      for (const { components } of nodes) components.answerWaiting?.();
      for (const { links } of nodes) links.close();
    },
    close: async () => {
      endOwnLinks();
      await server.shutdown(LAST_ANSWERS_MS);
      stopWatching();
    },
  };
}
