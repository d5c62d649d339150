/** Several callers with the same key: who shares a transaction, and for whom the request is tried anew. */

import { expect, test } from "vitest";
import { NemconError } from "../../../../runtime/errors/index.ts";
import { limits } from "../../../../runtime/values/index.ts";
import { KeyedRunner, UNUSED } from "./keyed-runner.ts";
import { aborted, KEY } from "./stage.ts";

const UNKNOWN = { outcome: "unknown" } as const;

/** No participant knows the key. */
function withUnusedKey(): KeyedRunner {
  const runner = new KeyedRunner();
  runner.says = { a: UNUSED, b: UNUSED };
  return runner;
}

test("the same request shares the transaction under way, and after its answer gets a new one", () => {
  const runner = new KeyedRunner();
  const told = [runner.submit(), runner.submit()];
  runner.end(UNKNOWN);
  expect(told).toEqual([[{ ...UNKNOWN, id: "t1" }], [{ ...UNKNOWN, id: "t1" }]]);
  runner.submit();
  expect(runner.tries).toHaveLength(2);
});

test("a request that was answered at once is not waited for", () => {
  const runner = new KeyedRunner();
  runner.atSubmit = UNKNOWN;
  expect([runner.submit(), runner.submit()]).toMatchObject([[{ id: "t1" }], [{ id: "t2" }]]);
});

test("another caller, key or work has a transaction of its own, and does not displace the first", () => {
  const runner = new KeyedRunner();
  runner.submit();
  runner.submit({ key: { ...KEY, caller: "bob" } });
  runner.submit({ key: { ...KEY, key: "other" } });
  runner.submit({}, ["a", "b"], "DELETE");
  runner.end(UNKNOWN);
  runner.submit();
  expect(runner.tries).toHaveLength(4);
});

test("repeats that wait are bounded, and one more is told that the outcome is not known", () => {
  const runner = new KeyedRunner();
  const told = Array.from({ length: 1 + limits.waitingRetries }, () => runner.submit({}, []));
  expect(told.flat()).toEqual([]);
  expect(runner.submit({}, [])).toMatchObject([{ outcome: "aborted", reason: "KEY_IN_PROGRESS", id: "t1" }]);
});

test("after a timeout the request is tried for the caller with the most time, if that is more than a pause", () => {
  const runner = withUnusedKey();
  const told = [1_000, 2_000, 4_000, 1_025, 3_000].map((timeoutMs) => runner.submit({ timeoutMs }));
  runner.end(aborted("TIMEOUT"));
  expect(told.map((answers) => answers.length)).toEqual([1, 0, 0, 1, 0]);
  expect(runner.tries[1]?.call.timeoutMs).toBe(3_500);
  runner.submit();
  runner.end(aborted("TIMEOUT"));
  expect(told.map((answers) => answers.map(({ id }) => id))).toEqual([["t1"], ["t2"], ["t2"], ["t1"], ["t2"]]);
  expect(runner.tries).toHaveLength(2);
});

test("more time does not help against another abort", () => {
  const runner = withUnusedKey();
  const told = [runner.submit(), runner.submit({ timeoutMs: 4_000 })];
  runner.end(aborted("CONSTRAINT"));
  expect(told).toMatchObject([[{ reason: "CONSTRAINT" }], [{ reason: "CONSTRAINT" }]]);
});

function refusedAnew(thrown: Error) {
  const runner = withUnusedKey();
  runner.submit();
  const told = runner.submit({ timeoutMs: 4_000 });
  runner.atSubmit = thrown;
  runner.end(aborted("TIMEOUT"));
  runner.atSubmit = null;
  return { runner, told };
}

test("if the new attempt is refused, the patient caller gets the known answer and the key is free", () => {
  const { runner, told } = refusedAnew(new NemconError("OVERLOADED", ""));
  expect(told).toMatchObject([{ reason: "TIMEOUT", id: "t1" }]);
  runner.submit();
  expect(runner.tries).toHaveLength(2);
  expect(() => refusedAnew(new TypeError("defect"))).toThrow(TypeError);
});

test.for([
  ["is not told that it is forgotten", false, 2],
  ["is told that it was carried out", true, 1],
] as const)("a caller that comes after the question for the key %s", ([, isUsed, tries]) => {
  const runner = new KeyedRunner();
  const outcome = isUsed ? "committed" : "forgotten";
  const first = runner.submit();
  runner.end({ outcome: "forgotten" });
  const late = runner.submit();
  for (const read of runner.reads) read.tell(isUsed ? runner.used(read.at) : UNUSED);
  expect([first, late]).toMatchObject([[{ outcome }], isUsed ? [{ outcome }] : []]);
  expect(runner.tries).toHaveLength(tries);
});

test("a key in progress denies nothing, so all callers without more time are told it as it is", () => {
  const runner = new KeyedRunner();
  const told = [runner.submit({ timeoutMs: 20 }), runner.submit({ timeoutMs: 20 })];
  runner.end(aborted("KEY_IN_PROGRESS"));
  expect(told.flat()).toEqual([1, 2].map(() => ({ ...aborted("KEY_IN_PROGRESS"), id: "t1" })));
});
