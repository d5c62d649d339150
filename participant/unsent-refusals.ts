/**
 * Buffers NO votes for disconnected acceptors, and sends them when the link is up. A branch that has voted no has
 * ended, so nothing else would send its vote again, and the other branches would keep their locks until the vote timeout.
 * This happens after each start: a participant links with its coordinator before it learns where the acceptors are.
 */

import type { NodeId } from "../protocols/index.ts";
import type { Envelope, Network } from "../runtime/engine/index.ts";

/** For each acceptor. Older votes are dropped. */
const KEPT = 4_096;

export class UnsentRefusals implements Network {
  private readonly network: Network;
  private readonly isUp: (node: NodeId) => boolean;
  private readonly unsent = new Map<NodeId, readonly Envelope[]>();

  constructor(network: Network, isUp: (node: NodeId) => boolean) {
    this.network = network;
    this.isUp = isUp;
  }

  send(to: NodeId, envelopes: readonly Envelope[]): void {
    const refusals = this.isUp(to) ? [] : envelopes.filter(isRefusal);
    if (refusals.length > 0) this.unsent.set(to, [...(this.unsent.get(to) ?? []), ...refusals].slice(-KEPT));
    this.network.send(to, envelopes);
  }

  isLinked(to: NodeId): boolean {
    return this.network.isLinked?.(to) !== false;
  }

  onUp(node: NodeId): void {
    const refusals = this.unsent.get(node);
    this.unsent.delete(node);
    if (refusals !== undefined) this.network.send(node, refusals);
  }
}

function isRefusal({ body }: Envelope): boolean {
  return body.kind === "phase-2a" && body.proposals.some(({ value }) => value === "aborted");
}
