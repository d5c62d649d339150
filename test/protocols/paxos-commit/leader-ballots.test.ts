/** When a leader runs a ballot of its own, and which answers of acceptors count in it (protocols §C.5, §C.6-1, §E.1). */

import { describe, expect, test } from "vitest";
import { BALLOT_ZERO, type Input } from "../../../protocols/index.ts";
import { ack, at, fresh, timeout } from "../two-phase/lines.ts";
import {
  accepted,
  around,
  ask,
  beginning,
  bothPrepared,
  by,
  committing,
  down,
  foreign,
  leader,
  lost,
  membership,
  nack,
  newBallot,
  otherLeader,
  otherMembers,
  over,
  pending,
  promise,
  promising,
  proposing,
  request,
  start,
  times,
  up,
  valuesOf,
  voting,
  type Events,
  type Row,
} from "./steps.ts";

const failed = timeout("ballot");
const proposes = "phase-2a→A1, phase-2a→A2, phase-2a→A3, timer ballot ⇒ preparing";
const bare = { membership: null };
const starred = (from: string): Input => accepted(from, {}, { ballot: by("C"), ...bare });
const recovering: Events = [at(lost, ask)];
const proposingStar: Events = [...recovering, promise("A1", bare), promise("A2", bare)];

describe("timers", () => {
  test.each<Row>([
    ["an initiator that stays silent is not awaited for ever", [...beginning, timeout("vote")], newBallot],
    ["the vote timer does nothing during a ballot", [...promising, timeout("vote")], "ignored late-timeout"],
    ["the vote timer does nothing after the decision", [...committing, timeout("vote")], "ignored late-timeout"],
    ["the ballot timer does not end the wait for votes", [...voting, failed], "ignored late-timeout"],
    ["the ballot timer does nothing after the decision", [...committing, failed], "ignored late-timeout"],
    ["no decision is sent before there is one", [...voting, timeout("acknowledgement")], "ignored late-timeout"],
  ])("%s", (_rule, events, does) => {
    expect(leader.does(events)).toBe(does);
  });

  test("a ballot ends the vote timer, and each failed one doubles the wait", () => {
    expect(leader.step(promising).timers).toEqual([{ cancel: "vote" }, around("ballot", times.acknowledgementMs)]);
    expect(leader.step([...promising, failed]).timers).toContainEqual(around("ballot", 2 * times.acknowledgementMs));
  });
});

describe("answers that do not count", () => {
  test.each<Row>([
    ["a second promise of one acceptor", [...promising, promise("A1"), promise("A1")], "ignored late-promise"],
    [
      "a promise for other members",
      [...promising, promise("A1"), promise("A2", { membership: otherMembers })],
      "ignored late-promise",
    ],
    ["a promise from outside the group", [...promising, promise("A1"), promise("B1")], " ⇒ preparing"],
    [
      "a promise of the ballot before",
      [...promising, promise("A1"), failed, promise("A2", { ballot: by("C", 2) })],
      " ⇒ preparing",
    ],
    [
      "an acceptance for other members",
      [...voting, accepted("A1"), accepted("A2", bothPrepared, { membership: otherMembers })],
      "ignored late-acceptance",
    ],
  ])("%s", (_rule, events, does) => {
    expect(leader.does(events)).toBe(does);
  });

  test("a value reported from outside the group is not proposed", () => {
    const casts = valuesOf(bothPrepared).map((value) => ({ ...value, ballot: BALLOT_ZERO }));
    expect(leader.bodies([...promising, promise("B1", { casts }), promise("A1"), promise("A2")])[0]).toMatchObject({
      proposals: valuesOf({ P: "aborted", Q: "aborted" }),
    });
  });
});

describe("a leader that knows only the id", () => {
  test("proposes * without a value for any branch", () => {
    expect(leader.bodies(proposingStar)[0]).toMatchObject({ kind: "phase-2a", membership: null, proposals: [] });
  });

  test("aborts only when F+1 acceptors have accepted *", () => {
    expect(leader.does([...proposingStar, starred("A1")])).toBe(" ⇒ preparing");
    expect(leader.does([...proposingStar, starred("A1"), starred("A2")])).toBe(
      "end(aborted), close→A1, close→A2, close→A3, reply aborted ⇒ forgotten",
    );
  });

  test("learns the branches from the acceptors' answers", () => {
    expect(leader.does([...recovering, accepted("A1"), accepted("A2")])).toBe(
      "commit→P, commit→Q, reply committed, timer acknowledgement ⇒ committing",
    );
  });

  test("learns the branches from one in doubt, and proposes for them", () => {
    expect(leader.does([...recovering, request("P")])).toBe("pending→P ⇒ preparing");
    const events = [...recovering, request("P"), request("A1", null), promise("A1", bare), promise("A2", bare)];
    expect(leader.bodies(events)[0]).toMatchObject({ kind: "phase-2a", membership });
  });

  test("takes no acknowledgement for a decision", () => {
    expect(leader.does([...recovering, ack("P")])).toBe("ignored late-acknowledgement");
  });

  test("lets go at one FORGOTTEN, whatever others have promised", () => {
    expect(leader.does([...recovering, promise("A1"), over("A2")])).toBe("reply forgotten ⇒ forgotten");
  });

  test("does not call another coordinator's closed id forgotten", () => {
    expect(otherLeader.does([at(foreign, ask), over("A1")])).toBe("reply not-mine ⇒ forgotten");
  });
});

describe("a ballot yields to the transaction's own coordinator", () => {
  const asked: Events = [at(foreign, ask)];
  const ofC2 = { ballot: by("C2"), ...bare };

  test("if it is the first, for a client that asks about another coordinator's id", () => {
    expect(otherLeader.bodies(asked)[0]).toMatchObject({ kind: "phase-1a", yields: true });
  });

  test("not at that coordinator itself", () => {
    expect(leader.bodies(recovering)[0]).toMatchObject({ kind: "phase-1a", yields: false });
  });

  test("not once a branch is in doubt", () => {
    expect(otherLeader.does([...asked, request("P"), pending("A1")])).toBe("ignored decision-pending");
  });

  test("not after it has proposed", () => {
    const events = [...asked, promise("A1", ofC2), promise("A2", ofC2), pending("A3")];
    expect(otherLeader.does(events)).toBe("ignored decision-pending");
  });

  test("not after a NACK, which shows that another leader has begun", () => {
    expect(otherLeader.bodies([...asked, nack("A1", by("L", 4)), failed])[0]).toEqual({
      kind: "phase-1a",
      ballot: by("C2", 5),
      yields: false,
    });
  });

  test("not in a later ballot, although a client still waits", () => {
    const events = [at(foreign, start()), nack("A1", by("L", 4)), failed];
    expect(otherLeader.bodies(events)[0]).toMatchObject({ kind: "phase-1a", yields: false });
  });
});

describe("one of the first F+1 acceptors has no link", () => {
  const soon = "timer ballot ⇒ preparing";
  const onlyP = { P: "prepared" } as const;
  const ofThree = start({
    branches: ["P", "Q", "R"].map((participant) => ({ participant, token: null, workCount: 0, work: null })),
  });
  const members = { membership: { ...membership, participants: ["P", "Q", "R"] } };

  test.each<Row>([
    ["the other then reports all votes: a ballot soon", [...voting, down("A2"), accepted("A1")], soon],
    ["the other has reported all votes: a ballot soon", [...voting, accepted("A1"), down("A2")], soon],
    [
      "the other reports a refusal among some votes: a ballot soon",
      [at(fresh, ofThree), down("A2"), accepted("A1", { P: "prepared", Q: "aborted" }, members)],
      soon,
    ],
    ["the timer begins that ballot", [...voting, down("A2"), accepted("A1"), failed], newBallot],
    [
      "no other timer begins it",
      [...voting, down("A2"), accepted("A1"), timeout("acknowledgement")],
      "ignored late-timeout",
    ],
    [
      "no ballot if the link is back in time",
      [...voting, down("A2"), accepted("A1"), up("A2"), failed],
      "ignored late-timeout",
    ],
    ["no ballot before any vote", [...voting, down("A2")], "ignored nothing-to-do"],
    ["no ballot while a vote is missing", [...voting, down("A2"), accepted("A1", onlyP)], " ⇒ preparing"],
    [
      "votes at different acceptors are not added up",
      [...voting, down("A2"), accepted("A1", onlyP), accepted("A3", { Q: "prepared" })],
      " ⇒ preparing",
    ],
    ["the link to a spare acceptor does not matter", [...voting, accepted("A1"), down("A3")], "ignored nothing-to-do"],
    ["a running ballot keeps its timer", [...promising, accepted("A1"), down("A2")], "ignored nothing-to-do"],
  ])("%s", (_rule, events, does) => {
    expect(leader.does(events)).toBe(does);
  });
});

describe("the link to an acceptor comes back", () => {
  test.each<Row>([
    ["it is asked for its promise", [...promising, up("A3")], "phase-1a→A3 ⇒ preparing"],
    ["also if another has promised", [...promising, promise("A1"), up("A3")], "phase-1a→A3 ⇒ preparing"],
    ["not if it has promised", [...promising, promise("A1"), up("A1")], "ignored nothing-to-do"],
    ["not while votes are awaited", [...voting, up("A1")], "ignored nothing-to-do"],
    ["its promise completes the quorum", [...promising, promise("A1"), up("A3"), promise("A3")], proposes],
  ])("%s", (_rule, events, does) => {
    expect(leader.does(events)).toBe(does);
  });

  test("a proposal is not sent twice: a higher ballot begins", () => {
    const phase1a = { kind: "phase-1a", ballot: by("C", 2), yields: false };
    expect(leader.bodies([...proposing, up("A3")])).toEqual([phase1a, phase1a, phase1a]);
  });
});
