/**
 * Retires a participant that is gone for good and that nothing replaces. Only an operator knows that a node never comes
 * back, so no timeout does this. From then on every message to the node is answered in its place (services.ts), which
 * ends what waited for it, and the node is refused if it comes back after all.
 */

import type { NodeId } from "../../../protocols/index.ts";
import type { Engine } from "../engine.ts";
import type { Retirement } from "../entry.ts";

/**
 * Carries out an operator's command at a coordinator. The retirement is in the journal when this returns.
 *
 * @param reason the operator's own words
 * @param nowMs calendar milliseconds
 */
export function retireService(engine: Engine, service: NodeId, reason: string, nowMs: number): void {
  const { services } = engine;
  if (services.retirementOf(service) !== undefined) return;
  const node = services.nodeOf(service);
  const before = services.current(service);
  // Later than the succession that it ends, also if that came from a computer whose clock is ahead.
  const sinceMs = Math.max(nowMs, (before?.sinceMs ?? 0) + 1);
  const retired = [...new Set([...(before?.retired ?? []), node])];
  followRetirement(engine, { service, node, sinceMs, retired, reason });
}

/**
 * Takes over a retirement, at a participant from a coordinator: under three-phase commit participants wait for each
 * other's acknowledgements, too.
 *
 * @returns false if it is known, or the service was replaced or retired since
 */
export function followRetirement(engine: Engine, retirement: Retirement): boolean {
  const { service, node, sinceMs, retired, reason } = retirement;
  if ((engine.services.current(service)?.sinceMs ?? 0) >= sinceMs) return false;
  engine.cluster.noteService({ kind: "service", service, node, sinceMs, retired, reason });
  // Machines send again at once what a node may have missed when it has a link again. Here that is answered in its
  // place, without waiting for their next timeout. After that the node counts as down again.
  for (const each of retired) {
    engine.suspect(each, false);
    engine.suspect(each, true);
  }
  return true;
}
