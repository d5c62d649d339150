/** How a branch asks for the decision, learns it and follows it (protocols §C.3), with a state and without one. */

import { describe, expect, test } from "vitest";
import type { Input } from "../../../protocols/index.ts";
import { abort, active, applied, at, closed, commit, message, reads, timeout } from "../two-phase/lines.ts";
import {
  accepted,
  around,
  ask,
  bothPrepared,
  branch,
  by,
  down,
  foreign,
  forgotten,
  group,
  lost,
  membership,
  nack,
  otherMembers,
  over,
  pending,
  prepare,
  prepared,
  preparing,
  redo,
  request,
  restart,
  start,
  times,
  up,
  watermark,
  type Events,
  type Row,
} from "./steps.ts";

const unanswered = timeout("decision");
const committing: Events = [...prepared, commit];
const readOnly: Events = [...preparing, reads];
const asks = (node: string): string => `outcome-request→${node}, timer decision ⇒ in-doubt`;
const forget = message("C", { kind: "forget" });

describe("whom a branch in doubt asks", () => {
  test("every coordinator in turn, its own first", () => {
    const asked = [1, 2, 3, 4].map(
      (count) => branch.step([...prepared, ...Array<Input>(count).fill(unanswered)]).sends,
    );
    const body = { kind: "outcome-request", membership };
    expect(asked).toEqual(["C", "C2", "C3", "C"].map((to) => [{ to, body }]));
  });

  test.each<Row>([
    [
      "another coordinator again, once that has answered",
      [...prepared, unanswered, unanswered, pending("C2"), unanswered],
      asks("C2"),
    ],
    ["another one next, if its own has no link", [...prepared, down("C"), unanswered], asks("C2")],
    ["its own at once, when that is back", [...prepared, unanswered, unanswered, up("C")], asks("C")],
    ["its own at once, when the id is closed", [...prepared, watermark], asks("C")],
    ["nobody when another coordinator is back", [...prepared, up("C2")], "ignored nothing-to-do"],
    ["nobody at the idle timer", [...prepared, timeout("idle")], "ignored late-timeout"],
  ])("%s", (_rule, events, does) => {
    expect(branch.does(events)).toBe(does);
  });
});

describe("how long it waits", () => {
  const twice: Events = [...prepared, unanswered, unanswered];

  test.each([
    ["twice as long after each request", twice, 4],
    ["the first wait again when its coordinator is back", [...twice, up("C")], 1],
    ["the first wait again when the id is closed", [...twice, watermark], 1],
    ["the first wait again after a restart", [...twice, restart], 1],
    ["a quarter of it when its coordinator's link goes down", [...twice, down("C")], 1 / 4],
  ] as const)("%s", (_rule, events, factor) => {
    expect(branch.step(events).timers).toEqual([around("decision", factor * times.decisionMs)]);
  });
});

describe("the acceptors' reports", () => {
  const refusal = { Q: "aborted" } as const;

  test.each<Row>([
    [
      "a chosen refusal aborts the branch",
      [...prepared, accepted("A1", refusal), accepted("A2", refusal)],
      "end(aborted)*, ack(abort)→C, resource abort ⇒ forgotten",
    ],
    [
      "one for other members does not count",
      [...prepared, accepted("A1"), accepted("A2", bothPrepared, { membership: otherMembers })],
      "ignored late-acceptance",
    ],
    ["one of * does not count", [...prepared, accepted("A1", {}, { membership: null })], "ignored late-acceptance"],
    ["none counts before the vote", [...preparing, accepted("A1")], "ignored late-acceptance"],
    ["none counts after the decision", [...committing, accepted("A1")], "ignored late-acceptance"],
  ])("%s", (_rule, events, does) => {
    expect(branch.does(events)).toBe(does);
  });
});

describe("the decision", () => {
  const aborted = "end(aborted)*, ack(abort)→C, resource abort ⇒ forgotten";

  test.each<Row>([
    ["an abort ends an active branch", [...active, abort], aborted],
    ["an abort ends a preparing branch", [...preparing, abort], aborted],
    ["an abort undoes nothing if nothing was written", [...readOnly, abort], "end(aborted)*, ack(abort)→C ⇒ forgotten"],
    ["a commit of an active branch is an alarm", [...active, commit], "alarm impossible-message ⇒ active"],
    ["a commit of a preparing branch is an alarm", [...preparing, commit], "alarm impossible-message ⇒ preparing"],
    ["a second commit is not applied again", [...committing, commit], "ignored late-decision"],
    ["an abort after the commit is an alarm", [...committing, abort], "alarm second-decision ⇒ committing"],
    [
      "a commit is acknowledged to the leader that sent it",
      [...prepared, message("C2", { kind: "decision", decision: "commit" }), applied],
      "end(committed)*, ack→C2 ⇒ forgotten",
    ],
  ])("%s", (_rule, events, does) => {
    expect(branch.does(events)).toBe(does);
  });
});

describe("after a restart", () => {
  test("a branch takes its locks from its redo, and commits through the resource", () => {
    expect(branch.step([...prepared, restart]).effects).toEqual([
      { kind: "resource", request: { act: "adopt", redo } },
    ]);
    expect(branch.does([...prepared, restart, commit])).toBe("resource commit ⇒ committing");
  });

  test("a branch that wrote nothing votes again, and leaves the resource alone", () => {
    expect(branch.does([...readOnly, restart])).toBe(`phase-2a→A1, phase-2a→A2, ${asks("C")}`);
    expect(branch.does([...readOnly, restart, commit])).toBe("end(committed)*, ack→C ⇒ forgotten");
  });
});

describe("inputs that change nothing", () => {
  test.each<Row>([
    ["a start", [...prepared, start()], "ignored nothing-to-do"],
    ["a PENDING that was not asked for", [...prepared, pending("C")], "ignored decision-pending"],
    ["a FORGET in doubt", [...prepared, forget], "ignored nothing-to-do"],
    ["a result of a commit that was not requested", [...prepared, applied], "ignored late-resource-result"],
    ["a closed id during the commit", [...committing, watermark], "ignored nothing-to-do"],
    ["the decision timer during the commit", [...committing, unanswered], "ignored late-timeout"],
    ["the coordinator's link during the commit", [...committing, up("C")], "ignored nothing-to-do"],
    ["the coordinator's link during work", [...active, down("C")], "ignored nothing-to-do"],
    ["a message for a leader raises an alarm", [...prepared, request("Q")], "alarm impossible-message ⇒ in-doubt"],
  ])("%s", (_rule, events, does) => {
    expect(branch.does(events)).toBe(does);
  });
});

describe("what a branch shows", () => {
  test("a caller is told its state", () => {
    expect(branch.answers([...prepared, ask])).toEqual([
      { outcome: "pending", state: "in-doubt", participants: ["P", "Q"] },
    ]);
  });

  test("the acceptors' links matter only while it is in doubt", () => {
    expect(branch.view(prepared).others).toEqual(group.acceptors);
    expect(branch.view(preparing).others).toEqual([]);
  });

  test("its coordinator stays the same when another one decides", () => {
    expect(branch.view(active).coordinator).toBe("C");
    expect(branch.view([...prepared, message("C2", { kind: "decision", decision: "commit" })]).coordinator).toBe("C");
  });
});

describe("without a state", () => {
  const done = closed("committed");
  const alarm = "alarm impossible-message ⇒ forgotten";

  test.each<Row>([
    ["a NACK is ignored", [at(done, nack("A1", by("L")))], "ignored outbid"],
    ["a FORGOTTEN is ignored", [at(done, over("A1", "commit"))], "ignored late-decision"],
    ["a PENDING is ignored", [at(done, pending("C"))], "ignored decision-pending"],
    ["a FORGET is ignored", [at(done, forget)], "ignored nothing-to-do"],
    ["a heuristic row answers no Prepare", [at(closed("heuristic"), prepare())], "ignored late-prepare"],
    ["a read-only row answers no Prepare", [at(closed("read-only"), prepare())], "ignored late-prepare"],
    ["a decision below the watermark is acknowledged", [at(forgotten, commit)], "ack→C ⇒ forgotten"],
    ["a decision for a lost id is an alarm", [at(lost, commit)], alarm],
    ["a decision for a foreign id is an alarm", [at(foreign, abort)], alarm],
    ["a message for a leader is an alarm", [at(done, request("Q"))], alarm],
  ])("%s", (_rule, events, does) => {
    expect(branch.does(events)).toBe(does);
  });

  test("a heuristic row answers the decision with its report", () => {
    expect(branch.bodies([at(closed("heuristic", [], "rolled back: why"), commit)])).toEqual([
      { kind: "ack", decision: "commit", heuristic: "rolled back: why" },
    ]);
  });
});
