/**
 * Heuristic decisions (protocols §A.10): the report of a branch that contradicts the decision, how the transaction is
 * classified by such reports, and the text in which both are stored. People and this file read that text.
 */

import type { AbortReason, OutcomeRow, Decision, NodeId } from "./transaction.ts";

/**
 * What a branch did. mixed: parts of it were committed, others rolled back. unknown: the branch can't tell. An embedded
 * resource never reports these two.
 */
export type Did = "committed" | "rolled back" | "mixed" | "unknown";

/** A branch's report that it did not follow the decision. */
export interface HeuristicReport {
  readonly from: NodeId;
  /** The text of its acknowledgement (`reportText`). */
  readonly text: string;
}

export type Classification = "HEURISTIC_ROLLBACK" | "HEURISTIC_COMMIT" | "HEURISTIC_MIXED" | "HEURISTIC_HAZARD";

const dids: readonly Did[] = ["committed", "rolled back", "mixed", "unknown"];

/**
 * The text of a heuristic report, as sent in an acknowledgement and stored in the branch's outcome row. Example:
 * `rolled back: disk was replaced`.
 */
export function reportText(did: Did, reason: string): string {
  return `${did}: ${oneLine(reason)}`;
}

export function didOf(text: string): Did {
  return dids.find((did) => text.startsWith(`${did}: `)) ?? "unknown";
}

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
  const why = reason === null ? "" : ` (${reason}${detail === "" ? "" : `, ${oneLine(detail)}`})`;
  const head = `${classify(decision, members, reports)}: ${decision} was decided${why}`;
  const said = reports.map(({ from, text }) => `${from} ${text}`);
  return {
    outcome: "heuristic",
    reason: decision === "commit" ? null : (reason ?? "PRESUMED"),
    detail: [head, ...said].join(SEPARATOR),
    result: null,
    participants: members,
    until: "acknowledged",
  };
}

/** The outcome row with a remark at the end of its detail, or before the reports of a heuristic one. */
export function withRemark(closed: OutcomeRow, remark: string): OutcomeRow {
  const head = closed.outcome === "heuristic" ? headOf(closed) : closed.detail;
  return {
    ...closed,
    detail: `${head}${head === "" ? "" : " "}(${oneLine(remark)})${closed.detail.slice(head.length)}`,
  };
}

/** The outcome row with one more report; null if it already has one of that branch. */
export function withReport(closed: OutcomeRow, decision: Decision, report: HeuristicReport): OutcomeRow | null {
  const { reason, detail, participants } = closed;
  if (closed.outcome !== "heuristic") return heuristicRow({ decision, reason, detail }, participants, [report]);
  const head = headOf(closed);
  const reports = reportsOf(closed);
  if (reports.some(({ from }) => from === report.from)) return null;
  const said = [...reports, report];
  const kind = classify(decision, participants, said);
  const words = [`${kind}${head.slice(head.indexOf(": "))}`, ...said.map(({ from, text }) => `${from} ${text}`)];
  return { ...closed, detail: words.join(SEPARATOR), until: "acknowledged" };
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
    detail: `${BY_HAND}${decision} was said by hand, and nobody knows what the sites decide (${oneLine(words)})`,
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
    detail: [`${LOST}${participant} alone decided it`, `${participant} ${report}`].join(SEPARATOR),
    result: null,
    participants: [participant],
    until: "acknowledged",
  };
}

/** Whether nobody knows how the transaction ended (`lostRow`). */
export function isLost({ outcome, detail }: Pick<OutcomeRow, "outcome" | "detail">): boolean {
  return outcome === "heuristic" && detail.startsWith(LOST);
}

/** Whether an operator forced this outcome (`forcedRow`) before the coordinator knew a decision. */
export function isForced({ outcome, detail }: Pick<OutcomeRow, "outcome" | "detail">): boolean {
  return outcome === "heuristic" && detail.startsWith(BY_HAND);
}

/** The branches that contradict the decision, according to an outcome row. */
export function reportersOf(closed: OutcomeRow): NodeId[] {
  return reportsOf(closed).map(({ from }) => from);
}

function headOf({ detail }: OutcomeRow): string {
  return detail.split(SEPARATOR, 1)[0] ?? "";
}

function reportsOf({ detail }: OutcomeRow): HeuristicReport[] {
  const [, ...said] = detail.split(SEPARATOR);
  return said.map((each) => {
    const at = each.indexOf(" ");
    return { from: each.slice(0, at), text: each.slice(at + 1) };
  });
}

const SEPARATOR = "; ";
const BY_HAND = "HEURISTIC_HAZARD by hand: ";
const LOST = "HEURISTIC_HAZARD, and the outcome is not known: ";

/** Removes separators and line breaks from text that people wrote, so that `reportsOf` reads it as one report. */
function oneLine(text: string): string {
  return text.replaceAll(/[;\s]+/gu, " ").trim();
}
