/** How a coordinator records heuristic outcomes of transactions that it has forgotten, under every protocol (§A.10). */

import { heuristicRow, reportersOf, withReport } from "./heuristic.ts";
import type { HeuristicReport } from "./stored-texts.ts";
import type { Effect, Step } from "./machine.ts";
import type { NoStateReason, OutcomeRow, Decision } from "./transaction.ts";

type AbsentStep = Step<never, never>;

/** Handles a branch's heuristic report: an alarm, and an outcome row that stays until an operator acknowledges it. */
export function reported(absence: NoStateReason, report: HeuristicReport, decision: Decision): AbsentStep {
  if (absence.kind === "foreign" || absence.kind === "fresh") return { state: null, ignored: "late-acknowledgement" };
  // A node that has no branch of this transaction must not keep the row from being deleted.
  const members = absence.kind === "closed" ? absence.closed.participants : [];
  if (members.length > 0 && !members.includes(report.from)) return { state: null, ignored: "no-such-branch" };
  const row =
    absence.kind === "closed"
      ? withReport(absence.closed, decision, report)
      : heuristicRow({ decision, reason: null, detail: "" }, [], [report]);
  // The report is known already. If an operator has acknowledged it since, the branch has missed the FORGET.
  if (row === null)
    return absence.kind === "closed" && absence.closed.until === "retention"
      ? { state: null, sends: [{ to: report.from, body: { kind: "forget" } }] }
      : { state: null, ignored: "late-acknowledgement" };
  return {
    state: null,
    closed: { outcome: row, force: true },
    effects: [{ kind: "alarm", alarm: "heuristic", detail: `${report.from} ${report.text}` }],
  };
}

/**
 * An operator acknowledged the heuristic outcome: from now on the coordinator's row may be deleted, and those of the
 * branches too.
 *
 * @param told the reply to the operator; empty where nobody waits
 */
export function lookedAfter(closed: OutcomeRow, told: readonly Effect[]): AbsentStep {
  if (closed.outcome !== "heuristic" || closed.until !== "acknowledged")
    return told.length === 0 ? { state: null, ignored: "nothing-to-do" } : { state: null, effects: told };
  const { participants } = closed;
  // `reportersOf` may name the coordinator itself, where an operator forced its answer (`forcedRow`).
  const branches = reportersOf(closed).filter((node) => participants.length === 0 || participants.includes(node));
  return {
    state: null,
    closed: { outcome: { ...closed, until: "retention" }, force: true },
    sends: branches.map((to) => ({ to, body: { kind: "forget" } })),
    effects: told,
  };
}
