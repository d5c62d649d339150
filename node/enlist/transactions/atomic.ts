/** `service.atomic`: joins the running transaction, or else begins one. */

import type { Aborted, TransactOptions } from "../../client/index.ts";
import { checkFunction, isError, NemconError, shareAcrossCopies } from "../../../runtime/base/errors/index.ts";
import { currentScope } from "../core/context.ts";
import { checkResult } from "../core/lazy-results.ts";
import { invalid } from "../options.ts";
import { refuseWithinPlainTransaction } from "../effects/plain-transactions.ts";
import type { EnlistedPool, TransactionScope } from "../core/scope-ports.ts";
import { responseBehind } from "./returned-response.ts";
import { transact } from "./transact.ts";

/** A transaction that has begun can't honour these, and the work must mean the same in both cases. */
const OF_OWN_TRANSACTION = ["key", "keyAt", "fingerprint", "initiator"] as const;
export type AtomicOptions = Omit<TransactOptions, (typeof OF_OWN_TRANSACTION)[number]>;

/** `nemcon/orm` loads nothing of the client, and `instanceof` takes this for the client's class of the same name. */
class TransactionAborted extends Error {
  static {
    shareAcrossCopies(this, "TransactionAborted");
  }

  override readonly name = "TransactionAborted";
  readonly outcome: Aborted;

  constructor(outcome: Aborted) {
    super(`${outcome.transaction} aborted: ${outcome.reason} (${outcome.detail})`);
    this.outcome = outcome;
  }
}

export async function atomic<T>(
  pool: EnlistedPool,
  work: () => T | PromiseLike<T>,
  options: TransactOptions = {},
): Promise<T> {
  checkFunction(work, "The work of atomic");
  const refused = OF_OWN_TRANSACTION.find((name) => options[name] !== undefined);
  if (refused !== undefined)
    throw invalid(
      `atomic has no option ${refused}, since it may join a transaction that has begun. Call service.transact, outside any transaction.`,
    );
  const scope = currentScope();
  if (scope?.isClosed === false) return joining(scope, work);
  refuseWithinPlainTransaction("atomic", "call it in service.outside if it is meant to commit alone");
  const outcome = await transact(pool, () => work(), options).catch(
    (thrown: unknown) => ({ kind: "response", value: responseBehind(thrown) as T }) as const,
  );
  if (outcome.kind === "committed" || outcome.kind === "response") return outcome.value;
  if (outcome.kind === "aborted") throw new TransactionAborted(outcome);
  const transaction = outcome.transaction ?? "";
  throw new NemconError("DEADLINE_EXCEEDED", `It is not known whether the transaction ${transaction} has committed.`, {
    details: { transaction },
  });
}

/** The handler may catch the error and answer as usual, but what the work has written must not commit. */
export async function joining<T>(scope: TransactionScope, work: () => T | PromiseLike<T>): Promise<T> {
  const endHold = scope.hold();
  try {
    return checkResult(scope, await work());
  } catch (thrown) {
    const what = isError(thrown) ? thrown.name : "an error";
    const why = `The work of atomic or client.join has thrown ${what}, so its whole transaction rolls back. Use a local transaction for work that may fail alone.`;
    scope.setRollbackOnly(new NemconError("NOT_ACTIVE", why, { cause: thrown ?? null }));
    throw thrown;
  } finally {
    endHold();
  }
}
