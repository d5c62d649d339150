/** What participants are asked about a key, and what follows from their answers. */

import { expect, test } from "vitest";
import { AT_HOME } from "../../../../coordinator/transactions/sessions.ts";
import { NemconError } from "../../../../runtime/errors/index.ts";
import { packResults, unpackWork } from "../../../../runtime/values/index.ts";
import { DOWN, KeyedRunner, noAnswer, resultOf, SILENT, stored, UNUSED } from "./keyed-runner.ts";
import { KEY, settled } from "./stage.ts";

const HASH = Uint8Array.of(7, 7);
const used = (node: string) => stored(["first", HASH, resultOf(node), "42"]);

function asked(how: "ask" | "recall", says: KeyedRunner["says"]) {
  const runner = new KeyedRunner();
  runner.says = says;
  return settled<unknown>(runner.keyed[how](KEY, Object.keys(says), 100));
}

test.for([
  [99.9, 99],
  [-5, 1],
] as const)("a question goes under the caller's name, and within %d ms it has %d", ([withinMs, timeoutMs]) => {
  const { keyed, reads } = new KeyedRunner();
  void keyed.ask(KEY, ["a"], withinMs);
  expect(reads).toMatchObject([{ at: "a", caller: "ann", timeoutMs }]);
  expect(reads.map(({ work }) => unpackWork(work).heading)).toEqual([{ kind: "recall", ...KEY }]);
});

test("the results of all participants are put together, whatever request has left them", async () => {
  const results = new Map(["a", "c"].map((node) => [node, resultOf(node)]));
  expect(await asked("ask", { a: used("a"), b: UNUSED, c: used("c") })).toEqual({
    used: { transaction: "first", value: "42", results },
    unused: ["b"],
    missing: null,
  });
});

test("a key's home has no results of a branch, and a key without a value gives none", async () => {
  const found = await asked("recall", { a: stored(["first", AT_HOME, resultOf("a"), null]) });
  expect(found).toEqual({ transaction: "first", value: "", results: new Map() });
});

test.for([
  [null, HASH, HASH, null],
  ["first", null, HASH, null],
  ["first", HASH, null, null],
])("a row that lacks a part proves neither that the key was used nor that it was not: %#", async (row) => {
  expect(await asked("ask", { a: stored(row), b: UNUSED })).toEqual({ used: null, unused: ["b"], missing: null });
  expect(await asked("recall", { a: stored(row), b: used("b") })).toMatchObject({ transaction: "first" });
});

test("a key is unused where there is no result, and nobody knows it if nobody is asked", async () => {
  expect(await asked("ask", { a: { kind: "done", result: packResults([]) } })).toMatchObject({ unused: ["a"] });
  expect(await asked("ask", {})).toEqual({ used: null, unused: [], missing: null });
  expect(await asked("recall", { a: UNUSED })).toBeNull();
});

test.for([
  [DOWN, { reason: "PARTICIPANT_UNREACHABLE", isDown: true, isSilent: false }],
  [SILENT, { isDown: false, isSilent: true }],
  [noAnswer("STATEMENT_FAILED"), { reason: "OPERATION_FAILED", isDown: false, isSilent: false }],
  [new NemconError("OVERLOADED", "why"), { reason: "OVERLOADED", isDown: false, isSilent: false }],
] as const)("a missing answer says whether its participant is down or silent: %#", async ([a, missing]) => {
  expect(await asked("ask", { a })).toMatchObject({
    used: null,
    missing: { participant: "a", why: "why", ...missing },
  });
});

test("of several missing answers, one that may come soon counts", async () => {
  for (const says of [
    { a: DOWN, b: SILENT },
    { b: SILENT, a: DOWN },
  ])
    expect(await asked("ask", says)).toMatchObject({ missing: { participant: "b" } });
});

test("a recall fails if an answer is missing, unless another participant knows the key", async () => {
  await expect(asked("recall", { a: UNUSED, b: DOWN })).rejects.toMatchObject({
    reason: "PARTICIPANT_UNREACHABLE",
    retryAfterMs: 1_000,
  });
  expect(await asked("recall", { a: used("a"), b: DOWN })).toMatchObject({ transaction: "first" });
});

test.for(["it is slow", "bank: it is slow"])("the error names the participant once: %j", async (why) => {
  await expect(asked("recall", { bank: noAnswer("TIMEOUT", why) })).rejects.toThrow("carried out: bank: it is slow.");
});

test("a defect is not taken for a missing answer", async () => {
  await expect(asked("ask", { a: new TypeError("defect") })).rejects.toThrow(TypeError);
});
