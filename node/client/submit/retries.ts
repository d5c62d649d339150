/** Sends a submit again for as long as that can't apply it twice, and may still help. */

import type { NemconError } from "../../../runtime/base/errors/index.ts";
import { pauseMs } from "../../../runtime/base/timers/index.ts";
import {
  isOfRestart,
  pauseAfterConflictMs,
  shouldRetry,
  unknown,
  type AbortReason,
} from "../../../runtime/api/index.ts";
import type { RetryBudget } from "../connection/budget.ts";
import type { Coordinators } from "../connection/coordinators.ts";
import type { Deadline } from "../deadline.ts";
import { outcomeOf, type Outcome } from "../outcome.ts";
import type { ResultReader } from "../results.ts";
import type { Time } from "../time.ts";
import type { SubmissionResult } from "./submission.ts";
import type { Work } from "./work.ts";

interface SubmitPorts {
  readonly coordinators: Coordinators;
  readonly budget: RetryBudget;
  readonly time: Time;
  readonly read: ResultReader;
}

/** After an abort, a submit is not tried again with less time than this. */
const LAST_TRY_MS = 500;

/** @throws NemconError if the request was refused or could not be sent */
export async function submitWithRetries(
  { coordinators, budget, time, read }: SubmitPorts,
  work: Work,
  deadline: Deadline,
  { key, retryConflicts }: { readonly key: string; readonly retryConflicts: boolean },
): Promise<Outcome> {
  budget.deposit();
  const firstMs = time.nowMs();
  let [failures, conflicts, moves] = [0, 0, 0];
  let last: Outcome | null = null;
  let unanswered: Outcome | null = null;
  let refused: NemconError | null = null;
  for (;;) {
    const coordinator = coordinators.next();
    // With its age a submit takes a row from interactive transactions that began later. But other submits that have
    // voted refuse it, since only younger ones may wait for them (runtime/engine/locks/order.ts). So every other try
    // begins anew, and waits for its turn.
    const answer = await coordinator.pipeline.run(work, deadline, conflicts % 2 === 0 ? 0 : firstMs);
    if (answer.kind === "refused") refused = answer.error;
    if (answer.kind === "outcome") coordinators.learn(answer.outcome.transaction, coordinator);
    if (answer.kind === "refused" && coordinators.goesElsewhere(coordinator, answer.error.reason, moves)) {
      moves += 1;
      continue;
    }
    moves = 0;
    if (answer.kind === "unknown" && key !== "") {
      // The key makes sure that the work is done once, whatever became of this try.
      failures += 1;
      // This try may commit, whatever an earlier one was told, and whatever later ones can't send.
      if (answer.transaction !== null) [unanswered, last] = [unknown(answer.transaction, answer.detail), null];
      if (await deadline.pause(pauseMs(failures, null, time.random()))) continue;
    }
    // Another try costs a coordinator nothing that is down, such as while it restarts.
    const isAway =
      answer.kind === "refused" &&
      answer.error.reason === "COORDINATOR_UNREACHABLE" &&
      coordinator.endpoint.wasConnected;
    if (retryConflicts && isConflict(answer)) {
      conflicts += 1;
      if (await deadline.pause(pauseAfterConflictMs(conflicts, time.random()))) continue;
    } else if (isOfRestart(abortReasonOf(answer)) || isAway || (isForNow(answer) && budget.withdraw())) {
      failures += 1;
      const retryAfterMs = answer.kind === "refused" ? answer.error.retryAfterMs : null;
      if (answer.kind === "outcome") last = outcomeOf(answer.outcome, read);
      const hasSlept = await deadline.pause(pauseMs(failures, retryAfterMs, time.random()));
      // An abort that is known is a better answer than another try that ends as unknown.
      if (hasSlept && (answer.kind === "refused" || deadline.leftMs >= LAST_TRY_MS)) continue;
    }
    // The abort before it tells more than a try that was never sent.
    if (last !== null && answer.kind === "unknown" && answer.transaction === null) return last;
    const isUnsent = answer.kind === "refused" || (answer.kind === "unknown" && answer.transaction === null);
    if (isUnsent && unanswered !== null) return unanswered;
    // Nothing was sent in time, and the error before it says why.
    if (answer.kind === "unknown" && answer.transaction === null && refused !== null) throw refused;
    if (answer.kind === "refused") throw answer.error;
    if (answer.kind === "unknown") return unknown(answer.transaction, answer.detail);
    return outcomeOf(answer.outcome, read, work.branches);
  }
}

/** Whether the same work may succeed later, and it is certain that nothing of it was done. */
function isForNow(answer: SubmissionResult): boolean {
  return answer.kind === "refused" ? answer.error.retryable : shouldRetry(abortReasonOf(answer));
}

function isConflict(answer: SubmissionResult): boolean {
  return abortReasonOf(answer) === "CONFLICT";
}

function abortReasonOf(answer: SubmissionResult): AbortReason | null {
  return answer.kind === "outcome" && answer.outcome.kind === "aborted" ? answer.outcome.reason : null;
}
