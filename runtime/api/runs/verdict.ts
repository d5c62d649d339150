/** Whether a run may commit, by what its package has reported. */

import {
  acceptedIn,
  answerOf,
  CallLedger,
  describeCall,
  FailedCall,
  failureOfAnswer,
  isProof,
  malformedAccept,
  mayWrite,
  printable,
  reportsRefusedTicket,
  type CallAnswer,
  type TicketFate,
} from "../../base/values/index.ts";
import type { ReportedAnswer, ReportedCall, RunReport, RunTicketRequest } from "./requests.ts";

export interface Objection {
  readonly failure: FailedCall;
  /** The one that may know more of the cause; empty: none. */
  readonly participant: string;
  /** Whether the work's own error or response already tells its caller what has happened. */
  readonly isOwn: boolean;
}

export interface ReportVerdict {
  /** null: the run may commit. */
  readonly objection: Objection | null;
  /** The tickets that have to be returned first. */
  readonly unused: readonly string[];
  /** The calls whose probes have shown that their services join. */
  readonly proven: readonly ReportedCall[];
  readonly ledger: CallLedger;
}

export function verdictOn(report: RunReport): ReportVerdict {
  const { calls, threw, response } = report;
  const ledger = new CallLedger();
  const unused = [...report.unused];
  const hasOwnEnding = threw !== "" || (response?.status ?? 0) >= 400;
  let ofCall: Objection | null = null;
  // Calls after a failed one still count, since they may repeat that call.
  for (const call of calls)
    try {
      if (enter(ledger, call) === "unused") unused.push(call.ticket);
    } catch (failure) {
      if (!(failure instanceof FailedCall)) throw failure;
      ledger.repeats.noteFailure(nameOf(call), failure);
      ofCall ??= { failure, participant: call.participant, isOwn: hasOwnEnding && !isSetUpWrong(call) };
    }
  const proven = calls.filter(({ probe }) => probe !== undefined && isProof(answerIn(probe)));
  return { objection: ofCall ?? objectionToWork(report, ledger), unused, proven, ledger };
}

/** Whether a call follows a failed one, or repeats a refused one, for whose locks it might wait. */
export function isFutile({ setbacks = [], method = "", address, path = "" }: RunTicketRequest): boolean {
  const ledger = new CallLedger();
  try {
    for (const call of setbacks) enter(ledger, call);
    ledger.repeats.checkIsNew(nameOf({ method, address, path }));
    return false;
  } catch (failure) {
    if (failure instanceof FailedCall) return true;
    throw failure;
  }
}

function objectionToWork({ run, failure, threw, response }: RunReport, ledger: CallLedger): Objection | null {
  const { participant } = run;
  if (failure !== "") {
    const isUnknown = run.ticket === "" && reportsRefusedTicket(failure);
    const remedy = isUnknown ? ` Check that ${participant} is the participant of the database that the work uses.` : "";
    return { failure: FailedCall.reported(printable(failure) + remedy), participant, isOwn: false };
  }
  // The prefix keeps the name of a class from being read as a reason.
  const own = (failed: FailedCall): Objection => ({ failure: ledger.explain(failed), participant, isOwn: true });
  if (threw !== "") return own(new FailedCall(`it threw ${printable(threw)}.`));
  if (response !== undefined && ledger.isUndoneBy(answerIn(response), acceptedIn(response.accept) ?? []))
    return own(failureOfAnswer("The application", answerIn(response)));
  return ledger.refusal === null ? null : { failure: ledger.refusal, participant, isOwn: false };
}

/** @throws FailedCall */
function enter(ledger: CallLedger, reported: ReportedCall): TicketFate {
  const { method, accept, probe, answer } = reported;
  const name = nameOf(reported);
  ledger.repeats.noteStart(name);
  ledger.repeats.checkIsNew(name);
  const accepted = acceptedIn(accept);
  if (accepted === null) throw new FailedCall(malformedAccept(name).message);
  const call = { name, writes: mayWrite(method), accepted };
  if (answer !== undefined) return ledger.enterAnswer(call, answerIn(answer));
  if (probe !== undefined && !isProof(answerIn(probe)))
    return ledger.enterProbe(call, answerIn(probe), `NEMCON_NO_PROBE=${reported.participant}`);
  const failure = new FailedCall(`${name} gave no answer.`);
  failure.isUnavailable = reported.isUnreached;
  throw failure;
}

/** The work's own error, such as a client's exception for a 500, would hide the remedy. */
function isSetUpWrong({ accept, probe, answer }: ReportedCall): boolean {
  if (/^(INVALID_REQUEST|CONFIG_INVALID) /.test((answer && answerIn(answer).failure) ?? "")) return true;
  return acceptedIn(accept) === null || (probe !== undefined && !isProof(answerIn(probe)));
}

function nameOf({ method, address, path }: Pick<ReportedCall, "method" | "address" | "path">): string {
  return printable(describeCall(method, { origin: address, pathname: path }));
}

function answerIn({ status, headers }: ReportedAnswer): CallAnswer {
  return answerOf(status, (name) => headers[name]);
}
