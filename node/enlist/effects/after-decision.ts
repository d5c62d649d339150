/** `afterDecision`, `afterCommit` and `onAbort`: work that follows the running transaction. */

import { checkFunction } from "../../../runtime/base/errors/index.ts";
import { warnOnce } from "../warnings.ts";
import { currentScope, unjoined } from "../core/context.ts";
import { refuseWithinPlainTransaction } from "./plain-transactions.ts";
import type { EnlistedPool, EffectScope } from "../core/scope-ports.ts";
import { delayShutdown } from "../core/waiting-work.ts";
import { enclosingMarks } from "./local-context.ts";
import { AMBIGUOUS_EFFECT } from "./local-effects.ts";

type WorkOutcome = "committed" | "aborted";
/** `unknown`: the outcome can never be learned, as after `client.close()`. */
export type AfterDecision = (outcome: WorkOutcome | "unknown") => unknown;

/** The latest hook of each scope, for which the next one waits. */
const lastHooks = new WeakMap<EffectScope, Promise<void>>();

export function afterDecision(pool: EnlistedPool, work: AfterDecision): void {
  checkFunction(work, "The work of afterDecision");
  const scope = currentScope();
  if (scope !== undefined) scope.mayHoldOutsideLock = true;
  void follow(pool, scope, "afterDecision", work);
}

/** Work within a local transaction that rolls back counts as aborted. */
export function afterOutcome(pool: EnlistedPool, wanted: WorkOutcome, work: () => unknown): void {
  const name = wanted === "committed" ? "afterCommit" : "onAbort";
  checkFunction(work, `The work of ${name}`);
  refuseWithinPlainTransaction(name, "call it after that transaction");
  const scope = currentScope();
  // The work is still added, since an abort has to run that of onAbort.
  if (scope?.mayHaveSurvivors === true) scope.refuse(AMBIGUOUS_EFFECT);
  // A scope that has closed can no longer abort for code that outlives its local rollback.
  const isUndone = enclosingMarks().some(({ state }) => state === "undone");
  const effect = scope?.newEffect();
  addHook(pool, scope, name, (outcome) => (isUndone || effect?.isUndone ? "aborted" : outcome) === wanted && work());
}

/** A scope's hooks run one after another, as an ORM runs its own. @param name for warnings */
export function addHook(pool: EnlistedPool, scope: EffectScope | undefined, name: string, hook: AfterDecision): void {
  const before = scope && lastHooks.get(scope);
  const running = follow(pool, scope, name, before ? (outcome) => before.then(() => hook(outcome)) : hook);
  if (scope !== undefined) lastHooks.set(scope, running);
}

function follow(pool: EnlistedPool, scope: EffectScope | undefined, name: string, work: AfterDecision): Promise<void> {
  const running = unjoined(async () => {
    try {
      await work(scope === undefined ? "committed" : await outcomeOf(scope, name));
    } catch (thrown) {
      warnOnce("NEMCON_AFTER_DECISION", `The work of ${name} has failed: ${String(thrown)}`, "", scope?.transactionId);
    }
  });
  return delayShutdown(pool, running);
}

function outcomeOf(scope: EffectScope, name: string): Promise<WorkOutcome | "unknown"> {
  return scope.hasCommitted().then(
    (hasCommitted) => (hasCommitted ? "committed" : "aborted"),
    (thrown: unknown) => {
      warnOnce(
        "NEMCON_DECISION_UNKNOWN",
        `${name} can't learn whether ${scope.transactionId} has committed: ${String(thrown)}`,
      );
      return "unknown";
    },
  );
}
