/** The judges see every planted bug in the schedule of a kept seed, which the shipped machines pass. */
import { expect, test } from "vitest";
import type { Bug } from "../../../lab/bugs/bug.ts";
import { bugs, withBug } from "../../../lab/bugs/plant.ts";
import { takeoverBugs } from "../../../lab/bugs/takeovers.ts";
import { found, type RuleName } from "../../../lab/simulate/checks/judges.ts";
import { runSchedule } from "../../../lab/simulate/run.ts";
import { drawSchedule } from "../../../lab/simulate/schedule/schedule.ts";
import type { Schedule } from "../../../lab/simulate/schedule/scheduled.ts";
import { runTakeovers } from "../../../lab/takeovers/index.ts";
import { inCi } from "../../support/counts.ts";
import { keptSeed } from "../../lab/kept-seeds.ts";

function scheduleOf({ protocol, mixed, workload, faults }: Bug, seed: number): Schedule {
  return drawSchedule(mixed === true ? "mixed" : protocol, seed, {
    ...(workload && { workload }),
    ...(faults && { faults }),
  });
}

/** The first of these rules that the schedule of a seed breaks with the bug. */
function brokenBy(bug: Bug, rules: readonly RuleName[], seed: number): Promise<RuleName | null> {
  return withBug(bug.name, bug.mixed === true ? "mixed" : bug.protocol, async (options) => {
    const { violations } = await runSchedule(scheduleOf(bug, seed), { ...options, until: rules });
    return found(violations, rules)?.rule ?? null;
  });
}

test("there are at least thirty, and their names differ", () => {
  expect(new Set(bugs.map(({ name }) => name)).size).toBe(bugs.length);
  expect(bugs.length).toBeGreaterThanOrEqual(30);
});

// Those of the explorer are found in explore/planted.test.ts.
test.each(bugs.filter(({ foundBy }) => foundBy === undefined))("$name: $what", async (bug) => {
  const expectSeen = async (name: string, rules: readonly RuleName[]): Promise<void> => {
    const seed = await keptSeed("bugs", name, async (each) => (await brokenBy(bug, rules, each)) !== null);
    const { violations } = await runSchedule(scheduleOf(bug, seed));
    expect(violations, `seed ${seed} without the bug`).toEqual([]);
  };
  await expectSeen(bug.name, bug.seenBy);
  if (bug.writeAhead === true) await expectSeen(`${bug.name}, write-ahead`, ["write-ahead"]);
});

/** By seed. Several bugs share one, and a run takes half a second. */
const withoutBug = new Map<number, Awaited<ReturnType<typeof runTakeovers>>>();

test.runIf(inCi).each(takeoverBugs)("$name: $what", async ({ name, planted, seenBy }) => {
  const seed = await keptSeed("takeovers", name, async (each) => {
    const { violations } = await runTakeovers(each, { planted, until: seenBy });
    return violations.some(({ rule }) => seenBy.includes(rule));
  });
  const result = withoutBug.get(seed) ?? (await runTakeovers(seed));
  withoutBug.set(seed, result);
  expect(result.violations, `seed ${seed} without the bug`).toEqual([]);
});
