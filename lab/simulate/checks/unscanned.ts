/** An id whose messages wait for the scan of a database has a state, but no branch yet (protocols §A.20-3). */

import type { TransactionId } from "../../../protocols/index.ts";
import type { Engine } from "../../../runtime/engine/index.ts";

export function isUnscanned(state: unknown): boolean {
  return (state as { readonly phase?: string } | null)?.phase === "unscanned";
}

export function hasBranch(engine: Pick<Engine, "live">, id: TransactionId): boolean {
  const view = engine.live(id)?.view;
  return view !== undefined && !(view.state === "preparing" && view.participants.length === 0 && "waitingFor" in view);
}
