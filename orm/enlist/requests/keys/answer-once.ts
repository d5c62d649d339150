/**
 * Runs a request with an Idempotency-Key as a keyed transaction, whose value is the response (docs/use/keys.md).
 *
 * A refusal that has had no effect is not replayed. It commits all the same, so that a 401 or 403 still counts a failed
 * login. A commit uses up its key, so the next request goes on to the key of the next round.
 */

import { withoutContext, unjoined } from "../../core/context.ts";
import { invalid, type IdempotencyOptions } from "../../options.ts";
import type { EnlistedPool, TransactionScope } from "../../core/scope-ports.ts";
import type { PeekedBody } from "./body.ts";
import { HandlerRun, IN_PROGRESS, responseForError, type RequestHandler } from "../handler-run.ts";
import { fingerprintOf, keyIn, storedKeyOf, type RequestContent } from "./request.ts";
import { refusal, replayOf, toStored, type StoredResponse, type WholeResponse } from "./stored-response.ts";

/** A request of any framework. */
export interface KeyedExchange extends RequestContent {
  readonly header: string;
  /** What the framework has passed to the middleware, for the option `user`. */
  readonly subject: object;
  peekBody(maxBytes: number): Promise<PeekedBody>;
  readonly handle: RequestHandler;
}

/** `held`: the application's own response is sent. `exempt`: the request runs as if it had no key. */
export type KeyedAnswer = WholeResponse | "held" | "exempt";

const MAX_BODY_BYTES = 2 ** 20;
/** After these statuses a client may send the same request again, and expects a new answer. */
const REFUSALS: ReadonlySet<number> = new Set([401, 403, 408, 409, 425, 429]);
/** A request asks for each earlier round's key, so the last round stores any response. */
const LAST_ROUND = 15;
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
    return withoutContext(() => this.checkAndRun(exchange)).catch(responseForError);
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
    const run = new HandlerRun(this.pool, exchange.handle, this.options);
    const outcome = await run.commit(`${key}:${round}`, async (scope, response): Promise<StoredResponse> =>
      round < LAST_ROUND && (await mayRunAgain(scope, response.status))
        ? { version: 1, kind: "refused" }
        : toStored(fingerprint, response),
    );
    if (outcome === "held" || "status" in outcome) return outcome;
    const replay = replayOf(outcome.value, fingerprint);
    if (replay !== null) return replay;
    // A run that has lost its key to another request has read the body already, so only its client can repeat it.
    return run.scope === null ? this.run(exchange, key, fingerprint, round + 1) : IN_PROGRESS;
  }
}

async function mayRunAgain(scope: TransactionScope, status: number): Promise<boolean> {
  if (!REFUSALS.has(status)) return false;
  const effects = await scope.closeWithEffects();
  return effects === "none" || (effects === "writes" && (status === 401 || status === 403));
}
