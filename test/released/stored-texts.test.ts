/** The texts that released journals hold and that nemcon reads again: each byte is a format. */

import { expect, test } from "vitest";
import {
  forcedRow,
  heuristicRow,
  isForced,
  isLost,
  lostRow,
  reportersOf,
  withRemark,
  withReport,
} from "../../protocols/heuristic.ts";
import {
  convoyMemberText,
  didOf,
  endedConvoyRemark,
  heuristicDetailOf,
  heuristicText,
  purposeOf,
  READ_DETAIL,
  reportText,
} from "../../protocols/stored-texts.ts";

const a = { from: "a", text: reportText("rolled back", "the disk;\nwas replaced") };
const b = { from: "b", text: reportText("committed", "ticket: 7") };
const commit = { decision: "commit", reason: null, detail: "" } as const;
const abort = { decision: "abort", reason: "TIMEOUT", detail: "b; did not vote" } as const;
const row = (outcome: "committed" | "aborted", detail: string) =>
  ({ outcome, reason: null, detail, result: null, participants: [], until: "retention" }) as const;

test.each([
  [
    heuristicRow(commit, ["a"], [a]),
    "HEURISTIC_ROLLBACK: commit was decided; a rolled back: the disk was replaced",
    "contradicted",
    ["a"],
  ],
  [
    heuristicRow(abort, ["b"], [b]),
    "HEURISTIC_COMMIT: abort was decided (TIMEOUT, b did not vote); b committed: ticket: 7",
    "contradicted",
    ["b"],
  ],
  [
    heuristicRow(commit, [], [a]),
    "HEURISTIC_HAZARD: commit was decided; a rolled back: the disk was replaced",
    "contradicted",
    ["a"],
  ],
  [
    withReport(withRemark(heuristicRow(commit, ["a", "b"], [a]), "a convoy of c.1, c.2"), "commit", b)!,
    "HEURISTIC_MIXED: commit was decided (a convoy of c.1, c.2); a rolled back: the disk was replaced; b committed: ticket: 7",
    "contradicted",
    ["a", "b"],
  ],
  [
    forcedRow("abort", "both; burned", ["a"]),
    "HEURISTIC_HAZARD by hand: abort was said by hand, and nobody knows what the sites decide (both burned)",
    "forced",
    [],
  ],
  [
    lostRow("a", reportText("unknown", "retired")),
    "HEURISTIC_HAZARD, and the outcome is not known: a alone decided it; a unknown: retired",
    "lost",
    ["a"],
  ],
])("heuristic outcome %#", (written, text, kind, reporters) => {
  expect(written.detail).toBe(text);
  expect(heuristicDetailOf(text).kind).toBe(kind);
  expect(heuristicText(heuristicDetailOf(text))).toBe(text);
  expect([isForced(written), isLost(written), reportersOf(written)]).toEqual([
    kind === "forced",
    kind === "lost",
    reporters,
  ]);
});

test.each(["committed", "rolled back", "mixed", "unknown"] as const)("a branch's report: %s", (did) => {
  expect(reportText(did, "why")).toBe(`${did}: why`);
  expect(didOf(`${did}: committed: why`)).toBe(did);
});

test.each([
  [
    row("committed", convoyMemberText("c.0001.00000009")),
    "in the convoy c.0001.00000009",
    { kind: "convoy-member", convoy: "c.0001.00000009" },
  ],
  [withRemark(row("committed", ""), endedConvoyRemark(12, false)), "(a convoy of 12 transactions)", { kind: "convoy" }],
  [
    withRemark(row("aborted", "late"), endedConvoyRemark(2, true)),
    "late (a convoy of 2 transactions, which then ran one by one)",
    { kind: "convoy" },
  ],
  [row("aborted", READ_DETAIL), "it was only to read", { kind: "read" }],
])("the purpose of outcome %#", ({ outcome, detail }, text, purpose) => {
  expect(detail).toBe(text);
  expect(purposeOf(outcome, text)).toEqual(purpose);
});

test.each(["in the convoy c.0001.00000009", 'near "(a convoy of 3 transactions)": syntax error'])(
  "a database's message gives an abort no purpose: %s",
  (detail) => expect(purposeOf("aborted", detail)).toEqual({ kind: "transaction" }),
);
