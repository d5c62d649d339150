/**
 * Runs a request with an Idempotency-Key as a keyed transaction, whose value is the response (docs/use/keys.md).
 *
 * A refusal such as 401 or 429 must not be replayed. Its writes must commit all the same, or the header would undo the
 * counting of failed logins. A commit uses up its key, so the next request goes on to the key of the next round.
 */

import assert from "node:assert/strict";

import type { Aborted } from "../../../client/index.ts";
import { aborts, NemconError } from "../../../runtime/errors/index.ts";
import { warnOnce } from "../../warnings.ts";
import { currentScope, outside, unjoined } from "../context.ts";
import { causeOf, handlerFailed } from "../failure-response.ts";
import type { HandlerResponse, HeaderList } from "../held-response.ts";
import { invalid, type IdempotencyOptions } from "../options.ts";
import { examineResponse } from "../rollback-if.ts";
import type { EnlistedPool, TransactionScope } from "../scope-ports.ts";
import { transact } from "../transact.ts";
import type { PeekedBody } from "./body.ts";
import { fingerprintOf, keyIn, storedKeyOf, type RequestContent } from "./request.ts";
import { refusal, replayOf, toStored, type StoredResponse, type WholeResponse } from "./stored-response.ts";

/** A request of any framework. */
export interface KeyedExchange extends RequestContent {
  readonly header: string;
  /** What the framework has passed to the middleware, for the option `user`. */
  readonly subject: object;
  peekBody(maxBytes: number): Promise<PeekedBody>;
  /** Runs the application, at most once, and holds its response. */
  handle(scope: TransactionScope): Promise<HandlerResponse>;
}

/** `held`: the application's own response is sent. `exempt`: the request runs as if it had no key. */
export type KeyedAnswer = WholeResponse | "held" | "exempt";

const MAX_BODY_BYTES = 2 ** 20;
/** After these statuses a client may send the same request again, and expects a new answer. */
const REFUSALS: ReadonlySet<number> = new Set([401, 403, 408, 409, 425, 429]);
/** A request asks for each earlier round's key, so the last round stores any response. */
const LAST_ROUND = 15;
const RETRY: HeaderList = [["retry-after", "1"]];
const IN_PROGRESS = refusal(
  409,
  "KEY_IN_PROGRESS",
  "A request with this Idempotency-Key is in progress. Retry with the same key.",
  RETRY,
);
const CONSUMED =
  "The body was read before nemcon's middleware could compare it. Put the middleware before the body parsers.";

export class KeyedRequests {
  private readonly pool: EnlistedPool;
  private readonly options: IdempotencyOptions;
  /** The keys whose handlers run in this process. Their repeats would only take room at the gate while they wait. */
  private readonly running = new Set<string>();

  constructor(pool: EnlistedPool, options: IdempotencyOptions) {
    this.pool = pool;
    this.options = options;
  }

  /** Never rejects. */
  answer(exchange: KeyedExchange): Promise<KeyedAnswer> {
    return outside(() => this.checkAndRun(exchange)).catch((thrown: unknown) => {
      const [reason] = causeOf(thrown);
      const mayPass = NemconError.is(thrown)
        ? thrown.retryable || reason === "DEADLINE_EXCEEDED"
        : reason !== "OPERATION_FAILED";
      return failed(reason, String(thrown), mayPass);
    });
  }

  private async checkAndRun(exchange: KeyedExchange): Promise<KeyedAnswer> {
    const { maxBodyBytes = MAX_BODY_BYTES } = this.options;
    const user: unknown = (await unjoined(() => this.options.user(exchange.subject))) ?? "";
    if (user === false) return "exempt";
    const key = keyIn(exchange.header);
    if (key === null)
      return refusal(400, "INVALID_REQUEST", "An Idempotency-Key has 1 to 255 printable ASCII characters.");
    const body = await exchange.peekBody(maxBodyBytes);
    if (body === "consumed") throw invalid(CONSUMED);
    if (body === "cut-off") return refusal(400, "INVALID_REQUEST", "The request's body is incomplete.");
    if (body === "too-large")
      return refusal(413, "MESSAGE_TOO_LARGE", `A request with an Idempotency-Key may have ${maxBodyBytes} bytes.`);
    // All objects would have the same text, and so share their responses.
    if (typeof user !== "string") throw invalid("The function idempotency.user must return a string.");
    if (user === "") return refusal(401, "UNAUTHENTICATED", "A request with an Idempotency-Key needs a known user.");
    const storedKey = storedKeyOf(key, user);
    if (this.running.has(storedKey)) return IN_PROGRESS;
    const handle: KeyedExchange["handle"] = (scope) => {
      this.running.add(storedKey);
      return exchange.handle(scope).finally(() => this.running.delete(storedKey));
    };
    return this.run({ ...exchange, handle }, storedKey, fingerprintOf(exchange, body), 0);
  }

  private async run(exchange: KeyedExchange, key: string, fingerprint: string, round: number): Promise<KeyedAnswer> {
    const { timeoutMs, shared } = this.options;
    const keyAt = this.pool.options.participant ?? "";
    const run = new HandlerRun(exchange, fingerprint, round === LAST_ROUND);
    const options = {
      key: `${key}:${round}`,
      keyAt,
      attempts: 1,
      ...(timeoutMs !== undefined && { timeoutMs }),
      ...(shared !== undefined && { shared }),
    };
    const outcome = await transact(this.pool, () => run.work(), options).catch((thrown: unknown) => {
      if (run.hasRolledItselfBack) return null;
      throw thrown;
    });
    if (outcome === null) return "held";
    if (outcome.kind === "aborted") {
      const { reason, detail } = outcome;
      if (run.hasRolledItselfBack) return "held";
      return reason === "KEY_IN_PROGRESS" ? IN_PROGRESS : failed(reason, detail, isPassing(outcome));
    }
    if (outcome.kind !== "committed") return failed("DEADLINE_EXCEEDED", "its outcome is not known", true);
    if (outcome.transaction === run.scope?.transactionId) return "held";
    const replay = replayOf(outcome.value, fingerprint);
    if (replay !== null) return replay;
    // A run that has lost its key to another request has read the body already, so only its client can repeat it.
    return run.scope === null ? this.run(exchange, key, fingerprint, round + 1) : IN_PROGRESS;
  }
}

/** The work of one round's transaction. */
class HandlerRun {
  /** null: the handler has not begun. */
  scope: TransactionScope | null = null;
  private readonly exchange: KeyedExchange;
  private readonly fingerprint: string;
  private readonly isLastRound: boolean;
  private serverError: Error | null = null;

  constructor(exchange: KeyedExchange, fingerprint: string, isLastRound: boolean) {
    this.exchange = exchange;
    this.fingerprint = fingerprint;
    this.isLastRound = isLastRound;
  }

  /** Whether the rollback is the handler's own wish, so that its response is true. */
  get hasRolledItselfBack(): boolean {
    const failure = this.scope?.failure ?? null;
    return failure !== null && (failure === this.serverError || failure === this.scope?.rollbackMark);
  }

  async work(): Promise<StoredResponse> {
    const scope = currentScope();
    assert(scope !== undefined, "transact runs its work in a scope");
    this.scope = scope;
    const response = await this.exchange.handle(scope);
    if (response.status >= 500) {
      this.serverError = handlerFailed();
      throw this.serverError;
    }
    examineResponse(scope, response);
    // Unlike a caller with a ticket, this client would not learn of the rollback.
    if (response.status < 400 && scope.rollbackMark?.cause !== undefined) throw invalid(scope.rollbackMark.message);
    if (REFUSALS.has(response.status) && !this.isLastRound) return { version: 1, kind: "refused" };
    return toStored(this.fingerprint, response);
  }
}

/** The client cancels a transaction whose coordinator it has lost. */
function isPassing({ reason, isOverloaded, isUnavailable }: Aborted): boolean {
  return (
    aborts[reason]?.retryable === true || reason === "CANCELLED" || isOverloaded === true || isUnavailable === true
  );
}

/** The caller may be a stranger, so only the service's log gets the detail. */
function failed(reason: string, detail: string, mayPass: boolean): WholeResponse {
  if (reason !== "CONFLICT")
    warnOnce("NEMCON_ROLLED_BACK", `A request with an Idempotency-Key has failed: ${detail}`, reason);
  return mayPass
    ? refusal(503, reason, "The request could not be completed now. Retry with the same Idempotency-Key.", RETRY)
    : refusal(500, reason, "The request has failed. The service's log has the error.");
}
