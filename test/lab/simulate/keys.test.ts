import { expect, test } from "vitest";
import { runSchedule } from "../../../lab/simulate/run.ts";
import { drawSchedule } from "../../../lab/simulate/schedule/schedule.ts";

test("a repeated request may stay unknown where its only participant is retired before it answers", async () => {
  const schedule = drawSchedule("2pc", 848_230_936, { workload: "messages" });
  expect(schedule.faults).toContainEqual(expect.objectContaining({ kind: "retired", node: "P1" }));
  expect((await runSchedule(schedule)).violations).toEqual([]);
});

test("a transaction may abort for a retired participant after all faults have stopped", async () => {
  const schedule = drawSchedule("2pc", 314_336_715, { workload: "messages" });
  expect(schedule.faults).toContainEqual(expect.objectContaining({ kind: "retired", node: "P3" }));
  expect((await runSchedule(schedule)).violations).toEqual([]);
});

test("a key stays free of an aborted branch whose records the journal carries forward", async () => {
  const schedule = drawSchedule("3pc", 848_230_760, { workload: "messages" });
  expect(schedule.setup.journalBytes).toBeGreaterThan(0);
  expect((await runSchedule(schedule)).violations).toEqual([]);
});

test("a pause that outlasts all other faults is still a cause for an abort at its participant", async () => {
  const { violations } = await runSchedule(drawSchedule("2pc-presumed-commit", 601_105_393, { workload: "messages" }));
  expect(violations).toEqual([]);
});

test("a busy participant goes on when all faults stop, so that no later transaction aborts", async () => {
  const schedule = drawSchedule("2pc-presumed-commit", 783_288_462);
  expect(schedule.faults).toContainEqual(expect.objectContaining({ kind: "busy", node: "P1" }));
  expect((await runSchedule(schedule)).violations).toEqual([]);
});

test("a function with a key is told why it has aborted, though participants wait for no lock", async () => {
  const schedule = drawSchedule("2pc", 505_148, { workload: "messages", storage: "shared-journals" });
  expect([schedule.setup.lockWaitMs, schedule.keyed.some(({ isFunction }) => isFunction)]).toEqual([0, true]);
  expect((await runSchedule(schedule)).violations).toEqual([]);
});

test("a failure while a function's value is sent ends its commit", async () => {
  const schedule = drawSchedule("2pc", 335_025_507, { workload: "messages" });
  expect(schedule.keyed.some(({ isFunction }) => isFunction)).toBe(true);
  expect((await runSchedule(schedule)).violations).toEqual([]);
});

test("a restarted coordinator lists a commit whose branch is lost with a retired participant", async () => {
  const schedule = drawSchedule("paxos-commit-fast", 335_025_532, { workload: "messages" });
  expect(schedule.faults).toContainEqual(expect.objectContaining({ kind: "retired", node: "P1" }));
  expect((await runSchedule(schedule)).violations).toEqual([]);
});
