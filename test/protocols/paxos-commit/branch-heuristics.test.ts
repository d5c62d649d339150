/** A branch that an operator ended, or that could not apply its commit (protocols §0.4, §A.10), also after a restart. */

import { describe, expect, test } from "vitest";
import { abort, applied, commit, damaged, message, operator, reads, timeout } from "../two-phase/lines.ts";
import { branch, prepare, prepared, preparing, restart, up, watermark, type Events, type Row } from "./steps.ts";

const forget = message("C", { kind: "forget" });
const unanswered = timeout("decision");
const outsideWrite = { kind: "alarm", alarm: "outside-write", detail: "row 1" };
const forcedAbort: Events = [...prepared, operator("force-abort", null)];
const forcedCommit: Events = [...prepared, operator("force-commit", null)];
const asksC = "outcome-request→C, timer decision ⇒ heuristic";

describe("a commit that can't be applied", () => {
  const failed: Events = [...prepared, commit, damaged];
  const report = { to: "C", body: { kind: "ack", decision: "commit", heuristic: "rolled back: row 1" } };

  test("is forced and reported as a rollback, and the branch stops asking", () => {
    const { records, sends, effects, timers } = branch.step(failed);
    expect(records).toEqual([{ record: { kind: "damaged", decision: "commit", detail: "row 1" }, force: true }]);
    expect(sends).toEqual([report]);
    expect(effects).toEqual([outsideWrite]);
    expect(timers).toEqual([{ cancel: "decision" }]);
  });

  describe.each([
    ["at first", failed],
    ["after a restart", [...failed, restart]],
  ] as const)("%s", (_when, before) => {
    test("a copy of the commit gets the report again", () => {
      expect(branch.does([...before, commit])).toBe("ack(heuristic)→C ⇒ heuristic");
      expect(branch.step([...before, commit]).sends).toEqual([report]);
    });

    test.each<Row>([
      ["an abort is a second decision", [abort], "alarm second-decision ⇒ heuristic"],
      ["FORGET ends the branch and frees its locks", [forget], "end(heuristic)*, resource abort ⇒ forgotten"],
      ["a copy of Prepare gets no vote", [prepare()], "ignored late-prepare"],
      ["nobody is asked for the decision", [unanswered], "ignored late-timeout"],
    ])("%s", (_rule, events, does) => {
      expect(branch.does([...before, ...events])).toBe(does);
    });
  });

  test("a restart takes the locks and raises the alarm again", () => {
    expect(branch.does([...failed, restart])).toBe("resource adopt, alarm outside-write ⇒ heuristic");
    expect(branch.step([...failed, restart]).effects).toContainEqual(outsideWrite);
  });
});

describe("an operator's act", () => {
  test.each<Row>([
    [
      "is answered",
      [...prepared, operator("force-abort")],
      "heuristic*, resource abort, alarm heuristic, reply pending, timer decision ⇒ heuristic",
    ],
    [
      "leaves the resource alone if nothing was written",
      [...preparing, reads, operator("force-commit", null)],
      "heuristic*, alarm heuristic, timer decision ⇒ heuristic",
    ],
    ["is not acknowledged as a commit when it is applied", [...forcedCommit, applied], " ⇒ heuristic"],
    ["does not stop the requests for the decision", [...forcedAbort, unanswered], asksC],
    ["nor the request when the coordinator is back", [...forcedAbort, up("C")], asksC],
    ["ends the votes to an acceptor that is back", [...forcedAbort, up("A1")], "ignored nothing-to-do"],
    ["ends the votes for a copy of Prepare", [...forcedAbort, prepare()], "ignored late-prepare"],
    ["is kept at a FORGET before the decision", [...forcedAbort, forget], "ignored nothing-to-do"],
    ["is kept when the id is closed", [...forcedAbort, watermark], "ignored nothing-to-do"],
    [
      "ends like any commit if that was decided",
      [...forcedCommit, applied, commit],
      "end(committed)*, ack→C ⇒ forgotten",
    ],
    [
      "is shown again after a restart, and the branch asks without a vote",
      [...forcedAbort, restart],
      "outcome-request→C, alarm heuristic, timer decision ⇒ heuristic",
    ],
  ])("%s", (_rule, events, does) => {
    expect(branch.does(events)).toBe(does);
  });

  test("is restored with its reason", () => {
    expect(branch.view([...forcedCommit, restart]).heuristic).toEqual({
      did: "commit",
      report: "committed: the disk is gone",
    });
  });

  test("is repeated after a restart at a database that may have missed it", () => {
    expect(branch.does([...forcedCommit, restart], { sharesLog: false })).toBe(
      "outcome-request→C, resource adopt, resource commit, alarm heuristic, timer decision ⇒ heuristic",
    );
  });
});

describe("a forced commit that can't be applied", () => {
  const failed: Events = [...forcedCommit, damaged];

  test("is recorded, but not reported before there is a decision", () => {
    expect(branch.does(failed)).toBe("damaged*, alarm outside-write ⇒ heuristic");
    expect(branch.step(failed).timers ?? []).toEqual([]);
  });

  describe.each([
    ["at first", failed],
    ["after a restart", [...failed, restart, up("C")]],
  ] as const)("%s", (_when, before) => {
    test.each<Row>([
      ["the branch goes on asking", [up("C")], asksC],
      ["it agrees with an abort", [abort], "end(aborted)*, ack(abort)→C, resource abort ⇒ forgotten"],
      ["it contradicts a commit", [commit], "told*, ack(heuristic)→C, alarm heuristic, timer decision ⇒ heuristic"],
    ])("%s", (_rule, events, does) => {
      expect(branch.does([...before, ...events])).toBe(does);
    });
  });
});

describe("an act that the decision contradicts", () => {
  const told: Events = [...forcedCommit, applied, abort];

  describe.each([
    ["at first", told],
    ["after a restart", [...told, restart]],
  ] as const)("%s", (_when, before) => {
    test.each<Row>([
      ["a copy of the decision gets the report, without a write", [abort], "ack(heuristic)→C ⇒ heuristic"],
      ["the other decision is an alarm", [commit], "alarm second-decision ⇒ heuristic"],
      ["FORGET ends the branch", [forget], "end(heuristic)* ⇒ forgotten"],
      ["only the decision timer repeats the report", [timeout("idle")], "ignored late-timeout"],
    ])("%s", (_rule, events, does) => {
      expect(branch.does([...before, ...events])).toBe(does);
    });
  });

  test("a restart sends the report and raises the alarm again", () => {
    expect(branch.does([...told, restart])).toBe("ack(heuristic)→C, alarm heuristic, timer decision ⇒ heuristic");
  });
});
