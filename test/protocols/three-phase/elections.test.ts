// Elections and attempts of 3pc (protocols §B.8, §B.9): their numbers, who counts, and what a site promises.

import { describe, expect, test } from "vitest";
import { applied, begin, inDoubt, inquire, timeout, yes } from "../two-phase/lines.ts";
import {
  accepted,
  decides,
  down,
  FIRST,
  NONE,
  of,
  preabort,
  precommit,
  refused,
  report,
  request,
  type Row,
  sent,
  Site,
  up,
  votedAmong,
} from "./sites.ts";

const P = new Site("3pc", "P");
const C = new Site("3pc", "C");
const mine = of(2, "P");
const late = timeout("decision");
const leads = [...inDoubt, late];
/** Five voters, C among them: three are a quorum. */
const leadsFive = [...votedAmong("P", "Q", "R", "S"), late];
const abortsFive = [...leadsFive, report("Q", mine, "waiting"), report("R", mine, "waiting")];
const WAITS = " ⇒ in-doubt";

describe("a leader's election is above all that it has seen", () => {
  test.each([
    ["the coordinator's attempt", inDoubt, "2P"],
    ["an election that it has joined", [...inDoubt, request("Q", of(4, "Q"))], "5P"],
    ["an attempt that it has accepted", [...inDoubt, preabort("Q", of(4, "Q"))], "5P"],
    ["an election of which a refusal told it", [...leads, refused("Q", of(7, "Q"))], "8P"],
    [
      "that election, also after it has joined a lower one",
      [...leads, refused("Q", of(7, "Q")), request("C", of(3, "C"))],
      "8P",
    ],
    ["its own attempt, which found no quorum", [...leads, report("Q", mine, "waiting")], "3P"],
  ])("%s", (_seen, events, election) => {
    expect(sent(P.after([...events, late]))).toEqual([`state-request(${election})→C`, `state-request(${election})→Q`]);
  });
});

describe("a site's promise", () => {
  const joined = [...inDoubt, request("Q", of(3, "Q"))];
  test.each<Row>([
    ["within a round, a later node's election is joined", [request("R", of(3, "R"))], "state-report(3R, waiting)→R"],
    ["within a round, an earlier node's election is refused", [request("C", of(3, "C"))], "refused(3Q)→C"],
    ["a lower round is refused, whatever its node", [request("R", of(2, "R"))], "refused(3Q)→R"],
    ["a lower round of the same leader is refused", [request("Q", of(2, "Q"))], "refused(3Q)→Q"],
    ["only the leader may repeat the request of its election", [request("C", of(3, "Q"))], "refused(3Q)→C"],
    ["the attempt of the election is accepted", [preabort("Q", of(3, "Q"))], "attempt-ack(3Q)→Q"],
    ["a question is answered despite the promise", [request("C", NONE)], "state-report(0, waiting)→C"],
  ])("%s", (_rule, events, answer) => {
    expect(sent(P.after([...joined, ...events]))).toEqual([answer]);
  });

  test("is forced again for a higher round of the same leader", () => {
    expect(P.after([...joined, request("Q", of(4, "Q"))]).records).toEqual([
      { record: { kind: "elected", election: of(4, "Q") }, force: true },
    ]);
  });

  test("does not keep out a decision, whoever sends it", () => {
    expect(P.does([...joined, decides("C", "commit")])).toBe("resource commit ⇒ committing");
  });

  test("is not made by a refusal: the leader still accepts an attempt below the election that it heard of", () => {
    const events = [...leads, refused("Q", of(7, "Q")), precommit("C", of(3, "C"))];
    expect(sent(P.after(events))).toEqual(["attempt-ack(3C)→C"]);
  });
});

describe("an accepted attempt", () => {
  const again = [...inDoubt, precommit("C"), precommit("Q", of(2, "Q"))];

  test("is forced also in state p, since its election is part of the state", () => {
    expect(P.after(again).records).toEqual([
      { record: { kind: "precommit", election: of(2, "Q"), participants: ["P", "Q"] }, force: true },
    ]);
  });

  test.each([
    ["precommitted", again],
    ["preaborted", [...inDoubt, precommit("C"), preabort("Q", of(2, "Q"))]],
  ])("is reported as %s with its election, before and after a restart", (state, events) => {
    const asks = request("C", of(3, "C"));
    const body = { kind: "state-report", election: of(3, "C"), state, attempt: of(2, "Q"), restarted: false };
    expect(P.after([...events, asks]).sends).toEqual([{ to: "C", body }]);
    expect(P.after([asks], P.restartedAfter(events).state).sends).toEqual([{ to: "C", body }]);
  });
});

describe("a leader that collects states", () => {
  test.each<Row>([
    ["counts a repeated report once", [report("Q", mine, "waiting"), report("Q", mine, "waiting")], WAITS],
    ["ignores a node that is no site", [report("X", mine, "waiting")], "ignored late-report"],
    ["ignores another leader's election of its round", [report("Q", of(2, "Q"), "waiting")], "ignored late-report"],
    ["ignores an acknowledgement", [accepted("Q", mine)], "ignored late-acknowledgement"],
    ["needs its quorum however many links are down", [down("C"), down("Q"), down("R"), down("S")], WAITS],
    ["raises an alarm for a message of another protocol", [inquire("Q")], "alarm impossible-message ⇒ in-doubt"],
  ])("%s", (_rule, events, does) => {
    expect(P.does([...leadsFive, ...events])).toBe(does);
  });

  test("asks only the silent sites again, under the same number", () => {
    const events = [...leadsFive, report("Q", mine, "waiting"), report("S", mine, "unknown"), late];
    expect(sent(P.after(events))).toEqual(["state-request(2P)→C", "state-request(2P)→R"]);
  });

  test("neither counts nor moves a coordinator without a vote", () => {
    const events = [...votedAmong("P", "Q", "R"), late, report("C", mine, "precommitted", { attempt: FIRST })];
    expect(P.does(events)).toBe(WAITS);
    expect(sent(P.after([...events, report("Q", mine, "waiting")]))).toEqual(["preabort(2P)→Q", "preabort(2P)→R"]);
  });

  test.each([
    ["p after pa", "preaborted", "precommitted", "precommit"],
    ["pa after p", "precommitted", "preaborted", "preabort"],
  ] as const)("follows the latest attempt in either order of arrival: %s", (_name, earlier, latest, kind) => {
    const older = report("Q", mine, earlier, { attempt: FIRST });
    const newer = report("R", mine, latest, { attempt: of(2, "C") });
    expect(sent(P.after([...leadsFive, older, newer]))).toContain(`${kind}(2P)→S`);
    expect(sent(P.after([...leadsFive, newer, older]))).toContain(`${kind}(2P)→S`);
  });

  test("attempts PRECOMMIT only if every site of the latest attempt is in p", () => {
    const reports = [
      report("Q", mine, "precommitted", { attempt: FIRST }),
      report("R", mine, "preaborted", { attempt: FIRST }),
    ];
    expect(sent(P.after([...leadsFive, ...reports]))).toContain("preabort(2P)→S");
  });

  test("is its own quorum as the only voter, and forces promise, attempt and decision in that order", () => {
    expect(P.does([...votedAmong("P"), late])).toBe(
      "elected*, preabort*, decided*, state-request→C, abort→C, resource abort, timer acknowledgement ⇒ aborting",
    );
  });
});

describe("a leader that attempts", () => {
  test.each<Row>([
    ["waits for a quorum of acknowledgements", [accepted("Q", mine)], WAITS],
    ["counts a repeated one once", [accepted("Q", mine), accepted("Q", mine)], "ignored late-acknowledgement"],
    ["does not count that of a node without a vote", [accepted("Q", mine), accepted("X", mine)], WAITS],
    ["ignores a further state", [report("S", mine, "waiting")], "ignored late-report"],
  ])("%s", (_rule, events, does) => {
    expect(P.does([...abortsFive, ...events])).toBe(does);
  });

  test("commits when a quorum has accepted its PRECOMMIT", () => {
    const events = [...leads, report("Q", mine, "precommitted", { attempt: FIRST }), accepted("C", mine), applied];
    expect(sent(P.after(events))).toEqual(["commit→C", "commit→Q"]);
  });
});

describe("a refusal", () => {
  test.each<Row>([
    ["means nothing to a site that does not lead", [...inDoubt, refused("Q", of(3, "Q"))], "ignored late-refusal"],
    ["of an earlier election does not stop the leader", [...leads, refused("C", of(2, "C"))], "ignored late-refusal"],
    [
      "of a later election stops the leader: states no longer count",
      [...leads, refused("Q", of(3, "Q")), report("C", mine, "waiting")],
      "ignored late-report",
    ],
  ])("%s", (_rule, events, does) => {
    expect(P.does(events)).toBe(does);
  });
});

describe("a reported decision", () => {
  test("ends the doubt of a site that only asked, which tells nobody", () => {
    expect(P.does([...inDoubt, report("Q", NONE, "aborted")])).toBe("end(aborted)*, resource abort ⇒ forgotten");
    expect(P.does([...inDoubt, report("Q", NONE, "committed"), applied])).toBe("end(committed)* ⇒ forgotten");
  });

  test("is announced by a leader, also if it answers an earlier question", () => {
    expect(sent(P.after([...leads, report("Q", NONE, "aborted")]))).toEqual(["abort→C", "abort→Q"]);
  });
});

describe("a link that is back carries what the site may have missed", () => {
  const inP = [...leads, report("Q", mine, "precommitted", { attempt: FIRST })];
  test.each([
    ["a question, from a site that does not lead", inDoubt, "Q", ["state-request(0)→Q"]],
    ["the request of the election", leads, "Q", ["state-request(2P)→Q"]],
    ["PRECOMMIT", inP, "C", ["precommit(2P)→C"]],
    ["PREABORT", abortsFive, "S", ["preabort(2P)→S"]],
    ["nothing, if it has accepted the attempt", [...abortsFive, accepted("S", mine)], "S", []],
    ["no attempt, if it has no vote", [...votedAmong("P", "Q", "R"), late, report("Q", mine, "waiting")], "C", []],
  ])("%s", (_what, events, node, messages) => {
    const step = P.after([...events, down(node), up(node)]);
    expect(sent(step)).toEqual(messages);
    expect(P.does([request("Q", NONE)], step.state)).toBe("state-report→Q ⇒ in-doubt");
  });

  test("also if the link went down while the coordinator collected votes", () => {
    const events = [begin("P", "Q"), yes("Q"), down("Q"), yes("P"), up("Q")];
    expect(sent(C.after(events))).toEqual(["precommit(1C)→Q"]);
  });

  test.each<Row>([
    ["a link that was never down", [up("Q")], "ignored nothing-to-do"],
    ["a link that is back already", [down("Q"), up("Q"), up("Q")], "ignored nothing-to-do"],
    ["a link to a node that is no site", [down("X"), up("X")], "ignored nothing-to-do"],
    ["each link counts by itself", [down("C"), down("Q"), up("C"), up("Q")], "state-request→Q ⇒ in-doubt"],
  ])("only once, and only to a site: %s", (_rule, events, does) => {
    expect(P.does([...inDoubt, ...events])).toBe(does);
  });
});
