/** What the engine asserts about the steps of state machines. */
import { expect, test } from "vitest";
import type { LogRecord, Step } from "../../../protocols/index.ts";
import { checkStep } from "../../../runtime/engine/turn/contract.ts";
import type { Instance } from "../../../runtime/engine/instance.ts";

const state = { phase: "collecting" };
const instance: Instance = {
  id: "C.0001.00000001",
  protocol: "2pc",
  state,
  ended: false,
  records: [],
  sequence: 0,
  timers: [],
  sinceMs: 0,
  began: 0,
};
const outcome = {
  outcome: "aborted",
  reason: "TIMEOUT",
  detail: "",
  result: null,
  participants: [],
  until: "closed",
} as const;

test.each<[string, Step<unknown, LogRecord>]>([
  ["an ignored input that changes the state", { state: {}, ignored: "late-vote" }],
  ["an ignored input that sends", { state, ignored: "late-vote", sends: [] }],
  ["an outcome row of a transaction that goes on", { state, closed: { outcome, force: false } }],
  ["a timer that ends before it begins", { state, timers: [{ set: "vote", minMs: 2, maxMs: 1 }] }],
  ["a timer without an end", { state, timers: [{ set: "vote", minMs: 2, maxMs: Infinity }] }],
])("refused: %s", (_what, step) => {
  expect(() => checkStep(instance, step)).toThrow("C.0001.00000001: ");
});

test("after a transaction's end, inputs are only ignored", () => {
  const ended = { ...instance, ended: true, state: null };
  expect(() => checkStep(ended, { state: null, sends: [] })).toThrow("after the transaction's end");
  checkStep(ended, { state: null, ignored: "late-vote" });
});

test("allowed: timers that are set and cancelled, and an outcome row at the end", () => {
  const timers = [{ set: "vote", minMs: 1, maxMs: 1 }, { cancel: "vote" }] as const;
  expect(() => checkStep(instance, { state, timers })).not.toThrow();
  expect(() => checkStep(instance, { state: null, closed: { outcome, force: true } })).not.toThrow();
});
