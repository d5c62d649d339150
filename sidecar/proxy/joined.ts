/**
 * Runs a request that has come with a ticket. The proxy joins with that ticket, and gives the application a new one. So the
 * coordinator has checked the ticket before the application hears of the request, and the request's calls can get tickets.
 */

import { TransactionAborted, type JoinedTransaction } from "../../node/client/index.ts";
import {
  BAD_TICKET,
  failureOfError,
  isUnknownTicket,
  responseTo,
  withTransaction,
  type WholeResponse,
} from "../../node/enlist/request-rules.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import {
  ACCEPT_HEADER,
  acceptedIn,
  CALL_HEADER,
  progressIn,
  ROLLBACK_HEADER,
} from "../../runtime/base/values/index.ts";
import type { RequestPorts } from "./atomic.ts";
import { headerOf } from "./headers.ts";
import { isFailure, wholeOf, withFailure, withHeader, type Answer, type HeldRequest } from "./held.ts";
import { Run, type CallBudget } from "./deliveries.ts";
import { responseWithout } from "./upstream.ts";

export const REFUSED = wholeOf(BAD_TICKET);

/** Never rejects. A joined request does not queue, since its transaction may hold locks elsewhere. */
export async function answerJoined(
  { client, participant, deliveries, noteFailure }: RequestPorts,
  held: HeldRequest,
  ticket: string,
  trace: CallBudget["trace"],
): Promise<WholeResponse> {
  const { step, leftMs, isKeyed = false } = progressIn(headerOf(held.request, CALL_HEADER));
  const accepted = acceptedIn(headerOf(held.request, ACCEPT_HEADER)) ?? [];
  const begun: Run[] = [];
  const work = (transaction: JoinedTransaction): Promise<Answer> => {
    if (transaction.participant !== participant)
      throw new NemconError(
        "TICKET_REFUSED",
        `The ticket is for ${transaction.participant}, and not for ${participant}.`,
      );
    const run = new Run(transaction, { step, deadlineMs: performance.now() + leftMs, trace, isKeyed, accepted }, false);
    begun.push(run);
    return deliveries.deliver(run, held);
  };
  try {
    const answer = await client.join(ticket, work);
    return withTransaction(withHeader(answer, ROLLBACK_HEADER, answer.rollback), begun[0]?.transaction.id ?? "");
  } catch (thrown) {
    const [run] = begun;
    const failure = failureOfError(thrown);
    const isAborted = thrown instanceof TransactionAborted;
    const detail = isAborted ? thrown.outcome.detail : failure.detail;
    if (failure.reason !== "CONFLICT") noteFailure(held, { ...failure, detail }, run?.transaction.id);
    if (run === undefined && isUnknownTicket(failure.reason)) return REFUSED;
    const own = run?.answer && isFailure(run.answer) ? run.answer : null;
    // A 503 would tell the caller that a later try may succeed.
    const replaced = responseTo(isAborted && failure.reason === "NOT_ACTIVE" ? { ...failure, status: 500 } : failure);
    const response = own ?? (run?.unanswered ? responseWithout(run.unanswered) : replaced);
    // A sender whose ticket was not checked may be a stranger.
    return withFailure(
      withTransaction(response, run?.transaction.id ?? ""),
      `${failure.reason} ${run === undefined ? "The ticket could not be checked." : detail}`,
    );
  }
}
