/** The two ways of a ratio take turns, and are divided within their round. */

import { expect, test } from "vitest";
import { comparedGroups, postgresFigures } from "../../../../lab/bench/postgres/figures.ts";
import type { TransferMeasurement } from "../../../../lab/bench/postgres/ways.ts";

test.each([
  [1, "raw convoys, services-raw tickets, http"],
  [8, "raw, convoys, services-raw, tickets"],
  [32, "raw convoys http, services-raw tickets"],
])("with %d in flight the groups are %s", (concurrency, expected) => {
  const groups = comparedGroups(["raw", "convoys", "services-raw", "tickets", "http"], concurrency);
  expect(groups.map((group) => group.join(" ")).join(", ")).toBe(expected);
});

function figures(violations: readonly string[]) {
  const rates = [
    ["services-raw", 1, [100, 200]],
    ["tickets", 1, [50, 80]],
    ["services-raw", 32, [400, 200]],
    ["tickets", 32, [200, 110]],
  ] as const;
  const measurements = rates.flatMap(([way, concurrency, rounds]) =>
    rounds.map((perSecond, at) => ({ way, concurrency, round: at + 1, perSecond, violations }) as TransferMeasurement),
  );
  return postgresFigures({ measurements, sidecar: [], snapshot: [] }, { seconds: 2 });
}

test("tickets are compared with manual two-phase commit of the same round and load", () => {
  expect(figures([])).toMatchObject([
    { name: "tickets-1", rounds: [0.5, 0.4], target: 0.42, reached: true },
    { name: "tickets-32", rounds: [0.5, 0.55], target: 0.6, reached: false },
  ]);
});

test("no goal is reached in a run whose answers contradict the databases", () => {
  expect(figures(["a cent is gone"]).map(({ reached }) => reached)).toEqual([null, null]);
});
