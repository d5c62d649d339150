/** What nemcon reads from the detail of an outcome row, and that text from elsewhere can't pass for it (protocols §A.10). */

import { describe, expect, test } from "vitest";
import { forcedRow, heuristicRow, lostRow } from "../../protocols/heuristic.ts";
import {
  convoyMemberText,
  didOf,
  endedConvoyRemark,
  isForced,
  isLost,
  purposeOf,
  READ_DETAIL,
  reportersOf,
  reportText,
  withRemark,
  type OutcomeRow,
} from "../../protocols/index.ts";
import {
  decidedSummary,
  heuristicDetailOf,
  heuristicText,
  remarked,
  type HeuristicDetail,
} from "../../protocols/stored-texts.ts";

const report = { from: "P", text: reportText("rolled back", "ticket: 7") };
const aborted = (detail: string): OutcomeRow => ({
  outcome: "aborted",
  reason: "STATEMENT_FAILED",
  detail,
  result: null,
  participants: [],
  until: "retention",
});

describe("a branch's report", () => {
  test.each(["committed", "rolled back", "mixed", "unknown"] as const)("says %s, whatever its reason says", (did) => {
    expect(didOf(reportText(did, "committed: or not"))).toBe(did);
  });

  test("of an unknown form says nothing", () => expect(didOf("committed, perhaps")).toBe("unknown"));

  test("has its reason in one line, without separators", () => {
    expect(reportText("mixed", " the disk;\n was  replaced\n")).toBe("mixed: the disk was replaced");
  });
});

describe("the detail of a heuristic row", () => {
  const parts = { summary: "commit was decided (why: unknown)", reports: [report, { ...report, from: "Q" }] };

  test.each<HeuristicDetail>([
    { kind: "contradicted", classification: "HEURISTIC_ROLLBACK", ...parts },
    { kind: "contradicted", classification: "HEURISTIC_COMMIT", ...parts },
    { kind: "contradicted", classification: "HEURISTIC_MIXED", ...parts },
    { kind: "contradicted", classification: "HEURISTIC_HAZARD", ...parts },
    { kind: "forced", ...parts },
    { kind: "lost", ...parts },
  ])("is read as it was written: $kind $classification", (detail) => {
    expect(heuristicDetailOf(heuristicText(detail))).toEqual(detail);
  });

  test("counts as a hazard if it has no known form", () => {
    const hazard = { kind: "contradicted", classification: "HEURISTIC_HAZARD", summary: "", reports: [] };
    expect(heuristicDetailOf("something else")).toEqual(hazard);
  });

  test.each([
    ["commit", null, "", "commit was decided"],
    ["abort", "TIMEOUT", "", "abort was decided (TIMEOUT)"],
    ["abort", "TIMEOUT", "no vote; Q", "abort was decided (TIMEOUT, no vote Q)"],
  ] as const)("has the decision, and the cause of an abort: %s %s %s", (decision, reason, detail, summary) => {
    expect(decidedSummary(decision, reason, detail)).toBe(summary);
  });

  test("keeps an operator's words, and takes none of them for a report", () => {
    const row = forcedRow("abort", "both burned; Q too", ["P", "Q"]);
    expect(row.detail).toContain("both burned Q too");
    expect(reportersOf(row)).toEqual([]);
  });

  test("names the participant that alone decided and was lost", () => {
    const row = lostRow("P", report.text);
    expect(row.participants).toEqual(["P"]);
    expect(heuristicDetailOf(row.detail)).toEqual({ kind: "lost", summary: "P alone decided it", reports: [report] });
  });
});

test.each([
  ["lost", isLost, lostRow("P", report.text)],
  ["forced", isForced, forcedRow("commit", "why not", ["P"])],
])("an abort whose detail reads like a %s outcome is none", (_, is, row) => {
  expect(is(row)).toBe(true);
  expect(is(aborted(row.detail))).toBe(false);
});

describe("a remark", () => {
  test.each([
    ["", "(one two)"],
    ["late; P: gone", "late; P: gone (one two)"],
  ])('follows the detail "%s" of an ordinary row', (detail, expected) => {
    expect(withRemark(aborted(detail), "one; two")).toEqual(aborted(expected));
  });

  test("stands before the reports of a heuristic row", () => {
    const row = heuristicRow({ decision: "commit", reason: null, detail: "" }, ["P"], [report]);
    expect(heuristicDetailOf(withRemark(row, "noted").detail)).toMatchObject({
      summary: "commit was decided (noted)",
      reports: [report],
    });
  });
});

describe("the purpose of a transaction", () => {
  const convoy = "C.0001.00000009";
  const ended = remarked("", endedConvoyRemark(12, false));

  test.each([
    ["committed", convoyMemberText(convoy), { kind: "convoy-member", convoy }],
    ["committed", ended, { kind: "convoy" }],
    ["aborted", remarked("late", endedConvoyRemark(2, true)), { kind: "convoy" }],
    ["aborted", READ_DETAIL, { kind: "read" }],
    ["aborted", "its client had begun it ahead, and did not use it", { kind: "spare" }],
  ])("is read from a row that is %s: %s", (outcome, detail, purpose) => {
    expect(purposeOf(outcome, detail)).toEqual(purpose);
  });

  test.each([
    ["committed", ""],
    ["aborted", convoyMemberText(convoy)],
    ["aborted", `near "${ended}": syntax error`],
    ["heuristic", ended],
  ])('is an ordinary one for a row that is %s with "%s"', (outcome, detail) => {
    expect(purposeOf(outcome, detail)).toEqual({ kind: "transaction" });
  });
});
