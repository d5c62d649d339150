// The three-phase participant (protocols §B.1, §B.10): its vote, its rows, and a decision that it announces.

import { describe, expect, test } from "vitest";
import type { Input } from "../../../protocols/index.ts";
import {
  abort,
  ack,
  active,
  applied,
  can,
  cannot,
  commit,
  damaged,
  inDoubt,
  inquire,
  item,
  machinesOf,
  message,
  none,
  operator,
  prepare,
  reads,
  resource,
  start,
  timeout,
  token,
  work,
} from "../two-phase/lines.ts";
import {
  accepted,
  answers,
  ask,
  decides,
  down,
  forms,
  NONE,
  of,
  preabort,
  refused,
  report,
  request,
  type Row,
  sent,
  Site,
  up,
} from "./sites.ts";

const both = ["P", "Q"];
const mine = of(2, "P");
const idClosed: Input = { kind: "closed" };
const forget = message("C", { kind: "forget" });
const preparing = [...active, prepare(token, 1)];
const learnsCommit = [...inDoubt, timeout("decision"), report("Q", mine, "committed")];
const commits = [...learnsCommit, applied];
const aborts = [...inDoubt, timeout("decision"), report("Q", mine, "aborted")];

describe.each(forms)("a participant of %s", (protocol) => {
  const P = new Site(protocol, "P");

  describe("before its vote", () => {
    const undone = "end(aborted), resource abort ⇒ forgotten";
    test.each<Row>([
      ["does further work", [...active, item(2, token)], "resource work, timer idle ⇒ active"],
      ["prepares once for two requests", [...preparing, prepare(token, 1)], "ignored late-prepare"],
      ["takes no vote of the resource that it did not ask for", [...active, can], "ignored late-resource-result"],
      [
        "acknowledges ABORT after a forced row",
        [...active, abort],
        "end(aborted)*, ack(abort)→C, resource abort ⇒ forgotten",
      ],
      ["never follows COMMIT", [...active, commit], "alarm impossible-message ⇒ active"],
      [
        "aborts on PREABORT, forced, also while it prepares",
        [...preparing, preabort("Q", of(2, "Q"))],
        "end(aborted)*, state-report→Q, resource abort ⇒ forgotten",
      ],
      ["aborts when its id is closed", [...active, idClosed], undone],
      ["aborts when its id is closed while it prepares", [...preparing, idClosed], undone],
      ["does not abort for a link that goes down", [...active, down("C")], "ignored nothing-to-do"],
      ["sends nothing over a link that is back", [...active, up("C")], "ignored nothing-to-do"],
      ["ignores a start", [...active, start(both)], "ignored nothing-to-do"],
    ])("%s", (_rule, events, does) => {
      expect(P.does(events)).toBe(does);
    });
  });

  describe("with its vote", () => {
    const result = new Uint8Array([4, 2]);
    const voted = [...preparing, resource({ kind: "prepared", vote: "yes", redo: work, result })];

    test("forces all that a restart needs", () => {
      const record = { kind: "prepare", coordinator: "C", participants: both, token, redo: work, result };
      expect(P.after(voted).records).toEqual([{ record, force: true }]);
    });

    test("repeats the results with a repeated YES, also after a restart", () => {
      const vote = [{ to: "C", body: { kind: "vote", vote: "yes", result } }];
      expect(P.after([...voted, prepare(token, 1)]).sends).toEqual(vote);
      expect(P.after([prepare(token, 1)], P.restartedAfter(voted).state).sends).toEqual(vote);
    });

    test("gives the resource's reason for a NO, and keeps it in its row", () => {
      const step = P.after([...preparing, cannot]);
      expect(step.sends).toMatchObject([{ body: { vote: "no", reason: "CONSTRAINT" } }]);
      expect(step.closed?.outcome).toMatchObject({ reason: "CONSTRAINT", participants: both });
    });

    test("takes no locks and applies nothing after a restart, if it only read", () => {
      expect(P.after([...preparing, reads]).records).toMatchObject([{ record: { redo: none } }]);
      const restored = P.restartedAfter([...preparing, reads]);
      expect(restored.effects).toEqual([]);
      expect(P.does([commit], restored.state)).toBe("end(committed)*, ack→C ⇒ forgotten");
    });

    test("takes its locks from the redo after a restart, and applies the commit", () => {
      const restored = P.restartedAfter(voted);
      expect(restored.effects).toEqual([{ kind: "resource", request: { act: "adopt", redo: work } }]);
      expect(P.does([commit], restored.state)).toBe("resource commit ⇒ committing");
    });

    test("shows that it is in doubt, and with whom", () => {
      expect(answers(P.after([...voted, ask]))).toEqual([
        { outcome: "pending", state: "in-doubt", participants: both },
      ]);
      expect(machinesOf(protocol).participant.view(P.after(voted).state)).toEqual({
        state: "in-doubt",
        participants: both,
        coordinator: "C",
      });
    });

    test.each<Row>([
      ["takes no commit of the resource before the decision", [...inDoubt, applied], "ignored late-resource-result"],
      ["does not forget on FORGET", [...inDoubt, forget], "ignored nothing-to-do"],
      ["applies a repeated COMMIT once", [...inDoubt, commit, commit], "ignored late-decision"],
      ["finishes its commit although the id is closed", [...inDoubt, commit, idClosed], "ignored nothing-to-do"],
      ["asks nobody while it commits", [...inDoubt, down("Q"), commit, up("Q")], "ignored nothing-to-do"],
    ])("%s", (_rule, events, does) => {
      expect(P.does(events)).toBe(does);
    });
  });

  describe("that announces the decision", () => {
    test.each<Row>([
      ["waits for every site", [...commits, ack("C")], " ⇒ committing"],
      ["counts a repeated acknowledgement once", [...commits, ack("C"), ack("C")], "ignored late-acknowledgement"],
      [
        "repeats it to the sites that have not acknowledged",
        [...commits, ack("C"), timeout("acknowledgement")],
        "commit→Q, timer acknowledgement ⇒ committing",
      ],
      ["repeats it to a site that is back, and to no other", [...aborts, up("Q")], "abort→Q ⇒ aborting"],
      ["does not repeat it to a site that knows it", [...commits, ack("Q"), up("Q")], "ignored nothing-to-do"],
      ["does not repeat it over a link that is down", [...commits, down("Q")], "ignored nothing-to-do"],
      ["stops when the id is closed", [...commits, idClosed], "end(committed) ⇒ forgotten"],
      ["acknowledges the same decision", [...aborts, decides("Q", "abort")], "ack(abort)→Q ⇒ aborting"],
      ["raises an alarm for the other decision", [...aborts, commit], "alarm second-decision ⇒ aborting"],
      ["ignores a state", [...commits, report("C", mine, "waiting")], "ignored late-report"],
      ["ignores an accepted attempt", [...commits, accepted("C", mine)], "ignored late-acknowledgement"],
      ["ignores a refusal", [...commits, refused("Q", of(3, "Q"))], "ignored late-refusal"],
      ["raises an alarm for INQUIRE", [...commits, inquire("Q")], "alarm impossible-message ⇒ committing"],
    ])("%s", (_rule, events, does) => {
      expect(P.does(events)).toBe(does);
    });

    test.each([
      ["commit", commits, "committed", null],
      ["abort", aborts, "aborted", "TIMEOUT"],
    ] as const)("reports its %s, and keeps it until the id is closed", (decision, events, outcome, reason) => {
      expect(P.after(events).records).toEqual([
        { record: { kind: "decided", decision, participants: both, reason, detail: "" }, force: true },
      ]);
      expect(sent(P.after([...events, request("Q", of(3, "Q"))]))).toEqual([`state-report(3Q, ${outcome})→Q`]);
      expect(P.after([...events, ack("C", decision), ack("Q", decision)]).closed).toMatchObject({
        outcome: { outcome, reason, participants: both, until: "closed" },
        force: false,
      });
    });
  });

  describe("whose commit could not be applied", () => {
    const follows = [...inDoubt, commit, damaged];
    const leads = [...learnsCommit, damaged];
    const announced = [...leads, ack("C"), ack("Q")];

    test.each<Row>([
      [
        "still announces the commit as a leader",
        leads,
        "decided*, damaged*, commit→C, commit→Q, alarm outside-write, timer acknowledgement ⇒ committing",
      ],
      ["stays for an operator after the last acknowledgement", announced, " ⇒ heuristic"],
      ["stops repeating the decision then", [...announced, timeout("acknowledgement")], "ignored late-timeout"],
      ["stays although the id is closed", [...leads, idClosed], "ignored nothing-to-do"],
      ["ignores an acknowledgement if it did not lead", [...follows, ack("Q")], "ignored late-acknowledgement"],
      ["raises an alarm for ABORT", [...follows, abort], "alarm second-decision ⇒ heuristic"],
      ["frees its locks on FORGET", [...follows, forget], "end(heuristic)*, resource abort ⇒ forgotten"],
    ])("%s", (_rule, events, does) => {
      expect(P.does(events)).toBe(does);
    });

    test("reports the decision to a site that asks, not what it did", () => {
      expect(sent(P.after([...follows, request("Q", NONE)]))).toEqual(["state-report(0, committed)→Q"]);
    });

    test.each([
      ["a follower", follows, []],
      ["a leader", leads, ["commit→C", "commit→Q"]],
    ])("has its locks, its alarm and its report again after a restart as %s", (_role, events, messages) => {
      const restored = P.restartedAfter(events);
      expect(sent(restored)).toEqual(messages);
      expect(restored.effects).toEqual([
        { kind: "resource", request: { act: "adopt", redo: work } },
        { kind: "alarm", alarm: "outside-write", detail: "row 1" },
      ]);
      expect(P.after([commit], restored.state).sends).toMatchObject([{ body: { heuristic: "rolled back: row 1" } }]);
    });
  });

  describe("that an operator ended", () => {
    const ended = [...inDoubt, operator("force-abort")];
    const told = [...ended, commit];

    test.each<Row>([
      [
        "frees its read locks on a forced abort, and answers nobody if nobody waits",
        [...preparing, reads, operator("force-abort", null)],
        "heuristic*, resource abort, alarm heuristic, timer decision ⇒ heuristic",
      ],
      [
        "asks when its id is closed",
        [...ended, idClosed],
        "state-request→C, state-request→Q, timer decision ⇒ heuristic",
      ],
      ["asks a site that is back", [...ended, down("Q"), up("Q")], "state-request→Q ⇒ heuristic"],
      [
        "counts no states for an election that it had begun",
        [...inDoubt, timeout("decision"), operator("force-abort"), report("Q", mine, "waiting")],
        "ignored late-report",
      ],
      ["sends its report to no peer that is back", [...told, up("Q")], "ignored nothing-to-do"],
      ["sends its report over no link that is down", [...told, down("C")], "ignored nothing-to-do"],
      ["ignores a state once it knows the decision", [...told, report("Q", NONE, "committed")], "ignored late-report"],
      ["ignores an acknowledgement then", [...told, accepted("Q")], "ignored late-acknowledgement"],
    ])("%s", (_rule, events, does) => {
      expect(P.does(events)).toBe(does);
    });

    test("reports an abort that contradicts it as aborted", () => {
      const events = [...inDoubt, operator("force-commit"), applied, abort, request("Q", NONE)];
      expect(sent(P.after(events))).toEqual(["state-report(0, aborted)→Q"]);
    });

    test("names the sender of a second decision in its alarm", () => {
      expect(P.after([...told, decides("Q", "abort")]).effects).toEqual([
        { kind: "alarm", alarm: "second-decision", detail: "Q sent abort after commit" },
      ]);
    });

    test("asks nothing of the resource after a restart, if it only read", () => {
      const { effects } = P.restartedAfter([...preparing, reads, operator("force-commit")]);
      expect(effects).toMatchObject([{ kind: "alarm", alarm: "heuristic" }]);
    });
  });
});
