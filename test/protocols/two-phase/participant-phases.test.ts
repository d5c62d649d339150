/** Inputs that meet a branch in another phase than the usual one (protocols §A.4, §A.8, §A.10). */

import { describe, expect, test } from "vitest";
import { AssertionError, type Input } from "../../../protocols/index.ts";
import {
  abort,
  active,
  applied,
  at,
  can,
  commit,
  damaged,
  env,
  type Event,
  fresh,
  id,
  inDoubt,
  line,
  machinesOf,
  message,
  none,
  operator,
  prepare,
  resource,
  run,
  timeout,
  token,
  work,
  yes,
} from "./lines.ts";

const { participant } = machinesOf("2pc");
const after = (...events: readonly Event[]) => run(participant, "P", events);
const commitOnePhase = message("C", { kind: "commit-one-phase", token, workCount: 1, work: null });
const resolve = message("C", { kind: "resolve-one-phase" });
const peerSays = (answer: "commit" | "abort"): Input => message("Q", { kind: "decision-reply", answer });

const preparing = [...active, prepare(token, 1)];
const alone = [...active, commitOnePhase];
const last = [...preparing, resource({ kind: "prepared", vote: "yes", redo: work, result: none, isLast: true })];
const committing = [...inDoubt, commit];
const broken = [...committing, damaged];
const forced = [...inDoubt, operator("force-abort")];
const contradicted = [...forced, commit];

type Row = readonly [rule: string, events: readonly Event[], expected: string];
const does = (events: readonly Event[]) => line(participant, after(...events));

describe("a request", () => {
  test.each<Row>([
    ["PREPARE does not prepare twice", [...preparing, prepare(token, 1)], "ignored late-prepare"],
    ["PREPARE gets no YES after an operator's abort", [...forced, prepare(token, 1)], "ignored late-prepare"],
    ["COMMIT_1P does not prepare twice", [...alone, commitOnePhase], "ignored late-prepare"],
    ["COMMIT_1P does not commit a branch in doubt", [...inDoubt, commitOnePhase], "ignored late-prepare"],
    [
      "RESOLVE_1P aborts a one-phase branch that still works",
      [...alone, resolve],
      "end(aborted)*, result(aborted)→C, resource abort ⇒ forgotten",
    ],
    [
      "RESOLVE_1P aborts no branch that was asked to vote",
      [...preparing, resolve],
      "alarm impossible-message ⇒ preparing",
    ],
    ["RESOLVE_1P aborts no branch in doubt", [...inDoubt, resolve], "alarm impossible-message ⇒ in-doubt"],
    ["RESOLVE_1P aborts no commit under way", [...alone, can, resolve], "alarm impossible-message ⇒ committing"],
    ["a message for coordinators raises an alarm", [...inDoubt, yes("Q")], "alarm impossible-message ⇒ in-doubt"],
  ])("%s", (_, events, expected) => expect(does(events)).toBe(expected));
});

describe("ABORT", () => {
  test.each<Row>([
    ["before the vote leaves a forced tombstone", [...preparing, abort], "end(aborted)*, resource abort ⇒ forgotten"],
    ["does not end a branch that decides alone", [...alone, abort], "alarm impossible-message ⇒ preparing"],
    ["does not undo a commit under way", [...committing, abort], "alarm second-decision ⇒ committing"],
    ["does not end a damaged branch", [...broken, abort], "alarm second-decision ⇒ heuristic"],
  ])("%s", (_, events, expected) => expect(does(events)).toBe(expected));
});

test.each([
  ["commit", [...active, commit]],
  ["abort", [...alone, abort]],
  ["resolve-one-phase", [...inDoubt, resolve]],
])("the alarm for an impossible %s names it and its sender", (sent, events) => {
  expect(after(...events).effects).toMatchObject([{ detail: expect.stringContaining(`C sent ${sent},`) }]);
});

describe("a peer's decision", () => {
  test.each<Row>([
    ["is not taken before the vote", [...preparing, peerSays("abort")], "ignored decision-pending"],
    ["is not taken by a last resource", [...last, peerSays("abort")], "ignored decision-pending"],
    ["ends a branch whose operator guessed right", [...forced, peerSays("abort")], "end(aborted)* ⇒ forgotten"],
    ["is not needed once the branch was told", [...contradicted, peerSays("commit")], "ignored decision-pending"],
  ])("%s", (_, events, expected) => expect(does(events)).toBe(expected));
});

describe("a late result of the resource", () => {
  test.each<Row>([
    ["gives no second vote", [...inDoubt, can], "ignored late-resource-result"],
    ["commits no branch in doubt", [...inDoubt, applied], "ignored late-resource-result"],
    ["does not damage an operator's abort", [...forced, damaged], " ⇒ heuristic"],
  ])("%s", (_, events, expected) => expect(does(events)).toBe(expected));
});

describe("timers", () => {
  test.each<Row>([
    ["an active branch ignores the decision timer", [...active, timeout("decision")], "ignored late-timeout"],
    ["a last resource ignores the decision timer", [...last, timeout("decision")], "ignored late-timeout"],
    [
      "a heuristic report is not repeated by the idle timer",
      [...contradicted, timeout("idle")],
      "ignored late-timeout",
    ],
  ])("%s", (_, events, expected) => expect(does(events)).toBe(expected));

  test.each([
    ["a NO for missing work", "idle", [...active, prepare(token, 2)]],
    ["the commit of a last resource", "idle", [...last, commitOnePhase]],
    ["damage", "decision", broken],
  ] as const)("%s cancels the %s timer", (_, timer, events) => {
    expect(after(...events).timers).toEqual([{ cancel: timer }]);
  });
});

describe("a closed id", () => {
  test("aborts a branch that has not voted yet", () => {
    expect(line(participant, after(...preparing, { kind: "closed" }))).toBe("end(aborted), resource abort ⇒ forgotten");
  });

  test("makes a branch in doubt ask again with the shortest wait", () => {
    const step = after(...inDoubt, timeout("decision"), timeout("decision"), { kind: "closed" });
    expect(step.timers).toEqual(after(...inDoubt).timers);
  });
});

describe("an operator", () => {
  test.each<Row>([
    ["can't acknowledge a branch in doubt", [...inDoubt, operator("acknowledge")], "reply pending ⇒ in-doubt"],
    ["can't force a branch that has not voted", [...active, operator("force-commit", null)], "ignored nothing-to-do"],
    [
      "ends a damaged branch through the coordinator's FORGET",
      [...broken, message("C", { kind: "forget" })],
      "end(heuristic)*, resource abort ⇒ forgotten",
    ],
  ])("%s", (_, events, expected) => expect(does(events)).toBe(expected));

  test("is shown the state and the participants of a branch", () => {
    const { state } = after(...inDoubt);
    expect(participant.step(env("P"), state, { kind: "ask", reply: 2 })).toEqual({
      state,
      effects: [{ kind: "reply", to: 2, answer: { outcome: "pending", state: "in-doubt", participants: ["P", "Q"] } }],
    });
  });

  test.each([
    ["nothing of a branch in doubt", inDoubt, undefined],
    ["a rollback of a damaged branch", broken, { did: "abort", report: "rolled back: row 1" }],
    ["a forced abort", forced, { did: "abort", report: "rolled back: the disk is gone" }],
    [
      "a forced commit",
      [...inDoubt, operator("force-commit")],
      { did: "commit", report: "committed: the disk is gone" },
    ],
    [
      "a rollback if a forced commit could not be applied",
      [...inDoubt, operator("force-commit"), damaged],
      { did: "abort", report: "rolled back: row 1" },
    ],
  ])("is shown as the heuristic outcome %s", (_, events, heuristic) => {
    expect(participant.view(after(...events).state).heuristic).toEqual(heuristic);
  });
});

test("after all peers were asked, eight are asked at a time, from the ninth after the branch on", () => {
  const participants = Array.from({ length: 21 }, (_, place) => (place === 0 ? "P" : `Q${place}`));
  const request = message("C", { kind: "prepare", participants, token: null, workCount: 0, work });
  const silences = [timeout("decision"), timeout("decision"), timeout("decision")];
  const { sends = [] } = after(at(fresh, request), can, ...silences);
  expect(sends.map(({ to }) => to)).toEqual(["C", ...participants.slice(9, 17)]);
});

test("recovery stops at a record of three-phase commit instead of dropping it", () => {
  const records = after(...inDoubt).records!.map(({ record }) => record);
  const restore = () =>
    participant.restore(env("P"), id, [...records, { kind: "elected", election: { round: 2, node: "Q" } }]);
  expect(restore).toThrow(AssertionError);
});
