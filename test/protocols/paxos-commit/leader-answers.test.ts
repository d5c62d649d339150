/** What a leader tells clients and operators: outcomes, the reasons of aborts, and what a transaction waits for. */

import { describe, expect, test } from "vitest";
import type { Input } from "../../../protocols/index.ts";
import { ack, at, closed, fresh, givenUp, message, none, operator, timeout } from "../two-phase/lines.ts";
import {
  aborting,
  accepted,
  acceptor,
  ask,
  beginning,
  bothPrepared,
  branch,
  by,
  committing,
  down,
  forgotten,
  group,
  leader,
  lost,
  newBallot,
  phase2a,
  prepared,
  promise,
  promising,
  proposing,
  refusalOf,
  rows,
  rowsOf,
  start,
  voting,
  type Events,
  type Row,
} from "./steps.ts";

const inBallot = { ballot: by("C") };
/** The leader's first ballot chooses "aborted". */
const ballotAborts: Events = [
  promise("A2"),
  promise("A3"),
  ...["A2", "A3"].map((from) => accepted(from, { P: "aborted", Q: "aborted" }, inBallot)),
];
const committed = { outcome: "committed", results: new Map(), heuristic: false };

describe("a commit", () => {
  test("has the results of the branches that returned any", () => {
    const words = [rowsOf("P"), rowsOf("Q", none)];
    expect(leader.answers([...voting, accepted("A1", bothPrepared, { words }), accepted("A2")])).toEqual([
      { ...committed, results: new Map([["P", rows]]) },
    ]);
  });

  test("has the results if the leader's ballot ends before a branch notices the first acceptor's death", () => {
    const [, toSecond] = branch.bodies(prepared);
    const votes = [at(fresh, message("P", toSecond!)), phase2a("Q", { Q: "prepared" })];
    const fromSecond = (events: Events) => message("A2", acceptor.bodies(events, { self: "A2" })[0]!);
    const waiting = [...voting, down("A1"), fromSecond(votes), timeout("ballot")];
    const promises = [fromSecond([...votes, message("C", leader.bodies(waiting)[0]!)]), promise("A3")];
    const acceptances = ["A2", "A3"].map((from) => accepted(from, bothPrepared, inBallot));
    expect(leader.answers([...waiting, ...promises, ...acceptances])).toEqual([
      { ...committed, results: new Map([["P", rows]]) },
    ]);
  });

  test("is flagged once a branch has contradicted it", () => {
    expect(leader.answers([...committing, ask])).toEqual([committed]);
    expect(leader.answers([...committing, ack("P", "commit", "rolled back: why"), ask])).toEqual([
      { ...committed, heuristic: true },
    ]);
  });
});

describe("the reason of an abort", () => {
  test("is that of the branch that refused", () => {
    const words = [rowsOf("P"), refusalOf("Q")];
    const events = [...voting, ...["A1", "A2"].map((from) => accepted(from, { Q: "aborted" }, { words }))];
    expect(leader.answers(events)).toEqual([
      { outcome: "aborted", reason: "CONFLICT", detail: "row 1 is locked", participant: "Q" },
    ]);
  });

  test.each<Row>([
    ["every branch, if none has voted", [], "P, Q"],
    ["only the branch without a vote", [accepted("A1", { P: "prepared" })], "Q"],
    ["the acceptors, if every branch has voted", [accepted("A1")], "the acceptors"],
  ])("after a timeout names %s", (_rule, votes, who) => {
    expect(leader.answers([...voting, ...votes, timeout("vote"), ...ballotAborts])).toEqual([
      { outcome: "aborted", reason: "TIMEOUT", detail: `no vote in time from ${who}`, participant: null },
    ]);
  });

  test("blames a missing link only on a branch that has not voted", () => {
    const events = [...voting, accepted("A1", { P: "prepared" }), down("P"), down("Q"), timeout("vote")];
    expect(leader.answers([...events, ...ballotAborts])).toMatchObject([
      { reason: "PARTICIPANT_UNREACHABLE", participant: "Q" },
    ]);
  });

  test("is the cancel, for the client and for the operator", () => {
    const answer = { outcome: "aborted", ...givenUp };
    expect(leader.step([...voting, operator("cancel"), ...ballotAborts]).effects).toEqual([
      { kind: "reply", to: 1, answer },
      { kind: "reply", to: 9, answer },
    ]);
  });

  test("is the lack of acceptors, if the transaction has no group", () => {
    const events = [at(fresh, start({ group: null }))];
    expect(leader.does(events)).toBe("end(aborted), abort→P, abort→Q, reply aborted ⇒ forgotten");
    expect(leader.answers(events)).toMatchObject([{ reason: "RESOURCE_FAILED", participant: null }]);
  });
});

describe("callers of a transaction under way", () => {
  const repliesOf = (events: Events): unknown[] =>
    (leader.step(events).effects ?? []).map((effect) => effect.kind === "reply" && effect.to);

  test.each<Row>([
    ["a second start asks no branch again", [...voting, start({}, 2)], " ⇒ preparing"],
    ["a second start without a caller is ignored", [...voting, start({}, null)], "ignored already-decided"],
    ["a start after the decision is told it", [...committing, start({}, 2)], "reply committed ⇒ committing"],
    ["without a caller it is ignored", [...committing, start({}, null)], "ignored already-decided"],
    ["a cancel after the decision is told it", [...committing, operator("cancel")], "reply committed ⇒ committing"],
    ["without a caller that is ignored too", [...committing, operator("cancel", null)], "ignored already-decided"],
    ["a cancel before the initiator has prepared runs a ballot", [...beginning, operator("cancel")], newBallot],
    ["a cancel during a ballot begins no other", [...promising, operator("cancel")], " ⇒ preparing"],
    ["an operator can't force a leader", [...voting, operator("force-abort")], "reply pending ⇒ preparing"],
    ["a question after an abort is told it", [...aborting, ask], "reply aborted ⇒ aborting"],
  ])("%s", (_rule, events, does) => {
    expect(leader.does(events)).toBe(does);
  });

  test("all that wait get the decision", () => {
    expect(repliesOf([...voting, start({}, 2), accepted("A1"), accepted("A2")])).toEqual([1, 2]);
    expect(repliesOf([...promising, operator("cancel"), ...ballotAborts])).toEqual([1, 9]);
  });

  test("a start or a cancel without a caller gets no reply", () => {
    expect(repliesOf([at(fresh, start({}, null)), accepted("A1"), accepted("A2")])).toEqual([]);
    expect(repliesOf([...voting, operator("cancel", null), ...ballotAborts])).toEqual([1]);
  });

  test("a question is answered at once, with the branches", () => {
    expect(leader.answers([...voting, ask])).toStrictEqual([
      { outcome: "pending", state: "preparing", participants: ["P", "Q"] },
    ]);
  });
});

describe("what a transaction waits for after a failed ballot", () => {
  const failed = timeout("ballot");
  const oneVote = (from: string): Input => accepted(from, { P: "prepared" }, inBallot);

  test.each<Row>([
    ["no promise", promising, "A1, A2 and A3"],
    ["one promise", [...promising, promise("A2")], "A1 and A3"],
    ["promises, but no acceptance", proposing, "A1, A2 and A3"],
    ["one acceptance, and one of another ballot", [...proposing, oneVote("A3"), accepted("A1")], "A1 and A2"],
  ])("%s", (_rule, events, silent) => {
    expect(leader.answers([...events, failed, ask])).toMatchObject([
      { outcome: "pending", waitingFor: `2 of 3 acceptors are needed, and ${silent} do not answer` },
    ]);
  });

  test("the question that began a recovery is answered, once", () => {
    expect(leader.step([at(lost, ask), failed]).effects).toMatchObject([
      { kind: "reply", to: 3, answer: { outcome: "pending" } },
    ]);
    expect(leader.answers([at(lost, ask), failed, failed])).toEqual([]);
  });

  test("a single acceptor is named alone", () => {
    const events = [at(fresh, start({ group: { version: 1, acceptors: ["A1"] } })), timeout("vote"), failed];
    expect(leader.view(events).waitingFor).toBe("1 of 1 acceptors are needed, and A1 does not answer");
  });

  test("no acceptor is blamed if a quorum has answered", () => {
    expect(leader.view([...proposing, oneVote("A1"), oneVote("A2"), failed])).not.toHaveProperty("waitingFor");
  });

  test("nothing is missing once it is decided", () => {
    expect(leader.view([...promising, failed, accepted("A1"), accepted("A2")])).not.toHaveProperty("waitingFor");
  });
});

describe("the view", () => {
  test("names the acceptors, whose links matter until the decision", () => {
    expect(leader.view(voting).others).toEqual(group.acceptors);
    expect(leader.view([at(lost, ask)])).toMatchObject({ participants: [], others: group.acceptors });
    expect(leader.view(committing).others).toEqual([]);
  });

  test("names the missing acknowledgements only of a commit that no branch has contradicted", () => {
    expect(leader.view([...committing, ack("P")]).unacknowledged).toEqual(["Q"]);
    expect(leader.view([...committing, ack("P", "commit", "rolled back: why")]).unacknowledged).toBeUndefined();
    expect(leader.view(aborting).unacknowledged).toBeUndefined();
  });
});

describe("a question about an id without a state", () => {
  test.each([
    ["a commit", closed("committed"), committed],
    ["a contradicted commit", closed("heuristic"), { ...committed, heuristic: true }],
    [
      "an abort",
      closed("aborted", [], "why"),
      { outcome: "aborted", reason: "VOTED_NO", detail: "why", participant: null },
    ],
    ["a dropped row", forgotten, { outcome: "forgotten" }],
    ["an id that was never used", fresh, { outcome: "unknown" }],
  ])("%s", (_what, absence, answer) => {
    expect(leader.answers([at(absence, ask)])).toEqual([answer]);
  });
});
