/** Heuristic outcomes that still need an operator's attention (protocols §A.10). */

import type { TransactionId } from "../../../protocols/index.ts";
import type { Engine } from "../engine.ts";
import type { PeerRole } from "../entry.ts";

/**
 * Whether a node lists a transaction among these. A participant does so while the branch is live, and a coordinator by
 * the outcome that it keeps. A participant keeps such an outcome only after an operator acknowledged it.
 */
export function needsOperator(engine: Engine, role: PeerRole, transaction: TransactionId): boolean {
  const live = engine.live(transaction);
  if (live !== undefined) return live.view.state === "heuristic";
  const closed = role === "coordinator" ? engine.outcomes.get(transaction)?.closed : undefined;
  return closed?.outcome === "heuristic" && closed.until === "acknowledged";
}
