/** Which packages may report while they prepare, and what a second report changes (protocols §A.23-12). */

import { expect, test } from "vitest";
import { aborted } from "../../../runtime/api/outcome.ts";
import { RunOverlaps } from "../../../runtime/api/runs/overlaps.ts";
import type { RunReport } from "../../../runtime/api/runs/requests.ts";

const LOST = aborted("t", "NOT_JOINED", "It has rolled back.", "orders");
const report = (failure: string, process = "one", isClosing = true) =>
  ({ run: { transaction: "t", participant: "orders", process }, failure, isClosing }) as RunReport;

test.for([
  ["a failure by its data", LOST, report("OPERATION_FAILED 23505"), false],
  ["a wait until the timeout", aborted("t", "TIMEOUT", ""), report("OPERATION_FAILED 57014"), false],
  ["an outage", LOST, report("RESOURCE_FAILED It is down."), true],
  ["an abort that has cancelled it", aborted("t", "CONFLICT", ""), report("OPERATION_FAILED 57014"), true],
  ["a lost answer", { kind: "committed", transaction: "t" }, report("OPERATION_FAILED 08P01"), true],
  ["an awaited failure", LOST, report("CONFLICT 40001", "one", false), true],
  ["the first report", LOST, report(""), true],
  ["a leave", null, report("OPERATION_FAILED 23505"), true],
] as const)("after %s the outcome stays, and whether the process may overlap is known", ([, given, told, may]) => {
  const overlaps = new RunOverlaps({ nowMs: () => 0 });
  const outcome = given as typeof LOST;
  expect(overlaps.explained(outcome, told)).toBe(outcome);
  expect([overlaps.allows("one"), overlaps.allows("two")]).toEqual([may, true]);
});

test("a conflict is the reason only if the part's own absence has caused the abort", () => {
  const overlaps = new RunOverlaps({ nowMs: () => 0 });
  const outcomes = [LOST, { ...LOST, participant: "stock" }].map((each) =>
    overlaps.explained(each, report("CONFLICT 40001")),
  );
  expect(outcomes).toMatchObject([
    { reason: "CONFLICT", retryable: true, participant: "orders", detail: LOST.detail },
    { reason: "NOT_JOINED" },
  ]);
});

test("a process overlaps again ten minutes after its latest failure", () => {
  let nowMs = 1;
  const overlaps = new RunOverlaps({ nowMs: () => nowMs });
  for (const process of ["one", "two", "one"]) {
    overlaps.explained(LOST, report("OPERATION_FAILED 23505", process));
    nowMs += 1;
  }
  const allowedAt = (atMs: number) => ((nowMs = atMs), ["one", "two"].filter((each) => overlaps.allows(each)));
  expect([600_001, 600_002, 600_003].map(allowedAt)).toEqual([[], ["two"], ["one", "two"]]);
});
