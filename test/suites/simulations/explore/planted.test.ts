/**
 * Planted bugs that have a small model of their own are found in it, by `nemcon explore --bug NAME` as well; the shipped
 * machines keep every rule there as far.
 */

import { describe, expect, test } from "vitest";
import { withinBudgets } from "../../../../lab/explore/machines/budgets.ts";
import { exploreMachines } from "../../../../lab/explore/machines/index.ts";
import { bugNamed, bugs, plantedModel } from "../../../../lab/bugs/plant.ts";
import { byTier, inSoak } from "../../../support/counts.ts";

/** What is broken first, among how many states, and after how many steps. */
type Found = readonly [bug: string, rule: string, distinct: number, steps: number];

const found: readonly Found[] = [
  ["s0-naive-timeouts", "agreement", 1072, 11],
  ["s2-unlocked-recovery", "agreement", 2905, 8],
  ["s3-without-coordinator", "agreement", 1362, 7],
  ["s4-no-abdication", "agreement", 45_919, 11],
  ["plain-precommit-unforced", "client truth", 4453, 9],
  ["precommit-unforced", "client truth", 580, 7],
  ["elected-unforced", "agreement", 107_597, 14],
  ["voter-without-record", "collected once, no alarm", 5371, 8],
  ["early-attempt-acknowledgement", "agreement", 1025, 8],
  ["small-quorum", "agreement", 679, 8],
  ["no-quorum-of-states", "agreement", 1311, 9],
  ["reused-election", "agreement", 165, 8],
  ["star-ignored", "client truth", 618_481, 25],
  ["acceptance-without-promise", "collected once, no alarm", 10_784, 9],
  ["vote-after-promise", "collected once, no alarm", 12_627, 9],
  ["yes-without-look", "commit validity", 14_328, 8],
  ["yes-before-record", "commit validity", 27_229, 9],
  ["ordinary-record-ahead", "commit validity", 24_836, 9],
];

test("all that have such a model are here", () => {
  expect(found.map(([name]) => name).toSorted()).toEqual(
    bugs
      .filter(({ explored }) => explored !== undefined)
      .map(({ name }) => name)
      .toSorted(),
  );
});

/** 20,000 states take about a second. */
const MOST_STATES = byTier({ quick: 12_000, ci: 200_000, soak: Infinity });

describe.each(found.filter(([, , distinct]) => distinct < MOST_STATES))("%s", (name, rule, distinct, steps) => {
  const bug = bugNamed(name);

  test("is found", async () => {
    const exploration = await exploreMachines(plantedModel(bug), { untilBroken: true });
    expect(exploration).toMatchObject({ distinct, stopped: "broken" });
    expect(exploration.violations[0]).toMatchObject({ rule, trace: { length: steps + 1 } });
  });

  test("is not where the machines are those that ship", async () => {
    const { votes = ["yes"], ...budgets } = bug.explored ?? {};
    const shipped = withinBudgets(bug.protocol, budgets, { votes });
    const states = inSoak ? distinct : Math.min(distinct, 30_000);
    expect((await exploreMachines(shipped, { states })).violations).toEqual([]);
  });
});
