/** The status that users see of a session, of a kept outcome, and of an engine's answer. */

import { expect, test } from "vitest";
import { READ, statusOfAnswer, statusOfClosed } from "../../../coordinator/transactions/status.ts";
import { purposeOf, type Answer } from "../../../protocols/index.ts";
import { Stage } from "../stage/stage.ts";
import { aborted, CALENDAR_MS, COMMITTED, refusalOf, row, UPDATE } from "../stage/values.ts";

const BLANK = { transaction: "t", reason: "", detail: "", startedAt: null, endedAt: null, settled: false };

test("a session is active since its start, at the participants that have had work", async () => {
  const stage = new Stage({ recent: 0 });
  const open = stage.begin();
  await stage.work(open, UPDATE);
  const expected = { protocol: "2pc", state: "active", participants: ["a"], startedAt: new Date(CALENDAR_MS) };
  expect(await stage.status(open)).toEqual({ ...BLANK, ...expected, transaction: open.id });
});

test.each([
  [row("committed"), { state: "committed" }],
  [row("read-only"), { state: "committed" }],
  [row("aborted", { detail: "no" }), { state: "aborted", reason: "CONSTRAINT", detail: "no" }],
  [row("heuristic", { until: "acknowledged" }), { state: "heuristic" }],
  [row("heuristic"), { state: "heuristic", settled: true }],
])("the outcome %j is shown as %j", (closed, shown) => {
  const expected = { ...BLANK, protocol: "2pc", participants: ["P1", "P2"], endedAt: new Date(9), ...shown };
  expect(statusOfClosed("t", "2pc", closed, 9)).toEqual(expected);
});

test.each<[Answer, object]>([
  [COMMITTED, { state: "committed" }],
  [{ ...COMMITTED, heuristic: true }, { state: "heuristic" }],
  [aborted("CONSTRAINT"), { state: "aborted", reason: "CONSTRAINT", detail: "why" }],
  [
    { outcome: "pending", state: "preparing", participants: ["P1"] },
    { state: "preparing", participants: ["P1"] },
  ],
  [
    { outcome: "pending", state: "in-doubt", participants: [], waitingFor: "A1" },
    { state: "in-doubt", detail: "A1" },
  ],
  [{ outcome: "forgotten" }, { state: "forgotten" }],
])("the answer %j is shown as %j", (answer, shown) => {
  expect(statusOfAnswer("t", answer)).toEqual({ ...BLANK, protocol: "", participants: [], ...shown });
});

test.each(["not-mine", "unknown"] as const)("the answer %s has no status", (outcome) => {
  expect(refusalOf(() => statusOfAnswer("t", { outcome }))?.reason).toBe("UNKNOWN_TRANSACTION");
});

test("the end of a read says what it was", () => {
  expect(purposeOf("aborted", READ.detail).kind).toBe("read");
});
