/** What an acceptor stores and reports (protocols §C.4, §C.10), also after a lost link or a restart. */

import { describe, expect, test } from "vitest";
import { BALLOT_ZERO, promiseAfter, type Ballot, type Input } from "../../../protocols/index.ts";
import { applied, at, closed, commit, fresh, message, operator, timeout } from "../two-phase/lines.ts";
import {
  acceptor,
  around,
  ask,
  bothPrepared,
  by,
  down,
  fastAcceptor,
  foreign,
  forgotten,
  membership,
  pending,
  phase2a,
  restart,
  rowsOf,
  start,
  up,
  valuesOf,
  type Events,
  type Row,
} from "./steps.ts";

const vote = (node: string): Input => phase2a(node, { [node]: "prepared" }, { words: [rowsOf(node)] });
const phase1a = (ballot: Ballot): Input => message("L", { kind: "phase-1a", ballot, yields: false });
const star = phase2a("L", {}, { ballot: by("L"), membership: null });
const convoy = "C.0001.00000009";
const notice = (of = convoy): Input => message("C", { kind: "convoy-notice", convoy: of });
const flush = timeout("flush");
const held = around("nudge", 15_000);

const waiting: Events = [at(fresh, vote("P"))];
const voted: Events = [...waiting, vote("Q")];
const asksC = "outcome-request→C, timer nudge ⇒ preparing";

describe("votes", () => {
  const three = { membership: { ...membership, participants: ["P", "Q", "R"] } };
  const ofThree = (node: string): Input => phase2a(node, { [node]: "prepared" }, three);

  test.each<Row>([
    ["a second vote does not put off the flush", [at(fresh, ofThree("P")), ofThree("Q")], " ⇒ preparing"],
    [
      "a copy of a written vote is answered while another vote waits",
      [at(fresh, ofThree("P")), flush, ofThree("Q"), ofThree("P")],
      "phase-2b→C ⇒ preparing",
    ],
    [
      "a copy of one of two waiting votes is not answered",
      [at(fresh, ofThree("P")), ofThree("Q"), ofThree("P")],
      " ⇒ preparing",
    ],
    [
      "one refusal among the votes of a message is written at once",
      [at(fresh, phase2a("P", { P: "prepared", Q: "aborted" }, three))],
      "accept*, phase-2b→C, timer nudge ⇒ preparing",
    ],
    ["only the flush timer writes waiting votes", [...waiting, timeout("nudge")], asksC],
  ])("%s", (_rule, events, does) => {
    expect(acceptor.does(events)).toBe(does);
  });

  test("a copy of a vote does not add its results a second time", () => {
    expect(acceptor.bodies([...waiting, vote("P"), vote("Q")])).toMatchObject([{ words: [rowsOf("P"), rowsOf("Q")] }]);
  });

  test("the coordinator gets the results of statements, and the branches do not", () => {
    expect(fastAcceptor.step(voted).sends).toMatchObject([
      { to: "C", body: { words: [rowsOf("P"), rowsOf("Q")] } },
      { to: "P", body: { words: [] } },
      { to: "Q", body: { words: [] } },
    ]);
  });
});

describe("ballots", () => {
  const inBallot = { ballot: by("L") };

  test("ballot 0 belongs to the branches, and is promised to no leader", () => {
    expect(acceptor.bodies([...voted, phase1a(BALLOT_ZERO)])).toEqual([{ kind: "nack", ballot: BALLOT_ZERO }]);
  });

  test("a first message that is refused leaves no state", () => {
    expect(acceptor.does([at(fresh, phase1a(BALLOT_ZERO))])).toBe("nack→L ⇒ forgotten");
  });

  test("an answer reports only the values of its own ballot", () => {
    expect(acceptor.bodies([...voted, phase2a("L", { Q: "prepared" }, inBallot)])).toMatchObject([
      { kind: "phase-2b", ballot: by("L"), accepted: valuesOf({ Q: "prepared" }) },
    ]);
  });

  test("a proposal is written if any of its values is new in the ballot", () => {
    const events = [at(fresh, phase2a("L", { P: "prepared" }, inBallot)), phase2a("L", bothPrepared, inBallot)];
    expect(acceptor.does(events)).toBe("accept*, phase-2b→L, timer nudge ⇒ preparing");
  });

  test.each([
    ["a proposal", phase2a("L", { P: "aborted", Q: "aborted" }, inBallot)],
    ["*", star],
  ])("%s of a leader drops the waiting votes and their timer", (_what, input) => {
    expect(acceptor.step([...waiting, input]).timers).toEqual([{ cancel: "flush" }, held]);
    expect(acceptor.does([...waiting, input, flush])).toBe("ignored late-timeout");
  });

  test("* is stored and reported without a descriptor or a value of any branch", () => {
    const { records, sends } = acceptor.step([...voted, star]);
    const bare = { ballot: by("L"), membership: null };
    expect(records).toEqual([{ record: { kind: "accept", ...bare, proposals: [] }, force: true }]);
    expect(sends).toEqual([{ to: "L", body: { kind: "phase-2b", ...bare, accepted: [], words: [] } }]);
  });
});

describe("a link that comes back", () => {
  test.each<Row>([
    ["the coordinator gets the votes again, and is asked", [...voted, up("C")], `phase-2b→C, ${asksC}`],
    ["votes that are not in the journal are not reported", [...waiting, up("C")], asksC],
    ["after a promise the votes are not sent again", [...voted, phase1a(by("L")), up("C")], asksC],
    ["a branch gets no votes", [...voted, up("P")], "ignored nothing-to-do"],
    ["another coordinator is not asked", [...voted, up("C2")], "ignored nothing-to-do"],
    ["nothing is sent when a link goes down", [...voted, down("C")], "ignored nothing-to-do"],
  ])("%s", (_rule, events, does) => {
    expect(acceptor.does(events)).toBe(does);
  });

  test("in the faster form a branch gets the votes again", () => {
    expect(fastAcceptor.does([...voted, up("P")])).toBe("phase-2b→P ⇒ preparing");
  });
});

describe("a member of a convoy", () => {
  const noted: Events = [at(fresh, notice())];

  test.each<Row>([
    ["a notice is forced, and the member is watched", noted, "in-convoy*, convoy-noted→C, timer nudge ⇒ preparing"],
    ["a copy of the notice is answered, not written", [...noted, notice()], "convoy-noted→C ⇒ preparing"],
    ["a notice of a second convoy is refused", [...noted, notice("C.0001.0000000a")], "ignored outbid"],
    ["a notice does not open a closed id", [at(closed("aborted"), notice())], "ignored already-decided"],
    ["a notice does not open an id below the watermark", [at(forgotten, notice())], "ignored already-decided"],
  ])("%s", (_rule, events, does) => {
    expect(acceptor.does(events)).toBe(does);
  });

  test("a promise names the convoy after a restart too", () => {
    expect(acceptor.bodies([...noted, restart, phase1a(by("L"))])).toEqual([
      { kind: "convoy-promise", ballot: by("L"), convoy },
    ]);
  });

  test("after the convoy's abort such a promise counts as one without any value", () => {
    const ballot = by("L");
    expect(promiseAfter({ kind: "convoy-promise", ballot, convoy }, "abort")).toEqual({
      kind: "phase-1b",
      ballot,
      membership: null,
      casts: [],
      star: null,
      words: [],
    });
  });
});

describe("a restart", () => {
  test("a restored transaction is watched again", () => {
    expect(acceptor.step([...voted, restart]).timers).toEqual([held]);
  });

  test("a transaction of which nothing was written is gone", () => {
    expect(acceptor.step([...waiting, restart])).toEqual({ state: null });
  });
});

describe("inputs that change nothing", () => {
  test.each<Row>([
    ["an operator's act without a caller", [...voted, operator("cancel", null)], "ignored nothing-to-do"],
    ["a resource's result", [...voted, applied], "ignored late-resource-result"],
    ["a start", [...voted, start()], "ignored nothing-to-do"],
    ["a coordinator's PENDING", [...voted, pending("C")], "ignored decision-pending"],
    ["a PENDING after the close", [at(closed("committed"), pending("C"))], "ignored decision-pending"],
    ["a vote for a foreign id", [at(foreign, vote("P"))], "ignored no-such-branch"],
    ["a message for a branch raises an alarm", [...voted, commit], "alarm impossible-message ⇒ preparing"],
    ["it does so without a state too", [at(fresh, commit)], "alarm impossible-message ⇒ forgotten"],
  ])("%s", (_rule, events, does) => {
    expect(acceptor.does(events)).toBe(does);
  });

  test.each([ask, operator("force-abort")])("$kind is told that the transaction is pending", (input) => {
    const answer = { outcome: "pending", state: "preparing" };
    expect(acceptor.answers([...voted, input])).toEqual([{ ...answer, participants: ["P", "Q"] }]);
    expect(acceptor.answers([at(fresh, star), input])).toEqual([{ ...answer, participants: [] }]);
  });
});
