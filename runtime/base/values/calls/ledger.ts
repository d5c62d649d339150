/**
 * What the calls of one run mean for its transaction (docs/use/aborts.md#what-a-status-does). The proxy enters each answer
 * as it comes, and the HTTP API those that a package reports after its work.
 */

import {
  invitesRepeat,
  isSuccess,
  isSuccessfulCall,
  refusalOf,
  standsForCall,
  unproven,
  type CallAnswer,
} from "./answers.ts";
import { CallRepeats } from "./repeats.ts";
import { afterRefusal, FailedCall, ROLLBACK_HEADER, type RefusedCall } from "./failed-call.ts";

export interface LedgerCall {
  /** As `describeCall` gives it. */
  readonly name: string;
  /** Whether its method may write. */
  readonly writes: boolean;
  /** The statuses of its header Nemcon-Accept. */
  readonly accepted: readonly number[];
}

/** `unused`: no service has joined, and the transaction may commit once the ticket is returned. */
export type TicketFate = "used" | "unused";

export class CallLedger {
  /** The first call that was refused. It only marks the run, so the application can still answer with its own failure. */
  refusal: FailedCall | null = null;
  readonly repeats = new CallRepeats();
  private hasWritingCall = false;
  private refused: RefusedCall | null = null;

  /**
   * Enters a call that was not sent, since the answer to its probe was no proof.
   *
   * @param optOut how the sender turns the probe off @throws FailedCall
   */
  enterProbe({ name, writes }: LedgerCall, answer: CallAnswer, optOut: string): TicketFate {
    const failure = unproven(name, answer, optOut);
    if (!standsForCall(answer)) throw failure;
    // The call was not sent, so even a gateway's timeout is only an outage.
    if (!invitesRepeat(answer)) throw Object.assign(failureOfAnswer(name, answer), { isUnavailable: true });
    if (!writes) return "unused";
    this.repeats.noteRefusal(name, answer.status);
    this.refusal ??= failure;
    return "used";
  }

  /** @throws FailedCall */
  enterAnswer({ name, writes, accepted }: LedgerCall, answer: CallAnswer): TicketFate {
    this.hasWritingCall ||= writes;
    if (isOwnFailure(answer)) throw failureOfAnswer(name, answer);
    if (isSuccessfulCall(answer, accepted)) return "used";
    if (writes) {
      this.refusal ??= new FailedCall(refusalOf(name, answer));
      this.refused ??= { name, status: answer.status };
    }
    if (!invitesRepeat(answer)) return "used";
    // A gateway may have refused the call. A read can be repeated within this run, and needs no service that joins.
    if (!writes) return "unused";
    this.repeats.noteRefusal(name, answer.status);
    return "used";
  }

  /**
   * Whether the response to the run's own request rolls it back. A handler's own rollback does not reach the services
   * that it has called, so its status has to.
   */
  isUndoneBy(response: CallAnswer, accepted: readonly number[]): boolean {
    return isOwnFailure(response) || (this.hasWritingCall && !isSuccess(response, accepted));
  }

  /** Adds the first refused call to the message of the work's own failure. */
  explain(failure: FailedCall): FailedCall {
    failure.message = afterRefusal(failure.message, this.refused);
    return failure;
  }

  /**
   * Whether a run that has aborted for an outage is worth another. A connection to the database may have died alone.
   *
   * @param failure of the run's own part
   */
  wantsRerun(failure = ""): boolean {
    return this.repeats.wantsRerun || failure.startsWith("RESOURCE_FAILED");
  }
}

export function failureOfAnswer(name: string, { status, failure, rollback }: CallAnswer): FailedCall {
  const said = failure ?? (rollback && `It has asked for a rollback (${ROLLBACK_HEADER}: ${rollback}).`);
  return FailedCall.answered(name, status, said);
}

function isOwnFailure({ status, failure, rollback }: CallAnswer): boolean {
  return status >= 500 || failure !== undefined || rollback === "always";
}
