/** One submit with a key: how long each attempt may take, when it is tried again, and which answer counts. */

import { expect, test } from "vitest";
import { UNAPPLIED } from "../../../../coordinator/transactions/applied-answers.ts";
import { NemconError } from "../../../../runtime/errors/index.ts";
import { DOWN, KeyedRunner, resultOf, SILENT, stored, UNUSED } from "./keyed-runner.ts";
import { aborted, COMMITTED, VOTE_MS } from "./stage.ts";

const withResults = (...nodes: string[]) => ({
  ...COMMITTED,
  results: new Map(nodes.map((node) => [node, resultOf(node)])),
});

test.for([
  [1_000, Infinity, 750],
  [10_000, Infinity, 9_500],
  [0, Infinity, VOTE_MS - 500],
  [1_000, 400, 300],
  [1, Infinity, 1],
] as const)(
  "of %d ms, with a patience of %d, the attempt gets %d: the rest is for asking",
  async ([timeoutMs, patienceMs, ms]) => {
    const runner = new KeyedRunner();
    await runner.timeline.run(77);
    runner.submit({ timeoutMs, patienceMs, id: "chosen" });
    expect(runner.tries).toMatchObject([{ call: { id: "chosen", timeoutMs: ms, patienceMs: ms } }]);
  },
);

test.for([
  withResults("a", "b"),
  { outcome: "pending", state: "preparing", participants: [] },
  { outcome: "not-mine" },
  { outcome: "unknown" },
] as const)("$outcome is told without a question", (answer) => {
  const runner = new KeyedRunner();
  const told = runner.submit();
  runner.end(answer);
  expect([told, runner.reads]).toEqual([[{ ...answer, id: "t1" }], []]);
});

test("results that a commit lacks are asked for, and what it knows itself is kept", () => {
  const runner = new KeyedRunner();
  const told = runner.submit();
  runner.says = { a: UNUSED, b: runner.used("b") };
  runner.end({ ...withResults("a"), heuristic: true });
  expect(told).toEqual([{ ...withResults("a", "b"), heuristic: true, id: "t1" }]);
});

test("a commit whose results nobody has is still a commit", () => {
  const runner = new KeyedRunner();
  const told = runner.submit();
  runner.says = { a: UNUSED, b: UNUSED };
  runner.end(COMMITTED);
  expect(told).toEqual([{ ...COMMITTED, id: "t1" }]);
});

test.for([
  [COMMITTED, "t1"],
  [aborted("KEY_USED"), "first"],
  [{ outcome: "forgotten" }, "first"],
] as const)("a request that was carried out waits for the results of a slow participant: %#", async ([answer, id]) => {
  const runner = new KeyedRunner();
  const told = runner.submit({ timeoutMs: 60_000 });
  runner.says = { a: runner.used("a"), b: SILENT };
  runner.end(answer);
  await runner.timeline.run(6_000);
  runner.says = { a: runner.used("a"), b: runner.used("b") };
  await runner.timeline.run(6_400);
  expect(told).toEqual([{ ...withResults("a", "b"), id }]);
});

test("the results of a participant that is down are waited for 5 seconds from the submit", async () => {
  const runner = new KeyedRunner();
  await runner.timeline.run(10_000);
  const told = runner.submit({ timeoutMs: 60_000 });
  runner.says = { a: runner.used("a"), b: DOWN };
  await runner.timeline.run(14_975);
  runner.end(aborted("KEY_USED"));
  expect(told).toEqual([]);
  await runner.timeline.run(15_000);
  expect(told).toEqual([{ ...withResults("a"), detail: UNAPPLIED, id: "first" }]);
});

test("a key in progress is tried again under new ids, with pauses that double up to 400 ms, while time is left", async () => {
  const runner = new KeyedRunner();
  runner.atSubmit = aborted("KEY_IN_PROGRESS");
  const told = runner.submit({ timeoutMs: 1_575, id: "chosen" });
  await runner.timeline.run(2_000);
  expect(runner.tries.map(({ atMs }) => atMs)).toEqual([0, 25, 75, 175, 375, 775, 1_175]);
  expect(runner.tries[1]?.call.id).toBeNull();
  expect([told, runner.reads]).toEqual([[{ ...aborted("KEY_IN_PROGRESS"), id: "t7" }], []]);
});

test("a key that has expired between its refusal and the question is tried again", async () => {
  const runner = new KeyedRunner();
  const told = runner.submit();
  runner.says = { a: UNUSED, b: UNUSED };
  runner.end(aborted("KEY_USED"));
  await runner.timeline.run(25);
  expect([told, runner.tries.length]).toEqual([[], 2]);
});

test.for([
  ["another request has left", stored(["first", Uint8Array.of(9), resultOf("a"), null]), SILENT],
  ["can't be known any more", stored([null, null, null, null]), stored([null, null, null, null])],
] as const)("an abort stands against what %s", ([, a, b]) => {
  const runner = new KeyedRunner();
  const told = runner.submit();
  runner.says = { a, b };
  runner.end(aborted("CONSTRAINT"));
  expect(told).toEqual([{ ...aborted("CONSTRAINT"), id: "t1" }]);
});

test.for([
  ["is told once one denies the key", UNUSED, { reason: "CONSTRAINT" }],
  ["is never told if all stay silent", SILENT, { reason: "KEY_IN_PROGRESS", participant: "a" }],
] as const)("an abort about which participants are silent %s", async ([, later, answer]) => {
  const runner = new KeyedRunner();
  const told = runner.submit();
  runner.says = { a: SILENT, b: SILENT };
  runner.end(aborted("CONSTRAINT"));
  expect(told).toEqual([]);
  runner.says = { a: SILENT, b: later };
  await runner.timeline.run(1_000);
  expect(told).toMatchObject([answer]);
  expect(runner.tries).toHaveLength(1);
});

function refusedAgain(thrown: Error) {
  const runner = new KeyedRunner();
  const told = runner.submit();
  runner.end(aborted("KEY_IN_PROGRESS"));
  runner.atSubmit = thrown;
  return runner.timeline.run(25).then(() => told);
}

test("a refused further attempt gives the known answer, unless the coordinator stops or has a defect", async () => {
  expect(await refusedAgain(new NemconError("OVERLOADED", ""))).toMatchObject([{ reason: "KEY_IN_PROGRESS" }]);
  expect(await refusedAgain(new NemconError("SHUTTING_DOWN", ""))).toEqual([]);
  await expect(refusedAgain(new TypeError("defect"))).rejects.toThrow(TypeError);
});

function hashOf(nodes: string, statement?: string): string {
  const runner = new KeyedRunner();
  runner.submit({}, nodes.split(""), statement);
  return Buffer.from(runner.payload).toString("hex");
}

test("a request's hash has 16 bytes, and depends on its work and participants but not on their order", () => {
  expect(hashOf("abc")).toHaveLength(32);
  expect(new Set(["abc", "acb", "bac", "bca", "cab", "cba"].map((nodes) => hashOf(nodes))).size).toBe(1);
  expect(new Set([hashOf("ab"), hashOf("ac"), hashOf("ab", "DELETE")]).size).toBe(3);
});
