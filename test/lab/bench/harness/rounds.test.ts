/** Compared subjects get equal time in alternating order, and a warm-up is no part of the results. */

import { expect, test } from "vitest";
import { inTurns, runRounds } from "../../../../lab/bench/harness/rounds.ts";
import type { Loop } from "../../../../lab/bench/load/drive.ts";
import { EarlyEnd } from "../../../../lab/bench/harness/early-end.ts";

function stageOf(interrupted = new Promise<never>(() => undefined)) {
  const earlyEnd = new EarlyEnd(new AbortController().signal);
  return { rounds: 2, warmUpSeconds: 0, progress: () => undefined, earlyEnd, interrupted };
}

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
  expect(await runRounds({ ...stageOf(), warmUpSeconds }, steps, steps)).toEqual([1, 2]);
  expect(ran).toEqual(expected);
});

test("rounds that lose a process keep their results, and nothing runs afterwards", async () => {
  const lost = Promise.withResolvers<never>();
  const run = async (round: number) =>
    round === 1 ? [round] : new Promise<never>(() => lost.reject(new Error("lost")));
  const stage = stageOf(lost.promise);
  expect(await runRounds(stage, [{ title: "step", run }])).toEqual([1]);
  expect([stage.earlyEnd.why, await stage.earlyEnd.attempt(async () => "later")]).toEqual([
    expect.stringContaining("(lost)"),
    null,
  ]);
  await expect(runRounds(stageOf(lost.promise), [{ title: "step", run: () => run(2) }])).rejects.toThrow("lost");
});
