/** Compared subjects get equal time in alternating order, and a warm-up is no part of the results. */

import { expect, test } from "vitest";
import { inTurns, runRounds } from "../../../../lab/bench/harness/rounds.ts";
import type { Loop } from "../../../../lab/bench/load/drive.ts";

test.each([
  { subjects: ["a", "b"], round: 1, turns: "a 50+400, b 50+400, b 5+400, a 5+400" },
  { subjects: ["a", "b"], round: 2, turns: "b 50+400, a 50+400, a 5+400, b 5+400" },
  { subjects: ["a"], round: 1, turns: "a 50+800" },
])("$subjects in round $round take the turns $turns", async ({ subjects, round, turns }) => {
  const taken: string[] = [];
  const begin = async (name: string) => ({
    takeTurn: async ({ warmUpMs, measureMs }: Loop) => void taken.push(`${name} ${warmUpMs}+${measureMs}`),
    finish: () => name,
  });
  const plan = { round, seconds: 0.8, turnMs: 400, concurrency: 1, warmUpMs: () => [50, 5] as const };
  expect(await inTurns(subjects, begin, plan)).toEqual(subjects);
  expect(taken.join(", ")).toBe(turns);
});

test.each([
  [1, [0, 1, 2]],
  [0, [1, 2]],
])("with a warm-up of %d s the rounds %j run, and only those from 1 count", async (warmUpSeconds, expected) => {
  const ran: number[] = [];
  const run = async (round: number): Promise<number[]> => {
    ran.push(round);
    return [round];
  };
  const steps = [{ title: "step", run }];
  expect(await runRounds({ rounds: 2, warmUpSeconds, progress: () => undefined }, steps, steps)).toEqual([1, 2]);
  expect(ran).toEqual(expected);
});
