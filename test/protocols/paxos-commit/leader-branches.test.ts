/** A leader and its branches: requests to prepare, the decision, acknowledgements, and the row that is left. */

import { describe, expect, test } from "vitest";
import { ack, applied, at, commit, fresh, message, timeout } from "../two-phase/lines.ts";
import {
  aborting,
  accepted,
  around,
  beginning,
  by,
  committing,
  down,
  fastLeader,
  leader,
  lost,
  membership,
  otherMembers,
  over,
  promising,
  request,
  restart,
  start,
  times,
  up,
  voting,
  watermark,
  type Events,
  type Row,
} from "./steps.ts";

const begun = message("A1", { kind: "begin-commit", membership });
const report = "rolled back: the disk is gone";

describe("a branch's link comes back", () => {
  test.each<Row>([
    ["it is asked to prepare again", [...voting, up("Q")], "paxos-prepare→Q ⇒ preparing"],
    [
      "also if another has voted",
      [...voting, accepted("A1", { P: "prepared" }), up("Q")],
      "paxos-prepare→Q ⇒ preparing",
    ],
    ["not if it has voted", [...voting, accepted("A1"), up("Q")], "ignored nothing-to-do"],
    ["not during a ballot", [...promising, up("Q")], "ignored nothing-to-do"],
    ["not by a leader that only recovers", [at(lost, request("P")), up("Q")], "ignored nothing-to-do"],
    ["a node without a branch is not asked", [...voting, up("R")], "ignored nothing-to-do"],
    ["the initiator gets its last work again", [...beginning, up("P")], "paxos-last-work→P ⇒ preparing"],
    ["the initiator is not asked during a ballot", [...beginning, timeout("vote"), up("P")], "ignored nothing-to-do"],
    ["no other is asked before the initiator has prepared", [...beginning, up("Q")], "ignored nothing-to-do"],
    ["after that it is asked", [...beginning, begun, up("Q")], "paxos-prepare→Q ⇒ preparing"],
    ["it gets the decision again", [...aborting, up("Q")], "abort→Q ⇒ aborting"],
    ["not if it has acknowledged it", [...committing, ack("Q"), up("Q")], "ignored nothing-to-do"],
  ])("%s", (_rule, events, does) => {
    expect(leader.does(events)).toBe(does);
  });

  test("the waits between copies of the decision begin anew", () => {
    const again = timeout("acknowledgement");
    expect(leader.step([...committing, again, again]).timers).toEqual([
      around("acknowledgement", 4 * times.acknowledgementMs),
    ]);
    expect(leader.step([...committing, again, again, up("Q"), again]).timers).toEqual([
      around("acknowledgement", times.acknowledgementMs),
    ]);
  });
});

describe("a request for the outcome", () => {
  test.each<Row>([
    ["a branch is told to wait until the decision", [...voting, request("P")], "pending→P ⇒ preparing"],
    ["a branch is told a commit", [...committing, request("P")], "commit→P ⇒ committing"],
    ["a branch is told an abort", [...aborting, request("P")], "abort→P ⇒ aborting"],
    ["an acceptor waits until every branch has it", [...committing, request("A1")], "pending→A1 ⇒ committing"],
    [
      "a branch of other members is told nothing",
      [...committing, request("P", otherMembers)],
      "ignored no-such-branch",
    ],
    [
      "the initiator's request begins the commit only once",
      [...beginning, begun, request("P")],
      "pending→P ⇒ preparing",
    ],
    ["only the initiator's request begins the commit", [...beginning, request("A1")], "pending→A1 ⇒ preparing"],
  ])("%s", (_rule, events, does) => {
    expect(leader.does(events)).toBe(does);
  });
});

describe("an acknowledgement before the leader knows the decision", () => {
  test.each<Row>([
    ["of a commit waits for the acceptors, which have the results", [...voting, ack("P")], " ⇒ preparing"],
    [
      "spares that branch the decision",
      [...voting, ack("P"), accepted("A1"), accepted("A2")],
      "commit→Q, reply committed, timer acknowledgement ⇒ committing",
    ],
    [
      "decides without a ballot if the acceptors stay silent",
      [...voting, ack("P"), timeout("vote")],
      "commit→Q, reply committed, timer acknowledgement ⇒ committing",
    ],
    [
      "of an abort decides at once",
      [...voting, ack("P", "abort")],
      "abort→Q, reply aborted, timer acknowledgement ⇒ aborting",
    ],
    [
      "of a commit decides at once during a ballot",
      [...promising, ack("P")],
      "commit→Q, reply committed, timer acknowledgement ⇒ committing",
    ],
    [
      "with a report raises an alarm beside the answer",
      [...promising, ack("P", "commit", report)],
      "commit→Q, reply committed, alarm heuristic, timer acknowledgement ⇒ committing",
    ],
    ["counts once", [...voting, ack("P"), ack("P")], "ignored late-acknowledgement"],
    ["of a node without a branch decides nothing", [...voting, ack("R", "abort")], "ignored late-acknowledgement"],
  ])("%s", (_rule, events, does) => {
    expect(leader.does(events)).toBe(does);
  });

  test("the faster form sends a commit that it learned during a ballot", () => {
    expect(fastLeader.does([...promising, ack("P")])).toBe(
      "commit→Q, reply committed, timer acknowledgement ⇒ committing",
    );
  });
});

describe("after the decision", () => {
  test.each<Row>([
    [
      "an acknowledgement of the other decision raises an alarm, and does not count",
      [...committing, ack("Q"), ack("P", "abort")],
      "alarm second-decision ⇒ committing",
    ],
    ["a report raises an alarm", [...committing, ack("P", "commit", report)], "alarm heuristic ⇒ committing"],
    [
      "a report is forced with the row",
      [...committing, ack("Q"), ack("P", "commit", report)],
      "end(heuristic)*, close→A1, close→A2, alarm heuristic ⇒ forgotten",
    ],
    [
      "a spare acceptor is closed too if it may have got votes",
      [...committing, down("A2"), ack("P"), ack("Q")],
      "end(committed), close→A1, close→A2, close→A3 ⇒ forgotten",
    ],
    [
      "a commit without branches is forced, and closed at no acceptor",
      [at(fresh, start({ branches: [] }))],
      "end(committed)*, reply committed ⇒ forgotten",
    ],
  ])("%s", (_rule, events, does) => {
    expect(leader.does(events)).toBe(does);
  });

  test("only the acknowledgement timer runs", () => {
    expect(leader.step(committing).timers).toEqual([
      { cancel: "vote" },
      { cancel: "ballot" },
      around("acknowledgement", times.acknowledgementMs),
    ]);
  });

  test("the row of an abort keeps its reason", () => {
    expect(leader.step([...aborting, ack("P", "abort"), ack("Q", "abort")]).closed?.outcome).toMatchObject({
      outcome: "aborted",
      reason: "CONFLICT",
      detail: "row 1 is locked",
      participants: ["P", "Q"],
    });
  });

  test("the row stays until the id is closed only after a recovery, which must not use its ballots again", () => {
    const chosen = ["A1", "A2"].map((from) => accepted(from, undefined, { ballot: by("C") }));
    const untilOf = (events: Events) => leader.step([...events, ...chosen, ack("P"), ack("Q")]).closed?.outcome.until;
    expect(untilOf([at(lost, request("P"))])).toBe("closed");
    expect(untilOf(promising)).toBe("retention");
  });

  test("an outcome that an acceptor still had is marked as old", () => {
    expect(leader.step([at(lost, request("A1", null)), over("A2", "abort")]).closed).toMatchObject({
      outcome: { outcome: "aborted" },
      force: false,
      isOld: true,
    });
  });
});

describe("inputs that change nothing", () => {
  test.each<Row>([
    ["a resource's result", [...voting, applied], "ignored late-resource-result"],
    ["a watermark", [...voting, watermark], "ignored nothing-to-do"],
    ["a copy of the commit's begin", [...beginning, begun, begun], "ignored already-decided"],
    ["a message for a branch raises an alarm", [...voting, commit], "alarm impossible-message ⇒ preparing"],
  ])("%s", (_rule, events, does) => {
    expect(leader.does(events)).toBe(does);
  });
});

test("a leader restores nothing: the acceptors have the decision", () => {
  expect(leader.step([...committing, restart])).toEqual({ state: null });
});
