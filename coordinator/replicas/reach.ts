/** What a coordinator's replica has to reach beside the store. All replicas are active, so their links tell. */

import type { CoordinatorConfig } from "../../runtime/host/config/index.ts";
import { namesOf } from "../../runtime/engine/index.ts";
import type { ReplicaReach } from "../../runtime/server/index.ts";
import type { Coordinator } from "../coordinator.ts";

interface LinkedCoordinator {
  readonly components: { readonly core: Pick<Coordinator, "engine" | "groups"> };
  readonly links: { isUp(node: string): boolean };
}

/** No node can have this name. */
const ACCEPTORS = "a majority of the acceptors";

function lacksAcceptors({ components, links }: LinkedCoordinator): boolean {
  const all = components.core.groups.members();
  return all.length > 0 && 2 * all.filter((each) => links.isUp(each.node)).length <= all.length;
}

/** Why a coordinator could decide nothing under Paxos Commit, as a sentence; null: it could, or it has no acceptors. */
export function acceptorsObstacle(config: CoordinatorConfig, own: LinkedCoordinator | undefined): string | null {
  const isLacking = own === undefined ? config.acceptors.length > 0 : lacksAcceptors(own);
  return isLacking ? "It has no links to a majority of its acceptors. Check their addresses and their logs." : null;
}

/**
 * @param own the node under its own name, if it has one
 * @param servedTogether the participants that have a replica in the process of each coordinator
 */
export function coordinatorReach(
  config: CoordinatorConfig,
  own: () => LinkedCoordinator | undefined,
  servedTogether: readonly string[] = [],
): ReplicaReach {
  // Two processes that are cut off from each other may each hold some of the participants, and then neither reaches more
  // than the other. So no participant counts without the first one, and all names gather where that one is.
  const [first] = servedTogether.toSorted();
  const lacksFirst = ({ components, links }: LinkedCoordinator): boolean =>
    first !== undefined && !links.isUp(components.core.engine.services.nodeOf(first));
  const isLacking = (need: string): boolean => {
    const node = own();
    if (node === undefined) return true;
    return need === ACCEPTORS ? lacksAcceptors(node) : !node.links.isUp(need) || lacksFirst(node);
  };
  return {
    // Another replica may take a ping's time to notice that a peer is silent. A participant's handover comes first.
    patienceMs: config.links.pingMs + config.links.pingTimeoutMs + 2 * config.times.leaseMs,
    needs: () => {
      const engine = own()?.components.core.engine;
      if (engine === undefined) return [];
      const participants = namesOf(engine.cluster, "participant").filter((node) => !engine.services.isRetired(node));
      // Each replica adds its own to those of a plea, so the linked ones need not be sent.
      return [...participants, ACCEPTORS].filter(isLacking);
    },
    isVital: (need) => need === ACCEPTORS,
    lacks: (needs) => Promise.resolve(needs.filter(isLacking)),
  };
}
