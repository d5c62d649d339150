/** `service.afterDecision`: work that follows the running transaction, whatever its outcome. */

import { checkFunction } from "../../runtime/errors/index.ts";
import { warnOnce } from "../warnings.ts";
import { currentScope, unjoined } from "./context.ts";
import type { EnlistedPool, TransactionScope } from "./scope-ports.ts";
import { delayShutdown } from "./waiting-work.ts";

export type AfterDecision = (outcome: "committed" | "aborted") => unknown;

export function afterDecision(pool: EnlistedPool, work: AfterDecision): void {
  checkFunction(work, "The work of afterDecision");
  const scope = currentScope();
  const running = unjoined(async () => {
    try {
      await work(scope === undefined || (await hasCommitted(scope)) ? "committed" : "aborted");
    } catch (thrown) {
      warnOnce("NEMCON_AFTER_DECISION", `The work of afterDecision has failed: ${String(thrown)}`);
    }
  });
  void delayShutdown(pool, running);
}

/** The work runs even if the outcome can never be learned, since it may have to release a lock. */
function hasCommitted(scope: TransactionScope): Promise<boolean> {
  return scope.hasCommitted().catch((thrown: unknown) => {
    warnOnce(
      "NEMCON_DECISION_UNKNOWN",
      `The work of afterDecision is told "aborted", though ${scope.transactionId} may have committed: ${String(thrown)}`,
    );
    return false;
  });
}
