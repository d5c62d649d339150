/** Runs a request's handler once, in a transaction that the middleware begins: under a key, or for `atomicRequests`. */

import assert from "node:assert/strict";

import { warnOnce } from "../warnings.ts";
import { currentScope, withoutContext } from "../core/context.ts";
import type { HandlerResponse } from "./held-response.ts";
import type { RequestTransactionOptions } from "../options.ts";
import { ResponseVerdict } from "./verdict.ts";
import { rollsBackUnderKey } from "./keys/rounds.ts";
import type { EnlistedPool, TransactionScope } from "../core/scope-ports.ts";
import { transact } from "../transactions/transact.ts";
import { originOf, PORT, type RequestOrigin } from "../../../runtime/base/values/index.ts";
import { withTransaction, type WholeResponse } from "./keys/stored-response.ts";
import { failureOfError, failureOfOutcome, responseTo, type RequestFailure } from "./own-answers.ts";
import type { RequestContent } from "./keys/request.ts";

/** Runs the application, and holds its response. */
export type RequestHandler = (scope: TransactionScope) => Promise<HandlerResponse>;

interface Exchange extends Pick<RequestContent, "method" | "target"> {
  readonly traceparent: string;
  readonly handle: RequestHandler;
}

export function originOfExchange({ method, target, traceparent }: Exchange, key = ""): RequestOrigin {
  return originOf(`${method} ${target}`, key, traceparent);
}

/** Never rejects. @returns `held`: the application's own response is true */
export async function answerAtomically(pool: EnlistedPool, exchange: Exchange): Promise<WholeResponse | "held"> {
  const run = new HandlerRun(pool, exchange.handle, pool.options.atomicRequests ?? {}, originOfExchange(exchange));
  const answer = await withoutContext(() => run.commit(null, () => null));
  assert(answer === "held" || "status" in answer, "only a key has an earlier value");
  return answer === "held" ? answer : withTransaction(answer, run.transaction);
}

export class HandlerRun {
  /** null: the handler has not begun. */
  scope: TransactionScope | null = null;
  /** The one whose outcome the client is told; empty: none has begun. */
  transaction = "";
  private readonly origin: RequestOrigin;
  private readonly pool: EnlistedPool;
  private readonly handle: RequestHandler;
  private readonly options: RequestTransactionOptions;
  private verdict: ResponseVerdict | null = null;

  constructor(pool: EnlistedPool, handle: RequestHandler, options: RequestTransactionOptions, origin: RequestOrigin) {
    this.origin = origin;
    this.pool = pool;
    this.handle = handle;
    this.options = options;
  }

  /** Never rejects. @returns `held`, the response for a failure, or the value that an earlier request has stored */
  async commit<Value>(
    key: string | null,
    valueOf: (response: HandlerResponse) => Value,
  ): Promise<"held" | WholeResponse | { readonly value: Value }> {
    const { timeoutMs, shared } = this.options;
    const options = {
      [PORT]: { origin: this.origin },
      ...(key !== null && { key, keyAt: this.pool.options.participant ?? "" }),
      ...(timeoutMs !== undefined && { timeoutMs }),
      ...(shared !== undefined && { shared }),
    };
    try {
      const outcome = await transact(this.pool, async () => valueOf(await this.work(key !== null)), options, "handler");
      this.transaction = outcome.transaction ?? this.transaction;
      if (outcome.kind === "committed") return outcome.transaction === this.scope?.transactionId ? "held" : outcome;
      if (outcome.kind === "aborted" && this.hasRolledItselfBack) return "held";
      return failed(failureOfOutcome(outcome, key !== null), this.transaction);
    } catch (thrown) {
      return this.hasRolledItselfBack ? "held" : failed(failureOfError(thrown), this.transaction);
    }
  }

  /** Whether the rollback is the handler's own wish, so that its response is true. */
  private get hasRolledItselfBack(): boolean {
    return this.verdict?.isTrueAfter(this.scope?.failure ?? null) === true;
  }

  private async work(hasKey: boolean): Promise<HandlerResponse> {
    const scope = currentScope();
    assert(scope !== undefined, "transact runs its work in a scope");
    this.scope = scope;
    this.transaction = scope.transactionId;
    this.verdict = new ResponseVerdict(scope);
    const response = await this.handle(scope);
    const serverError = this.verdict.note(response, response.isException);
    if (serverError !== null) throw serverError;
    if (hasKey && rollsBackUnderKey(response.status)) scope.setRollbackOnly();
    return response;
  }
}

export function responseForError(thrown: unknown): WholeResponse {
  return failed(failureOfError(thrown), "");
}

function failed(failure: RequestFailure, transaction: string): WholeResponse {
  const { reason, detail } = failure;
  if (reason !== "CONFLICT" && reason !== "KEY_IN_PROGRESS")
    warnOnce(
      "NEMCON_ROLLED_BACK",
      `A request's own transaction ${transaction && `${transaction} `}has failed: ${detail}`,
      reason,
    );
  return responseTo(failure);
}
