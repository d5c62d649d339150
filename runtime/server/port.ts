/** How a process serves: one port and one certificate, for one node or for several. */

import { assert } from "../../protocols/index.ts";
import { NemconError } from "../base/errors/index.ts";
import { checkAddressIsFree } from "../net/port/index.ts";
import { hostOf, isLoopback, securityOf } from "../net/index.ts";
import { joinServices, type ServedService } from "../net/grpc/index.ts";
import { listen, type WatchedProxy } from "./listening.ts";
import type { NodeComponents, OpenedNode, PreparedNode } from "./node.ts";

export interface PortOptions {
  /** Whether an application on this machine uses the server, without TLS (`localAddress`). Default: false. */
  readonly isBesideApplication?: boolean;
  /** `host:port` on loopback where that application is served. Default: any free port. */
  readonly localListen?: string | undefined;
  /** The gRPC services for that application. Default: none. */
  readonly localServices?: readonly ServedService[];
  /** The proxy before that application. Default: none. */
  readonly proxy?: WatchedProxy | undefined;
  /** `host:port` where others reach it, if that is not where it listens. */
  readonly address?: string;
}

/** @throws NemconError ADDRESS_NOT_LOOPBACK, ADDRESS_INVALID */
export function checkLocalListen(address: string): void {
  if (isLoopback(hostOf(address))) return;
  throw new NemconError(
    "ADDRESS_NOT_LOOPBACK",
    `${address} can be reached from other machines, and whoever connects there acts as this participant. Use 127.0.0.1 or [::1].`,
  );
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

/**
 * Serves a node alone until `close`.
 *
 * @throws NemconError where the configuration, the journal or the address does not allow to serve
 */
export async function serveNode<Components extends NodeComponents>(
  prepared: PreparedNode<Components>,
  options: PortOptions = {},
): Promise<{ readonly running: RunningNode; readonly components: Components }> {
  const { running, nodes } = await serveNodes([prepared], options);
  const [only] = nodes;
  assert(only !== undefined, "one node was prepared");
  const { node, incarnation, components } = only;
  return { running: { ...running, node, incarnation }, components };
}

/**
 * Serves nodes until `close`. Their configurations have the same address, certificate and callers.
 *
 * @param prepared the first one answers HTTP, and calls that name no node: a coordinator, if there is one
 * @throws NemconError where a configuration, a journal or the address does not allow to serve
 */
export async function serveNodes<Components extends NodeComponents>(
  prepared: readonly PreparedNode<Components>[],
  { isBesideApplication = false, localListen, localServices, proxy, address: reached }: PortOptions = {},
): Promise<{ readonly running: RunningPort; readonly nodes: readonly OpenedNode<Components>[] }> {
  const [first] = prepared;
  assert(first !== undefined, "a process serves a node");
  const { config } = first;
  if (prepared.some((each) => "journal" in each.config && each.config.journal !== ""))
    throw new NemconError(
      "CONFIG_INVALID",
      "A node with `journal` needs a process of its own (docs/operate/deployment.md#replicas).",
    );
  const stopMs = Math.max(...prepared.map((each) => each.config.times.stopMs));
  // A first start names the journal after its node: nothing is written where the address is wrong anyway.
  const security = securityOf(
    config,
    prepared.map(({ config: { node }, role }) => ({ node, role })),
  );
  await checkAddressIsFree(config.listen, security);
  let address = config.listen;
  const nodes: OpenedNode<Components>[] = [];
  const close = (): void => {
    for (const { links } of nodes) links.close();
    for (const node of nodes.toReversed()) node.close();
  };
  try {
    const own = (): string => reached ?? (("address" in config && config.address) || address);
    for (const each of prepared) {
      const stopAlone = (): void => {
        if (!nodes.includes(node)) return;
        nodes.splice(nodes.indexOf(node), 1);
        node.close();
      };
      const node = await each.open({ security, address: own, stopAlone, hasNeighbours: prepared.length > 1 });
      nodes.push(node);
    }
    const [{ callers, components: answering }] = nodes as [OpenedNode<Components>];
    const server = await listen(first, security, {
      nodes,
      callers,
      services: joinServices(nodes),
      http: (host) => answering.http(host),
      isBesideApplication,
      localListen,
      localServices,
      proxy,
    });
    address = server.address;
    for (const { components } of nodes) components.serving?.();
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
        await server.drain(stopMs);
        await server.close();
        close();
      },
    };
    return { running, nodes };
  } catch (thrown) {
    close();
    throw thrown;
  }
}
