/** What a handler's own response means for its scope (docs/use/aborts.md#what-a-status-does). */

import { acceptedIn, isSuccess, ROLLBACK_HEADER } from "../../../runtime/base/values/index.ts";
import { failureResponse, handlerFailed, type FailureResponse } from "../core/failure-response.ts";
import type { TransactionScope } from "../core/scope-ports.ts";
import { invalid } from "../options.ts";
import { hasGraphqlErrors, plainBodyOf, type EncodedResponse } from "./response-body.ts";

/** Waits for a scope's end. @returns its failure; null: none */
export function failureAtEnd(close: Promise<unknown>): Promise<unknown> {
  return close.then(
    () => null,
    (failure: unknown) => failure,
  );
}

export class ResponseVerdict {
  private readonly scope: TransactionScope;
  private readonly accepted: readonly number[];
  private serverError: Error | null = null;
  /** Whether the response reports a failure, and so is still true after a rollback. */
  private isFailure = false;
  /** Whether it does so with a status below 400. */
  private isHiddenFailure = false;

  /** @param accept the header Nemcon-Accept of a request with a ticket */
  constructor(scope: TransactionScope, accept?: string | null) {
    this.scope = scope;
    this.accepted = acceptedIn(accept) ?? [];
  }

  /**
   * To be called when the handler has answered, before the scope closes.
   *
   * @param isException whether the framework has rendered an exception as this response
   * @returns the failure of a 5xx status, with which the scope has to end; null: it may close
   */
  note(response: EncodedResponse, isException = false): Error | null {
    const { scope } = this;
    const { status } = response;
    if (status >= 500) return (this.serverError = handlerFailed());
    this.isHiddenFailure = status < 400 && (isException || hasGraphqlErrors(response));
    const answer = { status, rollback: this.isHiddenFailure ? "after-call" : undefined } as const;
    this.isFailure = !isSuccess(answer);
    scope.hasRefused = !isSuccess(answer, this.accepted);
    if (scope.failure === null) this.applyRollbackIf(response);
    return null;
  }

  /** Whether the handler's response may be sent although its scope has rolled back. */
  isTrueAfter(failure: unknown): boolean {
    const { rollbackMark } = this.scope;
    if (failure === null) return false;
    // A mark with a cause is that of a refused call or a failed `atomic`, of which a success would say nothing.
    return (
      failure === this.serverError ||
      (failure === rollbackMark && (this.isFailure || rollbackMark?.cause === undefined))
    );
  }

  /** What the handler's response tells a caller with a ticket, once the scope has closed. */
  get headers(): Record<string, string> {
    const { failure, rollbackMark } = this.scope;
    const isMarked = failure !== null && failure === rollbackMark;
    const rollback = isMarked ? "always" : this.isHiddenFailure && "after-call";
    return rollback ? { [ROLLBACK_HEADER]: rollback } : {};
  }

  /** What a caller with a ticket gets in place of the handler's response. */
  replacement(failure: unknown): FailureResponse {
    return failureResponse(failure, this.scope.transactionId);
  }

  /** The body is decoded only for a predicate that reads it. */
  private applyRollbackIf(response: EncodedResponse): void {
    const { scope } = this;
    let body: string | undefined;
    try {
      const rollsBack: unknown = scope.home.options.rollbackIf?.({
        status: response.status,
        get body() {
          return (body ??= plainBodyOf(response).toString());
        },
      });
      if (rollsBack instanceof Promise)
        throw invalid("The option rollbackIf must return a boolean, and not a promise.");
      if (rollsBack) scope.setRollbackOnly();
    } catch (thrown) {
      scope.fail(thrown);
    }
  }
}
