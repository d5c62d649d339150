/** The report explains each result, and never says what the figures contradict. */

import { expect, test } from "vitest";
import { explanationOf } from "../../../lab/compare/explanations.ts";
import type { Moment } from "../../../lab/compare/faults.ts";
import type { ReportRun } from "../../../lab/compare/page.ts";
import { resultsOf } from "../../../lab/compare/results.ts";
import { comparedRun, lockedFor } from "./runs.ts";

function explain(run: Partial<ReportRun>, moment: Moment | null = null) {
  return explanationOf(resultsOf([comparedRun({ outageMs: 5_000, ...run })])[0]!, moment, null);
}

test("two-phase commit is said to wait for its coordinator only if it did", () => {
  expect(explain(lockedFor(5_100)).reason).toContain("waits until it is back");
  expect(explain(lockedFor(300))).toEqual({ observed: "Rows were locked for only a part of the outage.", reason: "" });
});

test.for([{ protocol: "3pc" }, { protocol: "paxos-commit" }, { journal: "shared" }] as const)(
  "%o gets no credit for a recovery that outlasted the outage",
  (contender) => {
    expect(explain({ ...contender, ...lockedFor(300) }).reason).toMatch(/ can (?!.*did not)/);
    const late = explain({ ...contender, ...lockedFor(7_000) });
    expect(late.observed).toContain("longer than the outage");
    expect(late.reason).toContain("did not unlock");
  },
);

test.for([
  [5_000, 2_000, "outage, but only at the struck participant."],
  [2_000, 5_000, "outage, except at the struck participant."],
  [5_000, 5_000, "outage."],
] as const)(
  "locks of %i ms and %i ms on the sides of a partition name the side that waited",
  ([struck, others, text]) => {
    expect(explain({ fault: "partition", lockedMs: { max: 5_000, struck, others } }).observed).toContain(text);
  },
);

test.for([
  ["2pc", 2_000, 5_000, /struck participant is on its side of the cut and hears that/],
  ["2pc", 5_000, 5_000, /the struck participant on its own side waits too/],
  ["2pc", 5_000, 2_000, /the struck participant on its own side waits too/],
  ["2pc", 2_000, 2_000, /^$/],
  ["3pc", 2_000, 2_000, /^$/],
  ["paxos-commit", 5_000, 2_000, /can decide, after a timeout/],
  ["paxos-commit", 5_000, 5_000, /did not unlock its rows clearly sooner/],
  ["paxos-commit", 2_000, 2_000, /^$/],
] as const)(
  "the reason for %s in a partition fits locks of %i ms at the struck participant and %i ms at the others",
  ([protocol, struck, others, reason]) => {
    const lockedMs = { max: Math.max(struck, others), struck, others };
    expect(explain({ protocol, fault: "partition", lockedMs }).reason).toMatch(reason);
  },
);

test("a fault before the vote is not explained by votes that acceptors keep", () => {
  expect(explain({ protocol: "paxos-commit" }, "working").reason).toContain("before the vote");
});

test.for(["invalid", "unknown"] as const)("no rule explains a run that is %s", (verdict) => {
  expect(explain({ verdict, ...lockedFor(5_000) }).reason).toBe("");
});
