/** What participants are asked about a key, and what follows from their answers. */

import { expect, test } from "vitest";
import { AT_HOME } from "../../../../coordinator/transactions/keys/fingerprints.ts";
import type { AbortReason } from "../../../../protocols/index.ts";
import { packResults } from "../../../../runtime/base/values/index.ts";
import type { ScriptedPeer } from "../../stage/peer.ts";
import { Stage } from "../../stage/stage.ts";
import { KEY, resultOf, stored } from "../../stage/values.ts";

const HASH = Uint8Array.of(7, 7);
const used = (node: string) => stored(["first", HASH, resultOf(node), "42"]);

const UNUSED = stored();

type Script = (peer: ScriptedPeer, stage: Stage) => unknown;
const DOWN: Script = ({ node }, stage) => stage.takeDown(node);
const SILENT: Script = (peer) => peer.neverRecalls();
const STOPPING: Script = (_, stage) => void stage.coordinator.drain();
const noAnswer =
  (reason: AbortReason, detail?: string): Script =>
  (peer) =>
    peer.failsRecall(reason, detail);

/** Asks new participants of these names, each of which has a stored result or follows a script. */
async function asked(how: "ask" | "recall", says: Record<string, Uint8Array | Script>) {
  const stage = new Stage();
  for (const [service, said] of Object.entries(says)) {
    const peer = stage.admit(`${service}@2`, { succession: { service, sinceMs: 2 } });
    stage.link(peer.node);
    if (said instanceof Uint8Array) peer.recalls(said);
    else await said(peer, stage);
  }
  return stage.settled<unknown>(stage.coordinator.keyed[how](KEY, Object.keys(says), 100), 100);
}

test.for([
  [99.9, 99],
  [-5, 1],
] as const)("a question goes under the caller's name, and within %d ms it has %d", ([withinMs, timeoutMs]) => {
  const stage = new Stage();
  void stage.coordinator.keyed.ask(KEY, ["a"], withinMs);
  expect(stage.keyQuestions).toMatchObject([{ to: "a@1", heading: KEY, timeoutMs }]);
  expect([...stage.openTransactions.all()]).toMatchObject([{ caller: "ann" }]);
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
  expect(await asked("ask", { a: packResults([]) })).toMatchObject({ unused: ["a"] });
  expect(await asked("ask", {})).toEqual({ used: null, unused: [], missing: null });
  expect(await asked("recall", { a: UNUSED })).toBeNull();
});

test.for([
  [DOWN, { reason: "PARTICIPANT_UNREACHABLE", isDown: true, isSilent: false }],
  [SILENT, { isDown: false, isSilent: true }],
  [noAnswer("STATEMENT_FAILED"), { reason: "OPERATION_FAILED", why: "why", isDown: false, isSilent: false }],
  [STOPPING, { reason: "SHUTTING_DOWN", why: expect.stringContaining("is stopping"), isDown: false, isSilent: false }],
] as const)("a missing answer says whether its participant is down or silent: %#", async ([a, missing]) => {
  expect(await asked("ask", { a })).toMatchObject({
    used: null,
    missing: { participant: "a", ...missing },
  });
});

test("of several missing answers, one that may come soon counts", async () => {
  for (const says of [
    { a: DOWN, b: SILENT },
    { b: noAnswer("TIMEOUT"), a: noAnswer("PARTICIPANT_UNREACHABLE") },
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

test.for(["it is slow", "bank: it is slow", "it is slow."])(
  "the error has one name and one full stop: %j",
  async (why) => {
    await expect(asked("recall", { bank: noAnswer("TIMEOUT", why) })).rejects.toThrow(
      "carried out: bank: it is slow. Send",
    );
  },
);

test("a defect is not taken for a missing answer", async () => {
  const stage = new Stage();
  stage.defect = new TypeError("defect");
  await expect(stage.settled(stage.coordinator.keyed.ask(KEY, ["a"], 100))).rejects.toThrow(TypeError);
});
