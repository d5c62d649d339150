/** The figures of `nemcon bench --replicas`, from measurements that the tests make up. */

import { expect, test } from "vitest";
import { checkTransfers } from "../../../../lab/bench/databases/accounts.ts";
import type { LogSize } from "../../../../lab/bench/replicas/log-size.ts";
import type { LogGrowth } from "../../../../lab/bench/replicas/log.ts";
import type { ClusterRate } from "../../../../lab/bench/replicas/rates.ts";
import { replicaFigures, type ReplicaResults } from "../../../../lab/bench/replicas/figures.ts";

const MIB = 1024 * 1024;

function rate(changes: Partial<ClusterRate>, coordinators = [100]): ClusterRate {
  return {
    part: "rate",
    journals: "shared",
    coordinators: coordinators.length,
    work: "plain",
    round: 1,
    committed: 2_000,
    aborted: 0,
    perSecond: 1_000,
    latencyMs: { p50: 20, p90: 25, p99: 30, max: 40 },
    cpuMicros: { coordinators, store: 10, participant: 100, database: 100 },
    compared: 2_000,
    violations: [],
    ...changes,
  };
}

/** @param inDoubt for each sample, how the log beside the branch in doubt differs from the others */
function growth(deleted: readonly number[], inDoubt: readonly Partial<LogSize>[] = []): LogGrowth {
  const samples = deleted.map((rows, at) => {
    const size = {
      journalBytes: 1.5 * MIB,
      liveRows: 10,
      liveBytes: 4 * MIB,
      appendedRows: 10 + rows,
      diskBytes: 9 * MIB,
    };
    return { transactions: at, sizes: { free: size, coordinator: size, "in-doubt": { ...size, ...inDoubt[at] } } };
  });
  return { seconds: 1, samples, compared: 1, violations: [] };
}

function figures(results: Partial<ReplicaResults>) {
  const all = replicaFigures({ measurements: [], takeovers: [], serveTakeovers: [], log: null, ...results });
  return Object.fromEntries(all.map(({ name, rounds, reached }) => [name, [rounds, reached]]));
}

test("a rate is divided by that of the same work in the same round", () => {
  const measurements = [
    rate({ journals: "local" }),
    rate({ perSecond: 900 }),
    rate({ journals: "local", work: "keyed", perSecond: 200 }),
    rate({ work: "keyed", perSecond: 100 }),
    rate({ round: 2, perSecond: 400 }),
    rate({ round: 2, journals: "local", perSecond: 500 }),
  ];
  expect(figures({ measurements })).toEqual({ rate: [[0.9, 0.8], true], "rate-keyed": [[0.5], false] });
});

test("the CPU of coordinators is their mean, and there is no figure where the system does not tell it", () => {
  const of = (...clusters: number[][]) => clusters.map((micros) => rate({ part: "coordinators" }, micros));
  expect(figures({ measurements: [rate({}, [1]), ...of([100], [140, 160], [120, 140, 160, 180])] })).toEqual({
    "cpu-4-to-1": [[1.5], false],
    "cpu-4-to-2": [[1], true],
  });
  expect(figures({ measurements: of([Number.NaN], Array(4).fill(Number.NaN)) })).toEqual({});
});

test("a log is judged by its worst sample, and its size on disk apart from its live rows", () => {
  expect(figures({ log: growth([0, 50, 50], [{}, { liveBytes: 10 * MIB }, { diskBytes: 27 * MIB }]) })).toEqual({
    log: [[0.5], true],
    "log-in-doubt": [[1.25], false],
    "disk-in-doubt": [[3], false],
  });
});

test("a log that was never cut can miss its goal, and not reach it", () => {
  expect(figures({ log: growth([1, 1], [{}, { liveBytes: 16 * MIB }]) })).toEqual({
    log: [[0.5], null],
    "log-in-doubt": [[2], false],
    "disk-in-doubt": [[1], null],
  });
});

test("after a wrong answer in one part no figure of another counts", () => {
  const log = { ...growth([0, 50]), violations: ["wrong"] };
  expect(figures({ measurements: [rate({ journals: "local" }), rate({})], log })["rate"]).toEqual([[1], null]);
});

test.each([
  ["all commits at both banks", 0, [7, 7], 0],
  ["a commit that one bank lacks", 0, [7, 6], 1],
  ["an abort that took effect", 0, [8, 8], 1],
  ["an unknown outcome", 1, [7, 7], 1],
])("answers are compared with the banks' sums: %s", async (_, unknown, moved, wrong) => {
  const told = [
    { committed: 3, aborted: 1, unknown, unconfirmed: 0 },
    { committed: 4, aborted: 0, unknown: 0, unconfirmed: 0 },
  ];
  const { compared, violations } = await checkTransfers(told, () => Promise.resolve(moved));
  expect([compared, violations.length]).toEqual([8, wrong]);
});

test.each([
  ["as many as were unconfirmed", 2, 7, 0],
  ["more than were unconfirmed", 1, 7, 1],
  ["more than have committed", 2, 8, 1],
])("commits that become visible late: %s", async (_, unconfirmed, last, wrong) => {
  const reads = [5, 6, last];
  const told = [{ committed: 7, aborted: 0, unknown: 0, unconfirmed }];
  const { violations } = await checkTransfers(told, () => Promise.resolve([reads.shift()!, 7]));
  expect(violations).toHaveLength(wrong);
});
