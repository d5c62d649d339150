/** The figures of a server's dashboard are read from its metrics, and tell of the last seconds alone. */

import { expect, test } from "vitest";
import { DecisionCounts } from "../../../../coordinator/transactions/decision-counts.ts";
import { durationText } from "../../../../runtime/api/http/pages/format.ts";
import { boundOf, rateOf, type Sample } from "../../../../runtime/api/http/pages/history.ts";
import { readMetrics } from "../../../../runtime/api/http/pages/metrics.ts";
import { metricsText } from "../../../../runtime/base/telemetry/metrics/index.ts";

const total = "nemcon_transactions_total";
const sampleOf = (counts: DecisionCounts, atMs: number): Sample => ({
  atMs,
  lines: readMetrics(metricsText(counts.metrics())),
});

test("rates and times are those between two samples, and not since the server's start", () => {
  const counts = new DecisionCounts();
  for (let number = 0; number < 100; number += 1) counts.committed("2pc", 3_000);
  const from = sampleOf(counts, 5_000);
  for (const ms of [8, 8, 8, 70]) counts.committed("2pc", ms);
  counts.aborted("paxos-commit", "CONFLICT");
  const to = sampleOf(counts, 7_000);
  expect(rateOf(from, to, total, { outcome: "committed" })).toBe(2);
  expect(rateOf(from, to, total, { outcome: "aborted" })).toBe(0.5);
  expect([boundOf(from, to, 0.5), boundOf(from, to, 0.99)]).toEqual([10, 100]);
});

test("without a commit between the samples there is no time, and none is negative after a restart", () => {
  const counts = new DecisionCounts();
  counts.committed("2pc", 5);
  const before = sampleOf(counts, 0);
  const after = sampleOf(new DecisionCounts(), 1_000);
  for (const to of [before, after]) expect([rateOf(before, to, total), boundOf(before, to, 0.5)]).toEqual([0, null]);
});

test("text in labels is read as it was written", () => {
  const labels = { peer: 'a"b\\c\nd,e="f"', role: "participant" };
  const written = metricsText([{ name: "up", type: "gauge", help: "Links.", samples: [{ labels, value: 1 }] }]);
  expect(readMetrics(written)).toEqual([{ name: "up", labels, value: 1 }]);
});

test.each([
  [0.25, "0.3 ms"],
  [450, "450 ms"],
  [2_340, "2.3 s"],
  [119_000, "1 min"],
  [6_300_000, "1 h 45 min"],
])("%d ms are shown as %s", (ms, text) => {
  expect(durationText(ms)).toBe(text);
});
