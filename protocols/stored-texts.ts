/**
 * The texts in outcome rows and acknowledgements that nemcon reads again. They look like sentences and are a format: journals
 * and frames of released versions hold them, so no byte of them may change (test/released/stored-texts.test.ts). This is
 * the only file that writes or parses them, beside runtime/base/errors/sql-failure.ts for a database's codes.
 */

import type { AbortReason, Decision, NodeId, OutcomeRow, TransactionId } from "./transaction.ts";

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

/** The detail of a coordinator's heuristic outcome. */
export type HeuristicDetail = {
  /** For people: what was decided, and remarks. */
  readonly summary: string;
  readonly reports: readonly HeuristicReport[];
} & (
  | { readonly kind: "contradicted"; readonly classification: Classification }
  /** An operator made the coordinator answer before it knew a decision. */
  | { readonly kind: "forced" }
  /** The participant that alone decided was retired before it told how. */
  | { readonly kind: "lost" }
);

/** What the detail of a committed or aborted outcome says to nemcon itself. */
export type Purpose =
  | { readonly kind: "transaction" }
  | { readonly kind: "convoy-member"; readonly convoy: TransactionId }
  | { readonly kind: "convoy" }
  /** A branch that was opened to read, and then aborted. */
  | { readonly kind: "read" }
  /** A transaction that a client of 0.24.0 or earlier had begun ahead, and did not use. */
  | { readonly kind: "spare" };

const dids: readonly Did[] = ["committed", "rolled back", "mixed", "unknown"];
const classifications: readonly Classification[] = ["HEURISTIC_ROLLBACK", "HEURISTIC_COMMIT", "HEURISTIC_MIXED"];
const SEPARATOR = "; ";
const heads = { forced: "HEURISTIC_HAZARD by hand", lost: "HEURISTIC_HAZARD, and the outcome is not known" } as const;
const IN_CONVOY = "in the convoy ";
const ENDED_CONVOY = /\(a convoy of \d+ transactions(, which then ran one by one)?\)$/;

/** The detail of `{ kind: "read" }`. */
export const READ_DETAIL = "it was only to read";
/** The detail of `{ kind: "spare" }`. */
const SPARE_DETAIL = "its client had begun it ahead, and did not use it";

/** A report as it is sent in an acknowledgement, and stored in the branch's outcome: `rolled back: disk was replaced`. */
export function reportText(did: Did, reason: string): string {
  return `${did}: ${oneLine(reason)}`;
}

export function didOf(text: string): Did {
  return dids.find((did) => text.startsWith(`${did}: `)) ?? "unknown";
}

export function heuristicText(detail: HeuristicDetail): string {
  const head = detail.kind === "contradicted" ? detail.classification : heads[detail.kind];
  return [`${head}: ${detail.summary}`, ...detail.reports.map(({ from, text }) => `${from} ${text}`)].join(SEPARATOR);
}

export function heuristicDetailOf(text: string): HeuristicDetail {
  const [first = "", ...rest] = text.split(SEPARATOR);
  const [head, summary] = splitAt(first, ": ");
  const reports = rest.map((each) => splitAt(each, " ")).map(([from, said]) => ({ from, text: said }));
  if (head === heads.forced) return { kind: "forced", summary, reports };
  if (head === heads.lost) return { kind: "lost", summary, reports };
  const classification = classifications.find((each) => each === head) ?? "HEURISTIC_HAZARD";
  return { kind: "contradicted", classification, summary, reports };
}

export function decidedSummary(decision: Decision, reason: AbortReason | null, detail: string): string {
  const why = reason === null ? "" : ` (${reason}${detail === "" ? "" : `, ${oneLine(detail)}`})`;
  return `${decision} was decided${why}`;
}

/** @param words the operator's */
export function forcedSummary(decision: Decision, words: string): string {
  return `${decision} was said by hand, and nobody knows what the sites decide (${oneLine(words)})`;
}

export function lostSummary(participant: NodeId): string {
  return `${participant} alone decided it`;
}

/** A detail or a summary with a remark at its end. */
export function remarked(text: string, remark: string): string {
  return `${text}${text === "" ? "" : " "}(${oneLine(remark)})`;
}

/** The detail of a transaction that has committed in a convoy. */
export function convoyMemberText(convoy: TransactionId): string {
  return IN_CONVOY + convoy;
}

/** The remark on a convoy that has committed or aborted. */
export function endedConvoyRemark(members: number, isAborted: boolean): string {
  return `a convoy of ${members} transactions${isAborted ? ", which then ran one by one" : ""}`;
}

/** @param outcome of an outcome row, or the state of a transaction */
export function purposeOf(outcome: string, detail: OutcomeRow["detail"]): Purpose {
  if (outcome === "committed" && detail.startsWith(IN_CONVOY))
    return { kind: "convoy-member", convoy: detail.slice(IN_CONVOY.length) };
  if ((outcome === "committed" || outcome === "aborted") && ENDED_CONVOY.test(detail)) return { kind: "convoy" };
  if (detail === SPARE_DETAIL) return { kind: "spare" };
  return { kind: detail === READ_DETAIL ? "read" : "transaction" };
}

function splitAt(text: string, separator: string): readonly [string, string] {
  const at = text.indexOf(separator);
  return at < 0 ? [text, ""] : [text.slice(0, at), text.slice(at + separator.length)];
}

/** Removes separators and line breaks from text that people wrote, so that it is read as one part. */
function oneLine(text: string): string {
  return text.replaceAll(/[;\s]+/gu, " ").trim();
}
