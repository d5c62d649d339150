/**
 * The rules for a request with an Idempotency-Key, which runs as a keyed transaction whose value is the response
 * (docs/use/keys.md).
 *
 * A 401 or 403 is not replayed. It commits all the same, so that a client can't escape a limit on failed logins by adding a
 * key. A commit uses up its key, so the next request goes on to the key of the next round.
 */

import { IN_PROGRESS } from "../own-answers.ts";
import { originOf } from "../../../../runtime/base/values/index.ts";
import { fingerprintOf, keyIn, storedKeyOf, type RequestContent } from "./request.ts";
import {
  refusal,
  replayOf,
  toStored,
  type ResponseToStore,
  type StoredOrigin,
  type StoredResponse,
  type WholeResponse,
} from "./stored-response.ts";

/** One keyed transaction of a request. */
export interface KeyRound {
  readonly key: string;
  /** The request's fingerprint. */
  readonly request: string;
  /** Runs the handler, and meanwhile turns away the repeats that reach this process. */
  whileRunning<Result>(handler: () => Promise<Result>): Promise<Result>;
  /** @returns the transaction's value */
  readonly valueOf: (response: ResponseToStore) => StoredResponse;
}

/** An earlier request has committed under a round's key. */
export interface EarlierResponse {
  readonly stored: StoredResponse;
  /** Whether this request's handler can still run. */
  readonly mayRun: boolean;
}

export interface RequestWithKey<Answer> extends RequestContent {
  readonly header: string;
  /** Empty: the user is not known. */
  readonly user: string;
  /** @returns the body, or the response that refuses it */
  readBody(): Buffer | Promise<Buffer | WholeResponse>;
  run(round: KeyRound): Promise<{ readonly answer: Answer } | EarlierResponse>;
}

/** After these statuses a client may send the same request again, and expects a new answer. */
const REFUSALS: ReadonlySet<number> = new Set([408, 409, 425, 429]);
/** A request asks for each earlier round's key, so the last round stores any response. */
const LAST_ROUND = 15;

/** Whether the request rolls back, so that its key is free for the client's repeat. */
export function rollsBackUnderKey(status: number): boolean {
  return REFUSALS.has(status);
}

export class KeyRounds {
  /** The keys whose handlers run in this process. Their repeats would only take room at the gate while they wait. */
  private readonly running = new Set<string>();

  /** @throws what the request's functions throw; NemconError for a stored response of an unknown format */
  async answer<Answer>(request: RequestWithKey<Answer>): Promise<Answer | WholeResponse> {
    const key = keyIn(request.header);
    if (key === null)
      return refusal(400, "INVALID_REQUEST", "An Idempotency-Key has 1 to 256 printable ASCII characters.");
    const body = await request.readBody();
    if ("status" in body) return body;
    if (request.user === "")
      return refusal(
        401,
        "UNAUTHENTICATED",
        "A request with an Idempotency-Key needs a known user. Log in, or send it without the key.",
      );
    const storedKey = storedKeyOf(key, request.user);
    if (this.running.has(storedKey)) return IN_PROGRESS;
    const fingerprint = fingerprintOf(request, body);
    const origin = { key, request: originOf(`${request.method} ${request.target}`).request };
    for (let round = 0; ; round += 1) {
      const outcome = await request.run(this.roundOf(storedKey, fingerprint, round, origin));
      if ("answer" in outcome) return outcome.answer;
      const replay = replayOf(outcome.stored, fingerprint);
      if (replay !== null) return replay;
      if (!outcome.mayRun) return IN_PROGRESS;
    }
  }

  private roundOf(storedKey: string, fingerprint: string, round: number, origin: StoredOrigin): KeyRound {
    return {
      key: `${storedKey}:${round}`,
      request: fingerprint,
      whileRunning: (handler) => {
        this.running.add(storedKey);
        return handler().finally(() => this.running.delete(storedKey));
      },
      valueOf: (response) =>
        round < LAST_ROUND && isFailedLogin(response.status)
          ? { version: 1, kind: "refused" }
          : toStored(fingerprint, response, origin),
    };
  }
}

export function isFailedLogin(status: number): boolean {
  return status === 401 || status === 403;
}
