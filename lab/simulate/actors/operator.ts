/**
 * What operators do in a simulated cluster (protocols §0.4, §A.10): they end branches that are in doubt, against the
 * rules of every protocol; and after everything else has ended, they acknowledge the damage that nodes list.
 */

import type { Decision, NodeId, OperatorAct, TransactionId } from "../../../protocols/index.ts";
import { needsOperator } from "../../../runtime/engine/index.ts";
import type { Host } from "../world/host.ts";
import type { World } from "../world/world.ts";

export interface ByHandAct {
  readonly atMs: number;
  readonly node: NodeId;
  /** The index of the transaction in the schedule. */
  readonly of: number;
  readonly did: Decision;
}

export function describeAct({ atMs, node, of, did }: ByHandAct): string {
  return `${Math.round(atMs)} ms: a person waits for transaction ${of + 1} to be in doubt at ${node}, and ends it: ${did}`;
}

/** Ends a branch as a server's `Resolve` call does. @returns false where there was nothing to end */
export function endByHand(world: World, host: Host, id: TransactionId, did: Decision): boolean {
  if (!host.isAlive || host.runsStaleDirectory || host.isPaused || host.engine.live(id)?.view.state !== "in-doubt")
    return false;
  world.note(`a person at ${host.name}: ${did} ${id}`);
  act(host, id, `force-${did}`);
  return true;
}

/**
 * @returns ids that a node lists as damaged or ended by an operator: its own branches, and at a coordinator also the
 * outcomes that it keeps
 */
export function unattended(host: Host): TransactionId[] {
  const { engine, role } = host;
  const live = [...engine.liveIds()];
  const kept = role === "coordinator" ? [...engine.outcomes.entries()].map(([id]) => id) : [];
  return [...live, ...kept].filter((id) => needsOperator(engine, role, id));
}

/** Acknowledges everything that these nodes list. */
export function attend(world: World, hosts: readonly Host[]): void {
  for (const host of hosts)
    for (const id of unattended(host)) {
      world.note(`a person at ${host.name}: has seen to ${id}`);
      act(host, id, "acknowledge");
    }
}

function act(host: Host, id: TransactionId, what: OperatorAct): void {
  const protocol = host.engine.live(id)?.protocol ?? host.engine.outcomes.get(id)?.protocol;
  if (protocol !== undefined) host.guard(() => host.engine.operate(id, protocol, what, "by hand", null));
}
