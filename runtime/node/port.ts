/** How a process serves: one port and one certificate, for one node or for several. */

import { setTimeout } from "node:timers/promises";
import { assert } from "../../protocols/index.ts";
import { checkAddressIsFree, serve, type RunningServer } from "../port/index.ts";
import { hostOf, isLoopback, securityOf, type Security } from "../net/index.ts";
import { joinServices, type Authorize } from "../grpc/index.ts";
import type { Log } from "../logs/index.ts";
import { joinMetrics, metricsText } from "../metrics/index.ts";
import { processMetrics } from "./metrics.ts";
import type { NodeParts, OpenedNode, PreparedNode } from "./node.ts";

export interface PortOptions {
  /** Whether an application on this machine uses the server, without TLS (`localAddress`). Default: false. */
  readonly isBesideApplication?: boolean;
  /** `host:port` where others reach it, if that is not where it listens. */
  readonly address?: string;
}

/** A process that serves. */
export interface RunningPort {
  /** `host:port`, with the port that was taken. */
  readonly address: string;
  /** Where programs on this machine reach it without TLS; null: nowhere. */
  readonly localAddress: string | null;
  /**
   * Resolves when each node was taken up by a peer, or none has linked with it for a moment; health says SERVING from then
   * on. Waits as long as a wrong configuration keeps all links of a node from being made (`onNotReady`).
   */
  readonly ready: Promise<void>;
  /** Refuses new calls, waits up to `times.stopMs` for running ones, and closes the journals. */
  close(): Promise<void>;
}

export interface RunningNode extends RunningPort {
  readonly node: string;
  readonly incarnation: number;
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

/**
 * Serves a node alone until `close`.
 *
 * @throws NemconError where the configuration, the journal or the address does not allow to serve
 */
export async function serveNode<Parts extends NodeParts>(
  prepared: PreparedNode<Parts>,
  options: PortOptions = {},
): Promise<{ readonly running: RunningNode; readonly parts: Parts }> {
  const { running, nodes } = await serveNodes([prepared], options);
  const [only] = nodes;
  assert(only !== undefined, "one node was prepared");
  const { node, incarnation, parts } = only;
  return { running: { ...running, node, incarnation }, parts };
}

/**
 * Serves nodes until `close`. Their configurations have the same address, certificate and callers.
 *
 * @param prepared the first one answers HTTP, and calls that name no node: a coordinator, if there is one
 * @throws NemconError where a configuration, a journal or the address does not allow to serve
 */
export async function serveNodes<Parts extends NodeParts>(
  prepared: readonly PreparedNode<Parts>[],
  { isBesideApplication = false, address: reached }: PortOptions = {},
): Promise<{ readonly running: RunningPort; readonly nodes: readonly OpenedNode<Parts>[] }> {
  const [first] = prepared;
  assert(first !== undefined, "a process serves a node");
  const { config, log } = first;
  const stopMs = Math.max(...prepared.map((each) => each.config.times.stopMs));
  // A first start names the journal after its node: nothing is written where the address is wrong anyway.
  const security = securityOf(
    config,
    prepared.map((each) => each.config.node),
  );
  await checkAddressIsFree(config.listen, security);
  let address = config.listen;
  const nodes: OpenedNode<Parts>[] = [];
  let stopWatching = (): void => undefined;
  const close = (): void => {
    stopWatching();
    for (const { links } of nodes) links.close();
    for (const node of nodes.toReversed()) node.close();
  };
  try {
    for (const each of prepared) nodes.push(await each.open({ security, address: () => reached ?? address }));
    const [{ callers, parts: answering }] = nodes as [OpenedNode<Parts>];
    const authorize: Authorize = (...request) => callers.authorize(...request);
    const server = await serve({
      address,
      keepalive: { timeMs: config.links.pingMs, timeoutMs: config.links.pingTimeoutMs },
      services: joinServices(nodes),
      linked: nodes,
      http: (host) =>
        answering.http({
          ...host,
          devPage: config.faults.devPage ?? null,
          // The port for the application beside this server is its own.
          authorize: host.isSecure || security.identity === null ? authorize : () => null,
          site: {
            scheme: host.isSecure ? "https" : "http",
            // With TLS, the port without it is the one for the application beside this server.
            isLocal: !host.isSecure && (security.identity !== null || isLoopback(hostOf(address))),
          },
          metrics: () => metricsText([...joinMetrics(nodes), ...processMetrics(security.identity)]),
          waiting: () =>
            nodes
              .flatMap((each) =>
                each.waiting().map((transaction) => ({ ...transaction, node: each.node, role: each.role })),
              )
              .toSorted((one, other) => other.forMs - one.forMs)
              .slice(0, MOST_WAITING),
        }),
      security,
      isBesideApplication,
      takesTokens: () => callers.haveTokens,
      ...(config.callers === "" && security.identity === null ? {} : { authorize }),
    });
    address = server.address;
    callers.onChange = () => server.checkCallers();
    stopWatching = watchCertificate(security, server, log);
    for (const { parts } of nodes) parts.serving?.();
    const notReady = new Set(nodes);
    for (const node of nodes)
      node.readiness.begin({
        setServing: () => {
          notReady.delete(node);
          if (notReady.size === 0) server.setServing(true);
        },
      });
    const running: RunningPort = {
      address,
      localAddress: server.localAddress,
      ready: Promise.all(nodes.map(({ readiness }) => readiness.reached)).then(() => undefined),
      close: async () => {
        for (const { readiness } of nodes) readiness.close();
        server.leave();
        // Coordinators first: their transactions may still need new branches at participants here.
        const drain = (areCoordinators: boolean) => (): Promise<unknown> =>
          Promise.all(
            nodes
              .filter(({ role }) => (role === "coordinator") === areCoordinators)
              .map(async ({ parts }) => parts.drain?.()),
          );
        // What the application has sent through this server may still need a new branch here, too.
        const answer = isBesideApplication ? [() => server.answerRequests()] : [];
        await atMost(stopMs, ...answer, drain(true), drain(false));
        for (const { parts } of nodes) parts.answerWaiting?.();
        for (const { links } of nodes) links.close();
        await server.shutdown(LAST_ANSWERS_MS);
        close();
      },
    };
    return { running, nodes };
  } catch (thrown) {
    close();
    throw thrown;
  }
}
