/** The timers of machines: when they fire, and what replaces or cancels them. */
import { expect, test } from "vitest";
import type { Timer } from "../../../../protocols/index.ts";
import { A, ScriptedNode, viewOf } from "../scripted.ts";

const state = viewOf("active");
const at = (set: Timer, ms: number) => ({ set, minMs: ms, maxMs: ms });
const fired = ({ inputs }: ScriptedNode) => inputs.map(({ input }) => (input.kind === "timeout" ? input.timer : ""));

test("a timer fires once, at a time that is drawn from its range", async () => {
  const node = new ScriptedNode().open();
  await node.pass(1_000);
  // The node draws 0.25.
  await node.take(A, { state, timers: [{ set: "vote", minMs: 80, maxMs: 400 }] });
  await node.pass(159);
  expect(fired(node)).toEqual([]);
  await node.pass(1);
  expect(fired(node)).toEqual(["vote"]);
  await node.pass(1_000);
  expect(fired(node)).toEqual(["vote"]);
});

test("a timer of no time is allowed, and one of less stops the process", async () => {
  const node = new ScriptedNode().open();
  await node.take(A, { state, timers: [at("vote", 0)] });
  expect(fired(node)).toEqual(["vote"]);
  await expect(node.take(A, { timers: [at("vote", -1)] })).rejects.toThrow("without a valid time");
});

test("setting a timer again replaces it, and leaves those of other names", async () => {
  const node = new ScriptedNode().open();
  await node.take(A, { state, timers: [at("vote", 80), at("idle", 160), at("nudge", 240)] });
  await node.take(A, { timers: [at("vote", 320)] });
  await node.pass(1_000);
  expect(fired(node)).toEqual(["idle", "nudge", "vote"]);
});

test("a timer can be cancelled, also after another has fired or was cancelled", async () => {
  const node = new ScriptedNode().open();
  await node.take(A, { state, timers: [at("vote", 80), at("idle", 160), at("nudge", 160), at("flush", 160)] });
  await node.pass(80);
  await node.take(A, { timers: [{ cancel: "ballot" }, { cancel: "idle" }, { cancel: "nudge" }] });
  await node.pass(1_000);
  expect(fired(node)).toEqual(["vote", "flush"]);
});

test("the end of a transaction cancels its timers, also those of its last turn", async () => {
  const node = new ScriptedNode().open();
  await node.take(A, { state, timers: [at("vote", 80), at("nudge", 80)] });
  await node.take(A, { timers: [{ cancel: "nudge" }, { cancel: "ballot" }] });
  await node.take(A, { state: null, timers: [at("idle", 80)] });
  await node.pass(1_000);
  expect(fired(node)).toEqual([]);
});
