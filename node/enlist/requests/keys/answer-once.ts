/** Runs a request with an Idempotency-Key through the middleware, by the rules of rounds.ts. */

import { withoutContext, unjoined } from "../../core/context.ts";
import { invalid, type IdempotencyOptions } from "../../options.ts";
import type { EnlistedPool } from "../../core/scope-ports.ts";
import type { PeekedBody } from "./body.ts";
import { HandlerRun, originOfExchange, responseForError, type RequestHandler } from "../handler-run.ts";
import { keyIn, type RequestContent } from "./request.ts";
import { KeyRounds, type KeyRound, type EarlierResponse } from "./rounds.ts";
import { refusal, withTransaction, type WholeResponse } from "./stored-response.ts";

/** A request of any framework. */
export interface KeyedExchange extends RequestContent {
  readonly header: string;
  /** Empty: the request has none. */
  readonly traceparent: string;
  /** What the framework has passed to the middleware, for the option `user`. */
  readonly subject: object;
  peekBody(maxBytes: number): Promise<PeekedBody>;
  readonly handle: RequestHandler;
}

/** `held`: the application's own response is sent. `exempt`: the request runs as if it had no key. */
export type KeyedAnswer = WholeResponse | "held" | "exempt";

const MAX_BODY_BYTES = 2 ** 20;
const CONSUMED =
  "The body was read before nemcon's middleware could compare it. Put the middleware before the body parsers.";

export class KeyedRequests {
  private readonly pool: EnlistedPool;
  private readonly options: IdempotencyOptions;
  private readonly rounds = new KeyRounds();

  constructor(pool: EnlistedPool, options: IdempotencyOptions) {
    this.pool = pool;
    this.options = options;
  }

  /** Never rejects. */
  answer(exchange: KeyedExchange): Promise<KeyedAnswer> {
    return withoutContext(() => this.checkAndRun(exchange)).catch(responseForError);
  }

  private async checkAndRun(exchange: KeyedExchange): Promise<KeyedAnswer> {
    const user: unknown = (await unjoined(() => this.options.user(exchange.subject))) ?? "";
    if (user === false) return "exempt";
    // All objects would have the same text, and so share their responses.
    if (typeof user !== "string") throw invalid("The function idempotency.user must return a string.");
    const origin = originOfExchange(exchange, keyIn(exchange.header) ?? "");
    const runs: HandlerRun[] = [];
    const answer = await this.rounds.answer({
      ...exchange,
      user,
      readBody: () => this.readBody(exchange),
      run: (round) => {
        const run = new HandlerRun(
          this.pool,
          (scope) => round.whileRunning(() => exchange.handle(scope)),
          this.options,
          origin,
        );
        runs.push(run);
        return this.run(run, round);
      },
    });
    return typeof answer === "string" ? answer : withTransaction(answer, runs.at(-1)?.transaction ?? "");
  }

  private async readBody(exchange: KeyedExchange): Promise<Buffer | WholeResponse> {
    const { maxBodyBytes = MAX_BODY_BYTES } = this.options;
    const body = await exchange.peekBody(maxBodyBytes);
    if (body === "consumed") throw invalid(CONSUMED);
    if (body === "cut-off") return refusal(400, "INVALID_REQUEST", "The request's body is incomplete.");
    if (body === "too-large")
      return refusal(413, "MESSAGE_TOO_LARGE", `A request with an Idempotency-Key may have ${maxBodyBytes} bytes.`);
    return body;
  }

  private async run(run: HandlerRun, round: KeyRound): Promise<{ readonly answer: KeyedAnswer } | EarlierResponse> {
    const outcome = await run.commit(round.key, round.valueOf);
    if (outcome === "held" || "status" in outcome) return { answer: outcome };
    // A run that has lost its key to another request has read the body already, so only its client can repeat it.
    return { stored: outcome.value, mayRun: run.scope === null };
  }
}
