/** Runs a request's handler once, in a transaction that the middleware begins: under a key, or for `atomicRequests`. */

import assert from "node:assert/strict";

import type { Aborted } from "../../../client/index.ts";
import { aborts, NemconError } from "../../../runtime/errors/index.ts";
import { warnOnce } from "../../warnings.ts";
import { currentScope, withoutContext } from "../core/context.ts";
import { causeOf, handlerFailed } from "../core/failure-response.ts";
import type { HandlerResponse, HeaderList } from "./held-response.ts";
import { invalid, type RequestTransactionOptions } from "../options.ts";
import { examineResponse } from "./rollback-if.ts";
import type { EnlistedPool, TransactionScope } from "../core/scope-ports.ts";
import { holdShutdown } from "../core/waiting-work.ts";
import { transact } from "../transactions/transact.ts";
import { refusal, type WholeResponse } from "./keys/stored-response.ts";

/** Runs the application, and holds its response. */
export type RequestHandler = (scope: TransactionScope) => Promise<HandlerResponse>;

const RETRY: HeaderList = [["retry-after", "1"]];
export const IN_PROGRESS = refusal(
  409,
  "KEY_IN_PROGRESS",
  "A request with this Idempotency-Key is in progress. Retry with the same key.",
  RETRY,
);

/** Never rejects. @returns `held`: the application's own response is true */
export async function answerAtomically(pool: EnlistedPool, handle: RequestHandler): Promise<WholeResponse | "held"> {
  const run = new HandlerRun(pool, handle, pool.options.atomicRequests ?? {});
  const answer = await withoutContext(() => run.commit(null, async () => null));
  assert(answer === "held" || "status" in answer, "only a key has an earlier value");
  return answer;
}

export class HandlerRun {
  /** null: the handler has not begun. */
  scope: TransactionScope | null = null;
  private readonly pool: EnlistedPool;
  private readonly handle: RequestHandler;
  private readonly options: RequestTransactionOptions;
  private serverError: Error | null = null;

  constructor(pool: EnlistedPool, handle: RequestHandler, options: RequestTransactionOptions) {
    this.pool = pool;
    this.handle = handle;
    this.options = options;
  }

  /** Never rejects. @returns `held`, the response for a failure, or the value that an earlier request has stored */
  async commit<Value>(
    key: string | null,
    valueOf: (scope: TransactionScope, response: HandlerResponse) => Promise<Value>,
  ): Promise<"held" | WholeResponse | { readonly value: Value }> {
    const { timeoutMs, shared } = this.options;
    const options = {
      attempts: 1,
      ...(key !== null && { key, keyAt: this.pool.options.participant ?? "" }),
      ...(timeoutMs !== undefined && { timeoutMs }),
      ...(shared !== undefined && { shared }),
    };
    const { singleRuns } = this.pool;
    // The pool knows nothing of a queued request, and has to stay open for it.
    const endHold = singleRuns?.isFull === true ? holdShutdown(this.pool) : null;
    if (singleRuns !== undefined) await singleRuns.enter(this, timeoutMs);
    let hadConflict = false;
    try {
      const outcome = await transact(this.pool, async () => valueOf(...(await this.work())), options);
      if (outcome.kind === "committed") return outcome.transaction === this.scope?.transactionId ? "held" : outcome;
      if (outcome.kind !== "aborted") return failed("DEADLINE_EXCEEDED", "its outcome is not known", key ? 503 : 504);
      hadConflict = outcome.reason === "CONFLICT";
      if (this.hasRolledItselfBack) return "held";
      const { reason, detail } = outcome;
      return reason === "KEY_IN_PROGRESS" ? IN_PROGRESS : failed(reason, detail, isPassing(outcome) ? 503 : 500);
    } catch (thrown) {
      hadConflict = causeOf(thrown)[0] === "CONFLICT";
      return this.hasRolledItselfBack ? "held" : responseForError(thrown);
    } finally {
      singleRuns?.leave(this, hadConflict);
      endHold?.();
    }
  }

  /** Whether the rollback is the handler's own wish, so that its response is true. */
  private get hasRolledItselfBack(): boolean {
    const failure = this.scope?.failure ?? null;
    return failure !== null && (failure === this.serverError || failure === this.scope?.rollbackMark);
  }

  private async work(): Promise<[TransactionScope, HandlerResponse]> {
    const scope = currentScope();
    assert(scope !== undefined, "transact runs its work in a scope");
    this.scope = scope;
    const response = await this.handle(scope);
    if (response.status >= 500) {
      this.serverError = handlerFailed();
      throw this.serverError;
    }
    examineResponse(scope, response);
    // Unlike a caller with a ticket, this client would not learn of the rollback.
    if (response.status < 400 && scope.rollbackMark?.cause !== undefined) throw invalid(scope.rollbackMark.message);
    return [scope, response];
  }
}

export function responseForError(thrown: unknown): WholeResponse {
  const [reason] = causeOf(thrown);
  const mayPass = NemconError.is(thrown)
    ? thrown.retryable || reason === "DEADLINE_EXCEEDED"
    : reason !== "OPERATION_FAILED";
  return failed(reason, String(thrown), mayPass ? 503 : 500);
}

/** The client cancels a transaction whose coordinator it has lost. */
function isPassing({ reason, isOverloaded, isUnavailable }: Aborted): boolean {
  return (
    aborts[reason]?.retryable === true || reason === "CANCELLED" || isOverloaded === true || isUnavailable === true
  );
}

const MESSAGES = {
  500: "The request has failed. The service's log has the error.",
  503: "The request could not be completed now. Retry it, with the same Idempotency-Key if it has one.",
  504: "It is not known whether the request was carried out. Check that before you repeat it.",
};

/** The caller may be a stranger, so only the service's log gets the detail. */
function failed(reason: string, detail: string, status: keyof typeof MESSAGES): WholeResponse {
  if (reason !== "CONFLICT")
    warnOnce("NEMCON_ROLLED_BACK", `A request's own transaction has failed: ${detail}`, reason);
  return refusal(status, reason, MESSAGES[status], status === 503 ? RETRY : []);
}
