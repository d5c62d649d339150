/** Clients whose coordinator is gone ask another one, in simulated runs; it comes back at the end, so that both are judged. */

import { expect, test } from "vitest";
import type { Probe } from "../../../lab/simulate/world/probe.ts";
import { runSchedule } from "../../../lab/simulate/run.ts";
import { drawSchedule } from "../../../lab/simulate/schedule/schedule.ts";
import type { Schedule } from "../../../lab/simulate/schedule/scheduled.ts";
import { firstSeed } from "../../support/counts.ts";

const SEEDS = 300;
const DOWN_MS = 5_000;

/** The first coordinator dies while it has most under way, and whoever began something there asks elsewhere. */
function orphaned(seed: number): Schedule | null {
  const schedule = drawSchedule("paxos-commit", seed);
  const { setup, transactions } = schedule;
  const own = transactions.flatMap(({ coordinator, atMs }, of) => (coordinator === 0 ? [{ of, atMs }] : []));
  const [first] = own;
  if (setup.coordinators < 2 || first === undefined) return null;
  // Up to the time in which its votes are collected and told.
  const diesAtMs = Math.max(30, first.atMs + (seed % 60));
  const clientRetries = own.map(({ of }, at) => ({
    atMs: diesAtMs + 1 + ((seed * 37 + at * 211) % 2_000),
    what: "ask" as const,
    of,
  }));
  const death = { kind: "crash" as const, atMs: diesAtMs, node: "C", tail: "lost" as const, downMs: DOWN_MS };
  return { ...schedule, clientRetries, faults: [death, ...schedule.faults.filter(({ kind }) => kind !== "directory")] };
}

test("they get the verdict that holds, whatever else goes wrong", async () => {
  const told = { committed: 0, aborted: 0 };
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed += 1) {
    const schedule = orphaned(seed);
    if (schedule === null) continue;
    let isDown = false;
    const probe: Probe = {
      crashed: (node) => void (isDown ||= node === "C"),
      started: (node) => void (isDown &&= node !== "C"),
      answered: (_id, { outcome }, to) => {
        if (isDown && to === "elsewhere" && (outcome === "committed" || outcome === "aborted")) told[outcome] += 1;
      },
    };
    const { violations } = await runSchedule(schedule, { probes: [probe] });
    expect(violations, `seed ${seed}`).toEqual([]);
  }
  expect(told.committed).toBeGreaterThan(20);
  expect(told.aborted).toBeGreaterThan(20);
});
