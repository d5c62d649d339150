import { expect, test } from "vitest";
import { Durations, joinMetrics, metricsText, quantileMs } from "../../../../runtime/base/telemetry/metrics/index.ts";
import { nodeMetrics } from "../../../../runtime/server/metrics.ts";

test("counters and gauges are lines with their labels, and text in labels is escaped", () => {
  const text = metricsText([
    { name: "rows_total", type: "counter", help: "Rows.", samples: [{ value: 3 }] },
    {
      name: "peer_up",
      type: "gauge",
      help: "Links.",
      samples: [{ labels: { peer: 'a"b\\c\nd', role: "participant" }, value: 0 }],
    },
    { name: "nothing", type: "gauge", help: "None yet.", samples: [] },
  ]);
  expect(text).toBe(`# HELP rows_total Rows.
# TYPE rows_total counter
rows_total 3
# HELP peer_up Links.
# TYPE peer_up gauge
peer_up{peer="a\\"b\\\\c\\nd",role="participant"} 0
# HELP nothing None yet.
# TYPE nothing gauge
`);
});

test("the metrics of several nodes are one list, in which each sample says whose it is", () => {
  const of = (node: string, value: number) => ({
    node,
    metrics: () => [{ name: "rows_total", type: "counter", help: "Rows.", samples: [{ value }] } as const],
  });
  expect(metricsText(joinMetrics([of("payments", 3), of("stock", 4)]))).toBe(`# HELP rows_total Rows.
# TYPE rows_total counter
rows_total{node="payments"} 3
rows_total{node="stock"} 4
`);
  expect(metricsText(joinMetrics([of("payments", 3)]))).toContain("\nrows_total 3\n");
});

test("a histogram counts what took up to each bound, in seconds", () => {
  const durations = new Durations();
  for (const ms of [0.5, 1, 1.5, 70, 90_000]) durations.add(ms);
  const lines = metricsText([
    { name: "took_seconds", type: "histogram", help: "Time.", samples: [{ labels: { a: "b" }, value: durations }] },
  ]).split("\n");
  expect(lines).toContain('took_seconds_bucket{a="b",le="0.001"} 2');
  expect(lines).toContain('took_seconds_bucket{a="b",le="0.002"} 3');
  expect(lines).toContain('took_seconds_bucket{a="b",le="0.05"} 3');
  expect(lines).toContain('took_seconds_bucket{a="b",le="0.1"} 4');
  expect(lines).toContain('took_seconds_bucket{a="b",le="60"} 4');
  expect(lines).toContain('took_seconds_bucket{a="b",le="+Inf"} 5');
  expect(lines).toContain('took_seconds_sum{a="b"} 90.073');
  expect(lines).toContain('took_seconds_count{a="b"} 5');
});

test("an alarm for long waits, or for a full disk, does not ring without one", () => {
  const node = {
    labels: { node: "a", role: "coordinator", cluster: "c", version: "1" },
    engine: {
      liveIds: () => [].values(),
      live: () => undefined,
      queuedCount: 0,
      counts: { turns: new Durations(), inputs: 0 },
      waits: { count: 0, durations: new Durations() },
    },
    isNeeded: () => true,
    links: { peers: () => [] },
    journal: {
      size: { bytes: 0, firstSequence: 1, nextSequence: 1 },
      shortage: null,
      commitTimes: new Durations(),
    },
  };
  const waiting = [
    { state: "in-doubt", forMs: 2_000 },
    { state: "in-doubt", forMs: 1_000 },
    // Nobody waits for it any more, and it stays until a person has looked after its data.
    { state: "heuristic", forMs: 86_400_000 },
  ] as const;
  const lines = metricsText(nodeMetrics(node, waiting)).split("\n");
  expect(lines.filter((line) => line.startsWith("nemcon_longest_wait_seconds"))).toEqual([
    'nemcon_longest_wait_seconds{state="active"} 0',
    'nemcon_longest_wait_seconds{state="in-doubt"} 2',
  ]);
  expect(lines).toContain('nemcon_waiting_transactions{state="in-doubt"} 2');
  expect(lines).toContain('nemcon_waiting_transactions{state="heuristic"} 1');
  expect(lines).toContain("nemcon_disk_full 0");
});

test.each<[string, number[], number, number | null]>([
  ["is unknown without a count", [], 0.5, null],
  ["is interpolated within its class", [15, 15], 0.5, 15],
  ["passes over the classes below", [1, 1, 1, 150], 0.875, 150],
  ["is the last bound beyond all classes", [100_000], 0.99, 60_000],
])("a quantile %s", (_rule, timesMs, share, expectedMs) => {
  const durations = new Durations();
  for (const ms of timesMs) durations.add(ms);
  expect(quantileMs(durations.snapshot(), share)).toBe(expectedMs);
});
