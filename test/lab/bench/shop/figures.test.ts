/** The figures of the shop are computed within a round, and hide no bad load or round. */

import { expect, test } from "vitest";
import { shopFigures } from "../../../../lab/bench/shop/figures.ts";
import type { ShopMeasurement } from "../../../../lab/bench/shop/measurement.ts";

const usual: ShopMeasurement = {
  situation: "overload",
  way: "enlisted",
  round: 1,
  perSecond: 100,
  committed: 100,
  aborted: 0,
  unknown: 0,
  latencyMs: { p50: 1, p90: 1, p99: 1, max: 1 },
  rerunsPerCommit: 0,
  cpuMsPerCommit: { services: 1, coordinator: 1, participants: 1, databases: 1 },
  reasons: {},
  compared: 100,
  violations: [],
};

function figures(...rows: Partial<ShopMeasurement>[]) {
  return shopFigures({ overloadSeconds: 8, measurements: rows.map((row) => ({ ...usual, ...row })) });
}

test.each([
  ["random", 0.5, false],
  ["hot", 0.35, true],
  ["transfers", 1.3, false],
  ["slow", 0.77, false],
] as const)("%s is divided by manual commit of the same round", (situation, target, reached) => {
  const found = figures(
    { situation, way: "manual", perSecond: 200 },
    { situation, way: "manual", perSecond: 400, round: 2 },
    { situation },
    { situation, round: 2 },
  );
  expect(found).toMatchObject([{ name: `shop-${situation}`, rounds: [0.5, 0.25], target, reached }]);
});

test("overload is judged by its worse load, and plain requests against half the capacity", () => {
  const found = figures(
    { plainP99Ms: 900 },
    { load: 0.5, perSecond: 50, capacityPerSecond: 100, plainP99Ms: 10 },
    { load: 2, perSecond: 95, capacityPerSecond: 100, plainP99Ms: 40 },
    { load: 4, perSecond: 96, capacityPerSecond: 120, plainP99Ms: 30 },
  );
  expect(found).toMatchObject([
    { name: "shop-overload", rounds: [0.8], target: 0.9, reached: false },
    { name: "shop-plain", rounds: [4], target: 5, reached: true },
  ]);
});

test("a collapse is a missed goal, and not a missing figure", () => {
  const found = figures({ situation: "gateway", load: 4, perSecond: 0, capacityPerSecond: 100 });
  expect(found).toMatchObject([{ name: "shop-gateway", rounds: [0], reached: false }]);
});

test.each(["mutual", "burst"] as const)("%s misses its goal if orders fail in one round of three", (situation) => {
  const found = figures(
    { situation },
    { situation, way: "manual" },
    { situation, round: 2 },
    { situation, round: 3, aborted: 60, unknown: 40 },
  );
  expect(found).toMatchObject([{ name: `shop-${situation}`, rounds: [0.75], target: 1, reached: false }]);
});

test("no goal is reached in a run whose books are wrong", () => {
  expect(figures({ situation: "mutual" }, { violations: ["an order is gone"] })).toMatchObject([{ reached: null }]);
});
