/** How a participant answers about an id of which it has no state (protocols §0.3, §A.4, §A.7, §A.8). */

import { describe, expect, test } from "vitest";
import {
  reportText,
  type Input,
  type Message,
  type NoStateReason,
  type OutcomeRow,
  type ProtocolName,
} from "../../../protocols/index.ts";
import {
  abort,
  applied,
  closed,
  commit,
  env,
  fresh,
  id,
  line,
  machinesOf,
  message,
  operator,
  prepare,
  timeout,
  token,
  work,
  yes,
} from "./lines.ts";

const meets = (absence: NoStateReason, input: Input, protocol: ProtocolName = "2pc") =>
  machinesOf(protocol).participant.stepWithoutState(env("P"), id, absence, input);
const does = (absence: NoStateReason, input: Input, protocol: ProtocolName = "2pc") =>
  line(machinesOf(protocol).participant, meets(absence, input, protocol));
const rowOf = (row: Partial<OutcomeRow>): NoStateReason => ({
  kind: "closed",
  closed: { outcome: "committed", reason: null, detail: "", result: null, participants: [], until: "closed", ...row },
});
const beforeStart: NoStateReason = { kind: "fresh" };
const shot = { token: null, workCount: 0, work };
const lastWork = message("C", { kind: "last-work", participants: ["P", "Q"], ...shot });
const resolve = message("C", { kind: "resolve-one-phase" });
const peerAsks = message("Q", { kind: "decision-request" });

describe("work inside the request to vote", () => {
  test.each<[string, Message, object]>([
    [
      "keeps its read locks while other branches may still work",
      { kind: "prepare", participants: ["P", "Q"], ...shot },
      { holds: true, mayBeLast: true },
    ],
    ["need not keep them as the only branch", { kind: "prepare", participants: ["P"], ...shot }, { mayBeLast: true }],
    [
      "need not keep them as the initiator, after which no branch works",
      { kind: "last-work", participants: ["P", "Q"], ...shot },
      { mayBeLast: true },
    ],
    ["need not be made durable in one phase", { kind: "commit-one-phase", ...shot }, { isOnePhase: true }],
  ])("%s", (_, body, options) => {
    expect(meets(fresh, message("C", body)).effects).toEqual([
      { kind: "resource", request: { act: "prepare", work, ...options } },
    ]);
  });

  test("is needed: a PREPARE with neither work nor token gets a NO", () => {
    expect(does(fresh, prepare(null, 0))).toBe("no→C ⇒ forgotten");
  });

  test("gets no unsolicited vote under presumed commit, not even from an outcome row", () => {
    for (const absence of [fresh, closed("read-only")])
      expect(does(absence, lastWork, "2pc-presumed-commit")).toBe("no→C ⇒ forgotten");
  });
});

describe("a late PREPARE", () => {
  test.each(["2pc", "2pc-presumed-commit"] as const)(
    "gets the read-only vote again, with its result: %s",
    (protocol) => {
      expect(meets(rowOf({ outcome: "read-only", result: work }), prepare(token, 1), protocol).sends).toEqual([
        { to: "C", body: { kind: "vote", vote: "read-only", result: work } },
      ]);
    },
  );

  test.each(["committed", "heuristic"] as const)("gets no vote from a branch that ended as %s", (outcome) => {
    expect(does(closed(outcome), prepare(null, 0, work))).toBe("ignored late-prepare");
  });
});

describe("a commit in one phase", () => {
  test.each([
    ["has no work", { ...shot, work: null }, false, "BRANCH_LOST"],
    ["has only the last item of a lost branch", { token, workCount: 1, work }, false, "BRANCH_LOST"],
    ["arrives after its deadline", shot, true, "TIMEOUT"],
  ])("that %s is aborted with a forced row, and the resource hears nothing", (_, fields, expired, reason) => {
    expect(meets(fresh, message("C", { kind: "commit-one-phase", ...fields }, expired))).toMatchObject({
      state: null,
      closed: { outcome: { outcome: "aborted" }, force: true },
      sends: [{ to: "C", body: { kind: "one-phase-result", outcome: "aborted", reason } }],
      effects: [],
    });
  });

  test("does no work for a closed id", () => {
    expect(does({ kind: "forgotten" }, message("C", { kind: "commit-one-phase", ...shot }))).toBe(
      "ignored late-prepare",
    );
  });

  const report = reportText("unknown", "the database was replaced");
  test.each<[string, Partial<OutcomeRow>, object]>([
    ["the result of its commit", { result: work }, { outcome: "committed", result: work }],
    [
      "the reason of its abort",
      { outcome: "aborted", reason: "CONSTRAINT", detail: "a check" },
      { outcome: "aborted", reason: "CONSTRAINT", detail: "a check" },
    ],
    ["the report that nobody knows", { outcome: "heuristic", detail: report }, { outcome: "unknown", report }],
  ])("repeats %s from the outcome row", (_, row, result) => {
    expect(meets(rowOf(row), resolve).sends).toEqual([{ to: "C", body: { kind: "one-phase-result", ...result } }]);
  });
});

describe("a tombstone proves the abort to a peer only if no restart can have lost a vote", () => {
  const peerHears = (absence: NoStateReason, input: Input) =>
    meets({ kind: "closed", closed: meets(absence, input).closed!.outcome }, peerAsks).sends;

  test.each([
    ["an ABORT that overtook its PREPARE", abort],
    ["a PREPARE after its deadline", message("C", { kind: "prepare", participants: ["P", "Q"], ...shot }, true)],
  ])("%s", (_, input) => {
    expect(peerHears(fresh, input)).toMatchObject([{ to: "Q", body: { answer: "abort" } }]);
    expect(peerHears(beforeStart, input)).toMatchObject([{ to: "Q", body: { answer: "unknown" } }]);
  });

  test("a peer's earlier question", () => {
    expect(peerHears(fresh, peerAsks)).toMatchObject([{ to: "Q", body: { answer: "abort" } }]);
  });
});

test.each(["read-only", "heuristic"] as const)("a %s row proves nothing to a peer", (outcome) => {
  expect(does(closed(outcome, ["P", "Q"]), peerAsks)).toBe("reply(unknown)→Q ⇒ forgotten");
});

describe("a decision after an operator has acknowledged the branch", () => {
  test.each([
    ["2pc", "committed", commit, "ack→C ⇒ forgotten"],
    ["2pc", "rolled back", abort, "ignored late-decision"],
    ["2pc-presumed-commit", "committed", commit, "ignored late-decision"],
    ["2pc-presumed-commit", "rolled back", abort, "ack(abort)→C ⇒ forgotten"],
  ] as const)("%s: is answered as usual if it agrees that the branch was %s", (protocol, did, decision, expected) => {
    expect(does(closed("heuristic", [], reportText(did, "by mistake")), decision, protocol)).toBe(expected);
  });
});

describe.each<NoStateReason>([{ kind: "lost" }, { kind: "foreign" }])("for an id that is $kind", (absence) => {
  test("no ABORT is acknowledged", () => {
    expect(does(absence, abort, "2pc-presumed-nothing")).toBe("ignored late-decision");
  });

  test("a COMMIT raises an alarm, and is not acknowledged", () => {
    expect(meets(absence, commit)).toEqual({
      state: null,
      effects: [{ kind: "alarm", alarm: "impossible-message", detail: expect.stringContaining("C sent commit") }],
    });
  });
});

test.each<[string, Input, string]>([
  ["PENDING", message("C", { kind: "pending" }), "decision-pending"],
  ["NOT_MINE", message("C", { kind: "not-mine" }), "not-mine-answer"],
  ["FORGET", message("C", { kind: "forget" }), "nothing-to-do"],
  ["timer", timeout("decision"), "late-timeout"],
  ["act for which no operator waits", operator("force-abort", null), "nothing-to-do"],
  ["result of the resource", applied, "late-resource-result"],
])("a late %s is ignored without an alarm", (_, input, ignored) => {
  expect(meets(closed("committed"), input)).toEqual({ state: null, ignored });
});

test("a message that only coordinators get raises an alarm", () => {
  expect(meets(fresh, yes("Q"))).toEqual({
    state: null,
    effects: [{ kind: "alarm", alarm: "impossible-message", detail: expect.stringContaining("Q sent vote") }],
  });
});
