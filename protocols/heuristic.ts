/**
 * Heuristic decisions (protocols §A.10): how a transaction is classified by the reports of branches that contradict the
 * decision, and the outcome rows that keep both.
 */

import {
  decidedSummary,
  didOf,
  forcedSummary,
  heuristicDetailOf,
  heuristicText,
  lostSummary,
  remarked,
  type Classification,
  type HeuristicReport,
} from "./stored-texts.ts";
import type { AbortReason, OutcomeRow, Decision, NodeId } from "./transaction.ts";

/**
 * Classifies the transaction as XA does: all updating branches against the decision are ROLLBACK or COMMIT; some of
 * them are MIXED; if no report says what its branch did, it is HAZARD.
 *
 * @param members the updating branches; empty: not known any more
 * @param reports of branches that did not follow the decision
 */
export function classify(
  decision: Decision,
  members: readonly NodeId[],
  reports: readonly HeuristicReport[],
): Classification {
  const known = reports.map(({ text }) => didOf(text)).filter((did) => did !== "unknown");
  if (known.length === 0 || members.length === 0) return "HEURISTIC_HAZARD";
  const against = decision === "commit" ? "rolled back" : "committed";
  const all = members.every((node) => reports.some(({ from, text }) => from === node && didOf(text) === against));
  if (!all) return "HEURISTIC_MIXED";
  return decision === "commit" ? "HEURISTIC_ROLLBACK" : "HEURISTIC_COMMIT";
}

/** The outcome row if branches contradict the decision; kept until an operator acknowledges it. */
export function heuristicRow(
  decided: { readonly decision: Decision; readonly reason: AbortReason | null; readonly detail: string },
  members: readonly NodeId[],
  reports: readonly HeuristicReport[],
): OutcomeRow {
  const { decision, reason, detail } = decided;
  const classification = classify(decision, members, reports);
  const summary = decidedSummary(decision, reason, detail);
  return {
    outcome: "heuristic",
    reason: decision === "commit" ? null : (reason ?? "PRESUMED"),
    detail: heuristicText({ kind: "contradicted", classification, summary, reports }),
    result: null,
    participants: members,
    until: "acknowledged",
  };
}

/** The outcome row with a remark at the end of its detail, or before the reports of a heuristic one. */
export function withRemark(closed: OutcomeRow, remark: string): OutcomeRow {
  if (closed.outcome !== "heuristic") return { ...closed, detail: remarked(closed.detail, remark) };
  const stored = heuristicDetailOf(closed.detail);
  return { ...closed, detail: heuristicText({ ...stored, summary: remarked(stored.summary, remark) }) };
}

/** The outcome row with one more report; null if it already has one of that branch. */
export function withReport(closed: OutcomeRow, decision: Decision, report: HeuristicReport): OutcomeRow | null {
  const { reason, detail, participants } = closed;
  if (closed.outcome !== "heuristic") return heuristicRow({ decision, reason, detail }, participants, [report]);
  const { summary, reports: earlier } = heuristicDetailOf(detail);
  if (earlier.some(({ from }) => from === report.from)) return null;
  const reports = [...earlier, report];
  const classification = classify(decision, participants, reports);
  const text = heuristicText({ kind: "contradicted", classification, summary, reports });
  return { ...closed, detail: text, until: "acknowledged" };
}

/**
 * The decision that an outcome row implies: a heuristic row has a reason only if the decision was abort. Not for rows
 * of `forcedRow`, where nothing was decided.
 */
export function decisionOfRow({ outcome, reason }: OutcomeRow): Decision {
  return outcome === "aborted" || reason !== null ? "abort" : "commit";
}

/**
 * The outcome row where an operator made a coordinator answer its client although nobody can decide any more (§0.4).
 * What the branches did is not known here.
 */
export function forcedRow(decision: Decision, words: string, participants: readonly NodeId[]): OutcomeRow {
  return {
    outcome: "heuristic",
    reason: decision === "commit" ? null : "CANCELLED",
    detail: heuristicText({ kind: "forced", summary: forcedSummary(decision, words), reports: [] }),
    result: null,
    participants,
    until: "acknowledged",
  };
}

/**
 * The outcome row where one participant alone decided the transaction, and was retired before it told how. Its client
 * is told neither "committed" nor "aborted": an operator may find the database again, with or without the changes.
 */
export function lostRow(participant: NodeId, report: string): OutcomeRow {
  return {
    outcome: "heuristic",
    reason: null,
    detail: heuristicText({
      kind: "lost",
      summary: lostSummary(participant),
      reports: [{ from: participant, text: report }],
    }),
    result: null,
    participants: [participant],
    until: "acknowledged",
  };
}

/** Whether nobody knows how the transaction ended (`lostRow`). */
export function isLost({ outcome, detail }: Pick<OutcomeRow, "outcome" | "detail">): boolean {
  return outcome === "heuristic" && heuristicDetailOf(detail).kind === "lost";
}

/** Whether an operator forced this outcome (`forcedRow`) before the coordinator knew a decision. */
export function isForced({ outcome, detail }: Pick<OutcomeRow, "outcome" | "detail">): boolean {
  return outcome === "heuristic" && heuristicDetailOf(detail).kind === "forced";
}

/** The branches that contradict the decision, according to an outcome row. */
export function reportersOf(closed: OutcomeRow): NodeId[] {
  return heuristicDetailOf(closed.detail).reports.map(({ from }) => from);
}
