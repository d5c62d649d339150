/** Which timers a coordinator follows, and what it sends again when a link is back (protocols §A.3, §A.16-2). */

import { describe, expect, test } from "vitest";
import { AssertionError, type Input } from "../../../protocols/index.ts";
import {
  ack,
  applied,
  at,
  begin,
  env,
  type Event,
  fresh,
  id,
  line,
  machinesOf,
  message,
  none,
  run,
  start,
  timeout,
  yes,
} from "./lines.ts";

const { coordinator } = machinesOf("2pc");
const after = (...events: readonly Event[]) => run(coordinator, "C", events);
const back = (node: string): Input => ({ kind: "suspicion", node, suspected: false });
const collecting = [begin("P", "Q"), yes("P")];
const committing = [...collecting, yes("Q")];
const initiated = at(fresh, start(["P", "Q"], "P"));
const handedOver = [begin("P", "L"), yes("P"), message("L", { kind: "vote", vote: "last", result: none })];

describe("a link is back", () => {
  test.each<[string, readonly Event[], string]>([
    ["a branch that has not voted is asked again", [...collecting, back("Q")], "prepare→Q ⇒ preparing"],
    ["a branch that has voted is not", [...collecting, back("P")], "ignored nothing-to-do"],
    ["a node without a branch is not", [...collecting, back("X")], "ignored nothing-to-do"],
    ["the initiator gets its last work again", [initiated, back("P")], "last-work→P ⇒ preparing"],
    ["no other branch is asked before the initiator has voted", [initiated, back("Q")], "ignored nothing-to-do"],
    ["a branch that has acknowledged is not told again", [...committing, ack("P"), back("P")], "ignored nothing-to-do"],
    [
      "the last resource is asked for its result",
      [...handedOver, back("L")],
      "resolve-one-phase→L, timer one-phase ⇒ preparing",
    ],
    ["another branch's link does not hasten that question", [...handedOver, back("P")], "ignored nothing-to-do"],
  ])("%s", (_, events, does) => expect(line(coordinator, after(...events))).toBe(does));

  test("under presumed commit the initiator gets PREPARE again, and never its last work", () => {
    const presuming = machinesOf("2pc-presumed-commit").coordinator;
    expect(line(presuming, run(presuming, "C", [initiated, back("P")]))).toBe("prepare→P ⇒ preparing");
  });

  test("after a restart only the branches of the commit record are told", () => {
    const { state } = coordinator.restore(env("C"), id, [{ kind: "commit", participants: ["P"] }]);
    expect(line(coordinator, run(coordinator, "C", [back("P")], state))).toBe("commit→P ⇒ committing");
    expect(line(coordinator, run(coordinator, "C", [back("Q")], state))).toBe("ignored nothing-to-do");
  });
});

describe("timers", () => {
  test.each([
    ["acknowledgement", "votes are collected", collecting],
    ["one-phase", "votes are collected", collecting],
    ["acknowledgement", "the last resource decides", handedOver],
    ["one-phase", "acknowledgements are collected", committing],
  ] as const)("the %s timer does nothing while %s", (timer, _, events) => {
    expect(line(coordinator, after(...events, timeout(timer)))).toBe("ignored late-timeout");
  });

  test.each([
    ["the decision", "vote", committing],
    ["the hand-over to the last resource", "vote", handedOver],
    [
      "the result of the last resource",
      "one-phase",
      [...handedOver, message("L", { kind: "one-phase-result", outcome: "committed", result: none })],
    ],
  ] as const)("%s cancels the %s timer", (_, timer, events) => {
    expect(after(...events).timers).toContainEqual({ cancel: timer });
  });
});

test.each<[Input, string]>([
  [applied, "late-resource-result"],
  [{ kind: "closed" }, "nothing-to-do"],
])("an input that is meant for participants keeps the votes: %j", (input, ignored) => {
  const { state } = after(...collecting);
  expect(coordinator.step(env("C"), state, input)).toEqual({ state, ignored });
});

test("recovery stops at a record of three-phase commit instead of sending a decision", () => {
  const record = { kind: "precommit", election: { round: 1, node: "C" }, participants: ["P"] } as const;
  const restore = () => coordinator.restore(env("C"), id, [record]);
  expect(restore).toThrow(AssertionError);
  expect(restore).toThrow("precommit is no record of two-phase commit");
});
