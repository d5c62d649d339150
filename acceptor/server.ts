/**
 * An acceptor as a server. Coordinators and participants connect to it, no clients; and `nemcon operator restore`, which
 * asks it for the addresses of participants.
 */

import { acceptorOperatorService, consoleCalls } from "../runtime/server/operator/index.ts";
import {
  prepareNode,
  serveNode,
  type NodeComponents,
  type PreparedNode,
  type RunningNode,
  type ServeOptions,
} from "../runtime/server/index.ts";
import type { AcceptorConfig, ConfigInputs, Faults } from "../runtime/host/config/index.ts";
import { journalFile } from "../runtime/journal/index.ts";
import { services } from "../runtime/net/grpc/index.ts";
import { Acceptor } from "./acceptor.ts";

export interface RunningAcceptor extends RunningNode {
  /** For a process that embeds an acceptor. */
  readonly acceptor: Acceptor;
}

/** Timeouts of the other roles: an acceptor waits for no votes and no acknowledgements. */
const UNUSED = { voteMs: 0, acknowledgementMs: 0, decisionMs: 0, retryCapMs: 0, idleMs: 0 };
const SWEEP_MS = 60_000;
/** Rows are deleted when the coordinators report their ids closed. Until then the journal keeps them. */
const JOURNAL_BYTES = 8 * 1024 * 1024;
const DAY_MS = 86_400_000;

/** @throws NemconError if the configuration, the journal or the address is not usable */
export async function serveAcceptor(
  input: ConfigInputs["acceptor"] & { readonly faults?: Faults },
  options: ServeOptions = {},
): Promise<RunningAcceptor> {
  const { running, components } = await serveNode(prepareAcceptor(input, options));
  return { ...running, acceptor: components.core };
}

/** For `serveNodes`. @throws NemconError if the configuration is wrong */
export function prepareAcceptor(
  input: ConfigInputs["acceptor"] & { readonly faults?: Faults },
  options: ServeOptions = {},
): PreparedNode<NodeComponents & { readonly core: Acceptor }> {
  const fileOf = ({ directory }: AcceptorConfig) => ({ file: journalFile(directory), own: true });
  return prepareNode("acceptor", input, fileOf, options, (host, { times, limits }) => {
    const acceptor = host.closing(
      new Acceptor({
        ...host.ports,
        times: { ...UNUSED, flushMs: times.flushMs },
        limits,
        retention: { keepMs: DAY_MS, maxBytes: JOURNAL_BYTES, sweepMs: SWEEP_MS },
        network: host.network({}),
      }),
    );
    const linked = (peer: string) => host.links.peers().find((each) => each.node === peer && each.up) ?? null;
    // Acceptors hear of no retirement. A participant that is missing is reported by the coordinators.
    const isNeeded = (peer: string): boolean =>
      linked(peer) !== null ||
      (acceptor.engine.cluster.peer(peer)?.role !== "participant" && !acceptor.engine.services.isRetired(peer));
    const asked = {
      node: host.node,
      role: "acceptor",
      engine: acceptor.engine,
      isNeeded,
      isConnected: (peer: string) => linked(peer) !== null,
      addressOf: (peer: string) => linked(peer)?.address ?? "",
      past: () => [],
      hasDroppedRows: () => false,
      groups: null,
    } as const;
    return {
      core: acceptor,
      isNeeded,
      accepts: ["coordinator", "participant"],
      dials: [],
      open: (replayed) => acceptor.open(replayed),
      onControl: (from, item) => {
        if (item.kind === "watermark") acceptor.onWatermark(from, item.below, item.except);
      },
      http: async (http) => {
        const { httpListener } = await import("../runtime/api/http/index.ts");
        return httpListener({ ...http, role: "acceptor", node: host.node, services: null });
      },
      operator: consoleCalls(asked, host.described, null),
      services: () => [{ definition: services.operator, implementation: { ...acceptorOperatorService(asked) } }],
    };
  });
}
