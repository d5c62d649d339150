/** What a coordinator sends to other nodes, and the rule for what it sends outside the engine's turns. */

import type { NodeId, TransactionId } from "../protocols/index.ts";
import type { BranchesRequest, Durability, Network, Retirement } from "../runtime/engine/index.ts";

export interface CoordinatorNetwork extends Network {
  /** Tells a node which ids are closed: all below `below`, except the ids and ranges in `except`. */
  sendWatermark(to: NodeId, below: TransactionId, except: readonly string[]): void;
  /** Asks a participant for branches of this coordinator's earlier incarnations, and of those that it has replaced. */
  sendBranchesRequest(to: NodeId, request: BranchesRequest): void;
  /** Tells a participant that an operator retired another one: it may wait for that one, too. */
  sendRetirement(to: NodeId, retirement: Retirement): void;
  isUp(node: NodeId): boolean;
  /** The set of acceptors that need a link has changed: see `groups.members()`. */
  acceptorsChanged(): void;
}

/**
 * The network for all of a coordinator except its engine. A message leaves only when the rows written before it are
 * durable, so it tells no more than a successor would find in a shared journal.
 */
export function durableNetwork(network: CoordinatorNetwork, durability: Pick<Durability, "after">): CoordinatorNetwork {
  return {
    send: (...message) => durability.after(() => network.send(...message)),
    sendWatermark: (...message) => durability.after(() => network.sendWatermark(...message)),
    sendBranchesRequest: (...message) => durability.after(() => network.sendBranchesRequest(...message)),
    sendRetirement: (...message) => durability.after(() => network.sendRetirement(...message)),
    isUp: (node) => network.isUp(node),
    acceptorsChanged: () => network.acceptorsChanged(),
  };
}
