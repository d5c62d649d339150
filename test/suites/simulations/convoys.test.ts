/** Convoys in the simulator, with and without keys. test/suites/simulations/bugs.test.ts has their planted bugs. */

import { expect, test } from "vitest";
import type { Coordinator } from "../../../coordinator/coordinator.ts";
import { runBatch } from "../../../lab/simulate/batch.ts";
import { runSchedule } from "../../../lab/simulate/run.ts";
import { drawSchedule } from "../../../lab/simulate/schedule/schedule.ts";
import { byTier, firstSeed } from "../../support/counts.ts";

test.each([
  ["2pc", "external-databases"],
  ["2pc", "shared-journals"],
  ["paxos-commit", "external-databases"],
  ["mixed", "external-databases"],
] as const)("%s over %s: the rules hold under all faults", async (protocol, storage) => {
  const started: Coordinator[] = [];
  const schedules = byTier({ quick: 6, ci: 6, soak: 300 });
  const { broken } = await runBatch(
    { protocol, storage, seed: firstSeed, schedules, workload: "convoys" },
    { planted: { changeCoordinator: (each) => void started.push(each) } },
  );
  expect(broken, `nemcon simulate --workload convoys --protocol ${protocol} --storage ${storage}`).toEqual([]);
  expect(started.some(({ runner }) => runner.convoys.counts.committed > 0)).toBe(true);
});

test("a participant that dies while its shared journal forces an abort may prepare on a late copy", async () => {
  const schedule = drawSchedule("2pc", 826_833_866, { workload: "convoys", storage: "shared-journals" });
  expect((await runSchedule(schedule)).violations).toEqual([]);
});
