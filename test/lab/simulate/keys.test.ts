import { expect, test } from "vitest";
import { runSchedule } from "../../../lab/simulate/run.ts";
import { drawSchedule } from "../../../lab/simulate/schedule/schedule.ts";

test("a repeated request may stay unknown where its only participant is retired before it answers", async () => {
  const schedule = drawSchedule("2pc", 848_230_936, { workload: "messages" });
  expect(schedule.faults).toContainEqual(expect.objectContaining({ kind: "retired", node: "P1" }));
  expect((await runSchedule(schedule)).violations).toEqual([]);
});
