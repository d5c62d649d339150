/** A figure divides within each round, is judged by its median, and is sorted by how bad it is. */

import { expect, test } from "vitest";
import { figuresOf, worstFirst } from "../../../../lab/bench/harness/figures.ts";
import { caseOf, measurementOf } from "../measured.ts";

/** Each pair has the subject's and the baseline's value in one round, as both rate and p50. */
const roundsOf = (name: string, ...pairs: [number, number][]) =>
  pairs.flatMap((pair, at) =>
    pair.map((value, side) => {
      const latencyMs = { p50: value, p90: 0, p99: 0, max: 0 };
      return measurementOf({
        case: name,
        way: side === 0 ? "subject" : "baseline",
        round: at + 1,
        perSecond: value,
        latencyMs,
      });
    }),
  );

test("the median of the rounds' ratios is compared with the target, in the direction of its measure", () => {
  const rows = roundsOf("a", [1, 10], [60, 100], [4, 2]);
  expect(figuresOf([caseOf("a", { target: 0.5 })], rows, false)).toEqual([
    {
      name: "a",
      unit: "ratio",
      meaning: expect.any(String),
      direction: "at least",
      target: 0.5,
      later: null,
      rounds: [0.1, 0.6, 2],
      spread: { median: 0.6, min: 0.1, max: 2 },
      reached: true,
      invalid: null,
    },
  ]);
  expect(figuresOf([caseOf("a", { target: 0.5, compares: "p50" })], rows, false)).toMatchObject([{ reached: false }]);
});

test("reruns are a figure of the subject alone", () => {
  const rows = roundsOf("a", [1, 1]).map((row) => ({ ...row, reruns: row.way === "subject" ? 4 : 9 }));
  const [, reruns] = figuresOf([caseOf("a", { reruns: { name: "again", target: 0.3 } })], rows, false);
  expect(reruns).toMatchObject({ name: "again", rounds: [0.4], reached: false });
});

test("wrong data in one case makes every figure invalid", () => {
  const rows = [...roundsOf("a", [1, 1]), measurementOf({ case: "b", violations: ["an order is lost"] })];
  expect(figuresOf([caseOf("a")], rows, false)).toMatchObject([
    { reached: null, invalid: expect.stringContaining("b, ") },
  ]);
});

test("data in memory makes only the figures invalid that need a disk", () => {
  const figures = figuresOf(
    [caseOf("a", { needsDisk: true }), caseOf("b")],
    [...roundsOf("a", [1, 1]), ...roundsOf("b", [1, 1])],
    true,
  );
  expect(figures.map(({ reached }) => reached)).toEqual([null, true]);
});

test("a third of the rate is worse than twice the time, and a figure without a value is the worst", () => {
  const cases = [caseOf("fast"), caseOf("late", { compares: "p50" }), caseOf("slow"), caseOf("stuck")];
  const rows = [
    roundsOf("fast", [2, 1]),
    roundsOf("late", [2, 1]),
    roundsOf("slow", [1, 3]),
    roundsOf("stuck", [1, 0]),
  ];
  expect(worstFirst(figuresOf(cases, rows.flat(), false)).map(({ name }) => name)).toEqual([
    "stuck",
    "slow",
    "late",
    "fast",
  ]);
});
