/** Which packages may report while they prepare, and what a second report changes (protocols §A.23-12). */

import { expect, test } from "vitest";
import { aborted } from "../../../runtime/api/outcome.ts";
import { RunOverlaps } from "../../../runtime/api/runs/overlaps.ts";
import type { RunReport } from "../../../runtime/api/runs/requests.ts";

const LOST = aborted("t", "NOT_JOINED", "It has rolled back.", "orders");
const report = (failure: string, process = "one", isClosing = true) =>
  ({ run: { transaction: "t", participant: "orders", process }, failure, isClosing }) as RunReport;

const allowed = (overlaps: RunOverlaps) => ["one", "two"].filter((each) => overlaps.allows(each));

test.for([
  ["a timeout", aborted("t", "TIMEOUT", "", "orders"), report("OPERATION_FAILED 57014")],
  ["another service's failure", { ...LOST, participant: "stock" }, report("CONFLICT 40001")],
  ["a lost answer", { kind: "committed", transaction: "t" }, report("OPERATION_FAILED 08P01")],
  ["an awaited failure", LOST, report("CONFLICT 40001", "one", false)],
  ["the first report", LOST, report("")],
  ["a leave", null, report("OPERATION_FAILED 23505")],
] as const)("after %s the outcome stays, and the process goes on overlapping", ([, given, told]) => {
  const overlaps = new RunOverlaps({ nowMs: () => 0 });
  const outcome = given as typeof LOST;
  expect(overlaps.explained(outcome, told)).toBe(outcome);
  expect(allowed(overlaps)).toEqual(["one", "two"]);
});

test.for([
  ["OPERATION_FAILED 0A000", "NOT_JOINED", ["two"]],
  ["CONFLICT 40001", "CONFLICT", ["two"]],
  ["RESOURCE_FAILED It is down.", "NOT_JOINED", ["one", "two"]],
] as const)("a PREPARE that fails with %s aborts with %s, and leaves the overlap to %j", ([failure, reason, left]) => {
  const overlaps = new RunOverlaps({ nowMs: () => 0 });
  const detail = `orders: Its PREPARE has failed: ${failure}`;
  expect(overlaps.explained(LOST, report(failure))).toMatchObject({ reason, participant: "orders", detail });
  expect(allowed(overlaps)).toEqual(left);
});

test("a process overlaps again ten minutes after its latest failure", () => {
  let nowMs = 1;
  const overlaps = new RunOverlaps({ nowMs: () => nowMs });
  for (const process of ["one", "two", "one"]) {
    overlaps.explained(LOST, report("OPERATION_FAILED 23505", process));
    nowMs += 1;
  }
  const allowedAt = (atMs: number) => ((nowMs = atMs), allowed(overlaps));
  expect([600_001, 600_002, 600_003].map(allowedAt)).toEqual([[], ["two"], ["one", "two"]]);
});
