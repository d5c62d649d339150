/** Decided transactions are counted by protocol, outcome and reason. */

import { expect, test } from "vitest";
import { AbortStreaks } from "../../../coordinator/transactions/abort-streaks.ts";
import { DecisionCounts } from "../../../coordinator/transactions/decision-counts.ts";
import { Durations } from "../../../runtime/base/telemetry/metrics/index.ts";

function counted(): DecisionCounts {
  const counts = new DecisionCounts();
  for (const tookMs of [1, 300]) counts.committed("2pc", tookMs);
  counts.committed("3pc", 1);
  for (const reason of ["CONSTRAINT", "CONSTRAINT", "CANCELLED", "KEY_USED"] as const) counts.aborted("2pc", reason);
  counts.aborted("3pc", "CONSTRAINT");
  return counts;
}

function durationsOf(...all: number[]): Durations {
  const durations = new Durations();
  for (const ms of all) durations.add(ms);
  return durations;
}

test("the totals are sums over all protocols, without tries that found their key used", () => {
  expect(new DecisionCounts().totals()).toEqual({ committed: 0, aborted: new Map(), durations: [] });
  expect(counted().totals()).toEqual({
    committed: 3,
    aborted: new Map(Object.entries({ CONSTRAINT: 3, CANCELLED: 1 })),
    durations: durationsOf(1, 300, 1).snapshot(),
  });
});

test("the metrics have a count for each protocol, outcome and reason, and durations for each protocol", () => {
  const samplesOf = (name: string) =>
    counted()
      .metrics()
      .find((metric) => metric.name === name)?.samples;
  const sample = (protocol: string, outcome: string, reason: string, value: number) => ({
    labels: { protocol, outcome, reason },
    value,
  });
  expect(samplesOf("nemcon_transactions_total")).toEqual([
    sample("2pc", "committed", "", 2),
    sample("2pc", "aborted", "CONSTRAINT", 2),
    sample("2pc", "aborted", "CANCELLED", 1),
    sample("3pc", "committed", "", 1),
    sample("3pc", "aborted", "CONSTRAINT", 1),
  ]);
  expect(samplesOf("nemcon_commit_duration_seconds")).toEqual([
    { labels: { protocol: "2pc" }, value: durationsOf(1, 300) },
    { labels: { protocol: "3pc" }, value: durationsOf(1) },
  ]);
});

test("a streak counts the failures that a participant has caused since its last commit, and is told while it is recent", () => {
  let nowMs = 5;
  const streaks = new AbortStreaks({ nowMs: () => nowMs });
  const both = [{ participant: "a" }, { participant: "b" }];
  const counts = () => streaks.within(100).map(({ participant, count, firstMs }) => [participant, count, firstMs]);
  streaks.aborted(both, { reason: "STATEMENT_FAILED", detail: "", participant: "a" });
  nowMs = 1_000;
  expect(counts()).toEqual([]);
  streaks.aborted(both, { reason: "CONSTRAINT", detail: "", participant: "a" });
  streaks.aborted(both, { reason: "TIMEOUT", detail: "", participant: null });
  expect(counts()).toEqual([
    ["a", 2, 5],
    ["b", 1, 1_000],
  ]);
  streaks.committed([{ participant: "a" }]);
  expect(counts()).toEqual([["b", 1, 1_000]]);
});
