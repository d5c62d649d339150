/** The sentences for those who read nothing else. */

import { expect, test } from "vitest";
import { abortsText, conclusions } from "../../../lab/compare/summary.ts";
import { comparedRun } from "./runs.ts";

const inDoubtFor = (max: number) => ({ inDoubtMs: { p50: 10, p99: 10, max } });
/** Numbers and their units have a space between them that does not break. */
const told = (runs: Parameters<typeof conclusions>[0]): string =>
  conclusions(runs).join("\n").replaceAll("\u00A0", " ");

test("a fault's sentence says how long each protocol locked rows, and what clients noticed", () => {
  const runs = [
    comparedRun({ protocol: "3pc", ...inDoubtFor(3_900) }),
    comparedRun({ protocol: "paxos-commit", ...inDoubtFor(480) }),
    comparedRun({ protocol: "2pc", ...inDoubtFor(7_000) }),
  ];
  expect(told(runs)).toContain(
    "When the coordinator was lost, rows stayed locked for up to 7.0 s under two-phase commit, 3.9 s under three-phase commit and 480 ms under Paxos Commit. The slowest client waited 10 ms, 10 ms and 10 ms, respectively.",
  );
});

test("a protocol that lost changes is not among those under which databases agree", () => {
  const runs = [comparedRun({ protocol: "3pc-plain", verdict: "invalid" }), comparedRun({ protocol: "2pc" })];
  expect(told(runs)).toMatch(
    /^Two-phase commit: under every fault, .*\nThree-phase commit \(as first .*\) lost changes/,
  );
});

test("nothing is concluded from a run without a verdict, and the reason is told", () => {
  const why = "no branch was in doubt when the fault struck";
  const runs = [
    comparedRun({ protocol: "2pc", ...inDoubtFor(7_000) }),
    comparedRun({ protocol: "paxos-commit", ...inDoubtFor(480) }),
    comparedRun({ protocol: "3pc", verdict: "unknown", why, ...inDoubtFor(20) }),
  ];
  expect(told(runs)).toMatch(/^Two-phase commit and Paxos Commit: under every fault/);
  expect(told(runs)).toContain(`Some runs say nothing about three-phase commit: ${why}.`);
  expect(told(runs)).toMatch(/under two-phase commit and 480 ms under Paxos Commit/);
});

test("a condition of one's own workload that does not hold is not called lost atomicity", () => {
  const violation = { rule: "databases", transaction: null, what: '"nothing is lost" was 100, and is 98' };
  const broken = comparedRun({ fault: "none", verdict: "invalid", violations: [violation] });
  expect(conclusions([broken], "orders.sql").join()).toMatch(/a condition of orders\.sql does not hold/);
  const split = comparedRun({ verdict: "invalid", violations: [{ ...violation, transaction: "c.0001.00000001" }] });
  expect(conclusions([split], "orders.sql").join()).toMatch(/lost changes/);
});

test("replicas that ran alone are not called quicker than protocols that ran together", () => {
  const latencyMs = { p50: 1, p90: 1, p99: 1, max: 1 };
  const runs = [
    comparedRun({ fault: "none" }),
    comparedRun({ fault: "none", protocol: "paxos-commit" }),
    comparedRun({ fault: "none", journal: "shared", latencyMs }),
  ];
  expect(conclusions(runs).join()).not.toContain("quickest");
  expect(conclusions(runs, "kv").join()).toContain("two-phase commit with a shared journal is the quickest");
});

test("the reasons for aborts include the refused requests, which a run counts as aborted", () => {
  const outcomes = [
    { kind: "refused", reason: "OVERLOADED" },
    { kind: "committed" },
    { kind: "aborted", reason: "CONFLICT" },
    { kind: "refused", reason: "OVERLOADED" },
  ];
  const answers = outcomes.map((outcome) => ({ answered: { outcome } }));
  expect(abortsText({ answers } as never)).toBe("OVERLOADED (2), CONFLICT (1)");
});
