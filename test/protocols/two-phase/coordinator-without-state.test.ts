/** How a coordinator answers about an id of which it has no state (protocols §0.5, §A.2, §A.10). */

import { describe, expect, test } from "vitest";
import { heuristicRow } from "../../../protocols/heuristic.ts";
import { decisionOfRow, reportText, type Decision, type Input, type NoStateReason } from "../../../protocols/index.ts";
import {
  ack,
  applied,
  closed,
  commit,
  descriptor,
  env,
  fresh,
  id,
  inquire,
  line,
  machinesOf,
  operator,
  timeout,
  yes,
} from "./lines.ts";

const { coordinator } = machinesOf("2pc");
const meets = (absence: NoStateReason, input: Input) => coordinator.stepWithoutState(env("C"), id, absence, input);
const does = (absence: NoStateReason, input: Input) => line(coordinator, meets(absence, input));
const lost: NoStateReason = { kind: "lost" };
const foreign: NoStateReason = { kind: "foreign" };
const text = reportText("mixed", "the disk is gone");
const contradicted = (decision: Decision): NoStateReason => ({
  kind: "closed",
  closed: heuristicRow({ decision, reason: null, detail: "" }, ["P", "Q"], [{ from: "Q", text }]),
});

describe("a branch in doubt is told the decision of the outcome row", () => {
  test.each([
    ["an abort, also if the row names the branch", closed("aborted", ["P", "Q"]), "abort"],
    ["an abort that another branch has contradicted", contradicted("abort"), "abort"],
    ["a commit that another branch has contradicted", contradicted("commit"), "commit"],
  ])("%s", (_, absence, decision) => expect(does(absence, inquire("P"))).toBe(`${decision}→P ⇒ forgotten`));
});

test("an aborted row without a reason is an abort, for branches and for clients", () => {
  const row = {
    outcome: "aborted",
    reason: null,
    detail: "",
    result: null,
    participants: ["P"],
    until: "retention",
  } as const;
  expect(decisionOfRow(row)).toBe("abort");
  expect(does({ kind: "closed", closed: row }, inquire("P"))).toBe("abort→P ⇒ forgotten");
  expect(meets({ kind: "closed", closed: row }, { kind: "ask", reply: 1 }).effects).toMatchObject([
    { answer: { outcome: "aborted", reason: "PRESUMED" } },
  ]);
});

test("a late YES for another coordinator's id gets no decision and raises no alarm", () => {
  expect(does(foreign, yes("P"))).toBe("ignored late-vote");
});

test.each([foreign, fresh])("a heuristic report for an id that it never gave out leaves no row: $kind", (absence) => {
  expect(does(absence, ack("P", "commit", text))).toBe("ignored late-acknowledgement");
});

test("a report is recorded once, also where several branches have reported", () => {
  const { outcome } = meets(contradicted("commit"), ack("P", "commit", text)).closed!;
  for (const from of ["P", "Q"])
    expect(does({ kind: "closed", closed: outcome }, ack(from, "commit", text))).toBe("ignored late-acknowledgement");
});

test("a message that only participants get raises an alarm", () => {
  expect(does(lost, commit)).toBe("alarm impossible-message ⇒ forgotten");
});

describe("an operator", () => {
  test.each(["cancel", "force-commit", "force-abort"] as const)(
    "is told the outcome after a %s, which does not acknowledge a heuristic row",
    (act) => {
      expect(does(contradicted("commit"), operator(act))).toBe("reply committed ⇒ forgotten");
      expect(does(contradicted("commit"), operator(act, null))).toBe("ignored already-decided");
    },
  );

  test.each([
    ["no row", lost, "aborted"],
    ["an ordinary row", closed("committed", ["P"]), "committed"],
  ])("acknowledges nothing where there is %s", (_, absence, outcome) => {
    expect(does(absence, operator("acknowledge"))).toBe(`reply ${outcome} ⇒ forgotten`);
    expect(does(absence, operator("acknowledge", null))).toBe("ignored nothing-to-do");
  });

  test("acknowledges a heuristic row also without waiting for a reply", () => {
    expect(does(contradicted("commit"), operator("acknowledge", null))).toBe("end(heuristic)*, forget→Q ⇒ forgotten");
  });
});

test.each<[string, Input, string]>([
  [
    "a commit request for which nobody waits",
    { kind: "start", descriptor: descriptor(["P", "Q"]), reply: null, cancelled: null },
    "already-decided",
  ],
  ["a timer", timeout("vote"), "late-timeout"],
  ["a link that is back", { kind: "suspicion", node: "P", suspected: false }, "nothing-to-do"],
  ["a resource's result", applied, "late-resource-result"],
])("%s does not bring a finished transaction back", (_, input, ignored) => {
  expect(meets(closed("committed"), input)).toEqual({ state: null, ignored });
});
