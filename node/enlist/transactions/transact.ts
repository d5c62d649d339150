/** `service.transact`: waits at the gate, and runs each attempt in a scope of its own. */

import type { Transacted, Transaction, TransactOptions } from "../../client/index.ts";
import { checkFunction, NemconError } from "../../../runtime/base/errors/index.ts";
import { ATTEMPTS_OPTION, withPort, type RerunRules } from "../../../runtime/base/values/index.ts";
import { currentContext, currentScope, enclosingScope, servedRequest, withoutContext } from "../core/context.ts";
import { decisionAtCoordinator } from "../core/decision.ts";
import { causeOf } from "../core/failure-response.ts";
import { holdShutdown } from "../core/waiting-work.ts";
import { isReadOnlyCall, refuseWrite } from "../core/read-only-call.ts";
import { TransactAdmission } from "../scope/admission.ts";
import { judgeResult } from "./returned-response.ts";
import { keyedOptions, noteKeyedRun } from "./transact-options.ts";
import { invalid } from "../options.ts";
import type { EnlistedPool } from "../core/scope-ports.ts";
import { attemptOrigin } from "../scope/origins.ts";
import { RunningScope } from "../scope/scope.ts";

/** @param caller `batch`: a consumer, which commits each message once. `handler`: the middleware, whose work can't run again */
export async function transact<T>(
  pool: EnlistedPool,
  work: (transaction: Transaction) => T | PromiseLike<T>,
  options: TransactOptions | undefined,
  caller: "application" | "batch" | "handler" = "application",
): Promise<Transacted<T>> {
  checkFunction(work, "The transaction's callback");
  const { client, participant } = pool.options;
  if (client === undefined || participant === undefined)
    throw invalid('transact needs two options: enlist(pool, { client: connect(), participant: "name" }).');
  const context = currentContext();
  if (isReadOnlyCall(context)) throw refuseWrite(context);
  const outer = currentScope();
  if (outer?.isClosed === false)
    throw outer.refuse(
      "transact is refused within a transaction, since it would commit alone. Call service.atomic instead. If the header Idempotency-Key has begun this one, let idempotency.user return false for this request.",
    );
  await outer?.waitForCommit();
  const parent = enclosingScope();
  const admission = new TransactAdmission(
    pool,
    parent?.isClosed === false ? parent.nextCall().step : 0,
    options?.key !== undefined,
  );
  const isBatch = caller === "batch";
  // A consumer outlives the request that has started it.
  const served = isBatch ? undefined : servedRequest();
  const origin = served?.origin();
  // An attempt must learn of its abort when the next one begins, which may need a lock that the former still holds.
  let latest = Promise.withResolvers<"retried" | Transacted<T> | null>();
  const last: { scope: RunningScope | null } = { scope: null };
  const isKeyed = isBatch || options?.key !== undefined;
  const attempt = (transaction: Transaction): Promise<T> => {
    admission.noteRun();
    served?.noteTransaction(transaction.id);
    latest.resolve("retried");
    latest = Promise.withResolvers();
    const { promise: ending } = latest;
    const hasCommitted = async (): Promise<boolean> => {
      const ended = await ending;
      if (ended === "retried") return false;
      if (ended === null || ended.kind === "unknown") return decisionAtCoordinator(client, transaction.id);
      return ended.kind === "committed" && ended.transaction === transaction.id;
    };
    const scope = new RunningScope(
      pool,
      attemptOrigin({ transaction, timeoutMs: options?.timeoutMs, hasCommitted, admission, isKeyed }),
    );
    last.scope = scope;
    const running = scope.run(async () => judgeResult(scope, await work(transaction)));
    return options?.key === undefined ? running : running.finally(() => noteKeyedRun(pool, scope));
  };
  // A transaction that its parent awaits must not queue behind that one.
  const queue = (options?.attempts ?? 1) <= 1 && parent?.isClosed !== false ? pool.singleRuns : undefined;
  // The pool knows nothing of a queued transaction, and has to stay open for it.
  const endHold = queue?.isFull === true ? holdShutdown(pool) : null;
  if (queue !== undefined) await queue.enter(last, options?.timeoutMs);
  let hadConflict = false;
  let outcome: Transacted<T> | null = null;
  try {
    const rules: RerunRules = {
      isWanted: () => last.scope?.repeats.wantsRerun === true,
      hasWorked: () => true,
      option: caller === "application" ? ATTEMPTS_OPTION : null,
    };
    const added = { admission, reruns: rules, ...(origin && { origin }) };
    outcome = await withoutContext(() => client.transact(attempt, withPort(keyedOptions(pool, options), added)));
    hadConflict = outcome.kind === "aborted" && outcome.reason === "CONFLICT";
    if (outcome.transaction) served?.noteTransaction(outcome.transaction);
    // The vote knows only that the part has rolled back. A caller that had awaited its PREPARE would have thrown the cause.
    const isOfOwnPart =
      outcome.kind === "aborted" && outcome.reason === "NOT_JOINED" && outcome.participant === participant;
    const cause = isOfOwnPart ? ((await last.scope?.lateFailure) ?? null) : null;
    if (cause !== null) throw cause;
    admission.noteEnd(outcome.kind, "isOverloaded" in outcome);
    return outcome;
  } catch (thrown) {
    hadConflict = causeOf(thrown)[0] === "CONFLICT";
    admission.noteEnd("threw", NemconError.is(thrown, "OVERLOADED"));
    throw thrown;
  } finally {
    latest.resolve(outcome);
    queue?.leave(last, hadConflict);
    endHold?.();
  }
}
