// The termination of 3pc-plain (protocols §B.3, §B.4): whose turn it is, whom a site hears, and total failures.

import { describe, expect, test } from "vitest";
import { applied, begin, inDoubt, timeout, yes } from "../two-phase/lines.ts";
import {
  accepted,
  decides,
  down,
  NONE,
  of,
  precommit,
  refused,
  report,
  request,
  sent,
  Site,
  up,
  votedAmong,
} from "./sites.ts";

const C = new Site("3pc-plain", "C");
const P = new Site("3pc-plain", "P");
const Q = new Site("3pc-plain", "Q");
const R = new Site("3pc-plain", "R");
const mine = of(2, "P");
const late = timeout("decision");
const amongThree = votedAmong("P", "Q", "R");
const WAITS = " ⇒ in-doubt";
const WAITS_FOR_A_LEADER = "timer decision ⇒ in-doubt";

describe("the turn to lead", () => {
  test("goes by name, not by the order in PREPARE", () => {
    expect(sent(P.after([...votedAmong("Q", "P"), late]))).toEqual(["state-request(2P)→C", "state-request(2P)→Q"]);
  });

  test("comes to the third participant after one timeout for each site before it", () => {
    expect(R.does([...amongThree, late, late])).toBe(WAITS_FOR_A_LEADER);
    expect(sent(R.after([...amongThree, late, late, late]))).toContain("state-request(4R)→C");
  });

  test("is given again to a site whose link is back", () => {
    expect(Q.does([...inDoubt, down("P"), up("P"), late])).toBe(WAITS_FOR_A_LEADER);
  });

  test("starts again with the coordinator after the last site", () => {
    const follows = [...inDoubt, request("Q", of(3, "Q"))];
    expect(P.does([...follows, late])).toBe(WAITS_FOR_A_LEADER);
    expect(sent(P.after([...follows, late, late]))).toEqual(["state-request(5P)→C", "state-request(5P)→Q"]);
  });

  test("is given again to a site that was passed over, once another has led", () => {
    const events = [...amongThree, late, late, request("P", mine), late];
    expect(R.does(events)).toBe(WAITS_FOR_A_LEADER);
  });

  test("goes on from the leader of which a refusal told", () => {
    const events = [...inDoubt, late, refused("Q", of(3, "Q")), down("C"), late];
    expect(sent(P.after(events))).toEqual(["state-request(5P)→C", "state-request(5P)→Q"]);
  });
});

describe("a site that follows a leader", () => {
  const follows = [...amongThree, request("Q", of(3, "Q"))];

  test("ignores a decision that an earlier site reports, and takes that of a later one", () => {
    expect(P.does([...follows, report("C", NONE, "committed")])).toBe("ignored late-report");
    expect(P.does([...follows, report("R", NONE, "committed")])).toBe("resource commit ⇒ committing");
  });

  test("refuses earlier sites also if it only heard of that leader in a refusal", () => {
    const events = [...amongThree, late, refused("R", of(3, "Q")), decides("C", "commit")];
    expect(sent(P.after(events))).toEqual(["refused(3Q)→C"]);
  });

  test("has stopped leading", () => {
    const events = [...inDoubt, late, request("Q", of(3, "Q")), report("C", mine, "waiting")];
    expect(P.does(events)).toBe("ignored late-report");
  });

  test("acknowledges a second PRECOMMIT without a write, and then follows its sender", () => {
    const events = [...inDoubt, precommit("C"), precommit("Q", of(3, "Q"))];
    expect(P.does(events)).toBe("attempt-ack→Q ⇒ in-doubt");
    expect(sent(P.after([...events, decides("C", "commit")]))).toEqual(["refused(3Q)→C"]);
  });
});

describe("a leader", () => {
  const leads = [...amongThree, late];
  const moves = [...leads, down("C"), report("Q", mine, "waiting"), report("R", mine, "precommitted")];

  test("takes a decision from an earlier site that it has asked", () => {
    expect(sent(P.after([...leads, report("C", mine, "committed"), applied]))).toContain("commit→Q");
  });

  test("waits for every site that it does not suspect, until its timeout", () => {
    const events = [...leads, down("C"), report("Q", mine, "waiting")];
    expect(P.does(events)).toBe(WAITS);
    expect(sent(P.after([...events, late]))).toEqual(["abort→C", "abort→Q", "abort→R"]);
  });

  test("stops waiting when the link to the last silent site goes down", () => {
    const events = [...leads, report("Q", mine, "waiting"), report("R", mine, "waiting"), down("C")];
    expect(sent(P.after(events))).toEqual(["abort→C", "abort→Q", "abort→R"]);
  });

  test("that suspects all others decides in the step in which it asks them", () => {
    expect(sent(P.after([...inDoubt, down("C"), down("Q"), late]))).toEqual([
      "state-request(2P)→C",
      "state-request(2P)→Q",
      "abort→C",
      "abort→Q",
    ]);
  });

  test("sends PRECOMMIT only to the sites in w", () => {
    expect(sent(P.after(moves))).toEqual(["precommit(2P)→Q"]);
  });

  test("sends no PRECOMMIT to a site that has restarted", () => {
    const restarted = report("C", mine, "waiting", { restarted: true });
    const events = [...leads, restarted, report("Q", mine, "waiting"), report("R", mine, "precommitted")];
    expect(sent(P.after(events))).toEqual(["precommit(2P)→Q"]);
  });

  test("commits only when no unsuspected site is missing", () => {
    const events = [begin("P", "Q", "R"), yes("P"), yes("Q"), yes("R"), accepted("P"), down("Q")];
    expect(C.does(events)).toBe(" ⇒ preparing");
    expect(sent(C.after([...events, down("R")]))).toEqual(["commit→P", "commit→Q", "commit→R"]);
  });
});

describe("a site that has restarted", () => {
  const restarted = () => P.restartedAfter(inDoubt).state;
  const crashed = { restarted: true };
  const allCrashed = [report("C", NONE, "precommitted", crashed), report("Q", NONE, "waiting", crashed)];

  test("says so with its state, and no other site does", () => {
    expect(P.after([request("Q", NONE)], restarted()).sends).toMatchObject([{ body: { restarted: true } }]);
    expect(P.after([...inDoubt, request("Q", NONE)]).sends).toMatchObject([{ body: { restarted: false } }]);
  });

  test("only asks on a timeout, and asks every site again", () => {
    const events = [report("Q", NONE, "waiting", crashed), down("C"), late];
    expect(sent(P.after(events, restarted()))).toEqual(["state-request(0)→C", "state-request(0)→Q"]);
  });

  test("takes a reported decision without announcing it", () => {
    expect(P.does([report("Q", NONE, "aborted")], restarted())).toBe("end(aborted)*, resource abort ⇒ forgotten");
  });

  test("is not stopped by a refusal, since it leads no election", () => {
    expect(P.does([refused("Q", of(3, "Q"))], restarted())).toBe("ignored late-refusal");
  });

  test("attempts under its own place in the order after a total failure", () => {
    expect(sent(P.after(allCrashed, restarted()))).toEqual(["precommit(2P)→Q"]);
    const others = [report("C", NONE, "precommitted", crashed), report("P", NONE, "waiting", crashed)];
    expect(sent(Q.after(others, Q.restartedAfter(inDoubt).state))).toEqual(["precommit(3Q)→P"]);
  });

  test("still recognises a total failure after it has answered a leader", () => {
    expect(sent(P.after([request("Q", of(3, "Q")), ...allCrashed], restarted()))).toEqual(["precommit(5P)→Q"]);
  });

  test("commits after a total failure only with every acknowledgement", () => {
    expect(P.does([...allCrashed, down("Q")], restarted())).toBe(WAITS);
    expect(P.does([...allCrashed, late], restarted())).toBe(
      "state-request→C, state-request→Q, timer decision ⇒ in-doubt",
    );
    expect(P.does([...allCrashed, accepted("Q", mine)], restarted())).toBe("resource commit ⇒ committing");
  });

  test("counts the states anew after an attempt that failed", () => {
    expect(sent(P.after([...allCrashed, late, ...allCrashed], restarted()))).toEqual(["precommit(5P)→Q"]);
  });
});

test("a site that has not restarted does not lead on the answers to its questions", () => {
  const events = [...inDoubt, { kind: "closed" } as const, down("C"), report("Q", NONE, "waiting")];
  expect(P.does(events)).toBe("ignored late-report");
});
