// How long the sites of three-phase commit wait (protocols §B.2), and which timers they cancel or ignore.

import { describe, expect, test } from "vitest";
import type { Timer, TimerStep } from "../../../protocols/index.ts";
import {
  abort,
  active,
  at,
  begin,
  commit,
  env,
  type Event,
  fresh,
  inDoubt,
  item,
  no,
  operator,
  prepare,
  timeout,
  token,
  yes,
} from "../two-phase/lines.ts";
import { decides, forms, of, precommit, refused, report, request, Site } from "./sites.ts";

const { voteMs, acknowledgementMs, decisionMs, retryCapMs } = env("P").times;
const late = timeout("decision");
const inP = [begin("P", "Q"), yes("P"), yes("Q")];
const leads = [...inDoubt, late];
const announces = [...leads, report("Q", of(2, "P"), "aborted")];

/** A wait of the termination is never shorter than its minimum, and up to half as long again. */
const atLeast = (minMs: number): TimerStep => ({ set: "decision", minMs, maxMs: minMs * 1.5 });
/** The wait before a decision is repeated lies around its mean. */
const around = (meanMs: number): TimerStep => ({ set: "acknowledgement", minMs: meanMs / 2, maxMs: meanMs * 1.5 });
const repeated = (event: Event, count: number): Event[] => Array.from({ length: count }, () => event);
/** The longest waits of a leader for the states, for the attempt, and for the decision to arrive. */
const followerMs = 3 * 1.5 * decisionMs;

describe.each(forms)("under %s", (protocol) => {
  const C = new Site(protocol, "C");
  const P = new Site(protocol, "P");

  test("the coordinator waits for votes exactly as long as the client said", () => {
    expect(C.after([begin("P", "Q")]).timers).toEqual([{ set: "vote", minMs: 100, maxMs: 100 }]);
  });

  test("the last YES replaces the wait for votes by that for acknowledgements", () => {
    expect(C.after(inP).timers).toEqual([{ cancel: "vote" }, atLeast(acknowledgementMs)]);
  });

  test("a NO cancels the wait for votes", () => {
    expect(C.after([begin("P", "Q"), no("P")]).timers).toEqual([{ cancel: "vote" }, around(acknowledgementMs)]);
    expect(C.after([begin("P"), no("P")]).timers).toEqual([{ cancel: "vote" }]);
  });

  test("PREPARE cancels the idle timer", () => {
    expect(P.after([...active, prepare(token, 1)]).timers).toEqual([{ cancel: "idle" }]);
  });

  test("a participant in w outwaits the coordinator's wait for votes", () => {
    expect(P.after(inDoubt).timers).toEqual([atLeast(voteMs + decisionMs)]);
  });

  test("a participant in p outwaits the coordinator's longest wait for acknowledgements", () => {
    expect(P.after([...inDoubt, precommit("C")]).timers).toEqual([atLeast(1.5 * acknowledgementMs + decisionMs)]);
  });

  test("a follower outwaits three rounds of its leader, and so does a leader that was refused", () => {
    expect(P.after([...inDoubt, request("Q", of(3, "Q"))]).timers).toEqual([atLeast(followerMs)]);
    expect(P.after([...leads, refused("Q", of(3, "Q"))]).timers).toEqual([atLeast(followerMs)]);
  });

  test("the decision cancels the timer of the termination", () => {
    expect(P.after([...inDoubt, commit]).timers).toEqual([{ cancel: "decision" }]);
    expect(P.after(announces).timers).toEqual([{ cancel: "decision" }, around(acknowledgementMs)]);
    expect(P.after([...inDoubt, operator("force-abort"), abort]).timers).toEqual([{ cancel: "decision" }]);
  });

  test("a coordinator that an operator made answer cancels it too", () => {
    expect(C.after([...inP, operator("force-abort")]).timers).toEqual([{ cancel: "decision" }]);
  });

  test.each([
    [1, 2 * acknowledgementMs],
    [2, 4 * acknowledgementMs],
    [9, retryCapMs],
  ])("repetition %i of a decision is followed by a wait of about %i ms", (count, meanMs) => {
    const timeouts = repeated(timeout("acknowledgement"), count);
    expect(C.after([...inP, decides("P", "commit"), ...timeouts]).timers).toEqual([around(meanMs)]);
    expect(P.after([...announces, ...timeouts]).timers).toEqual([around(meanMs)]);
  });

  test("a branch that an operator ended doubles the wait between its questions", () => {
    expect(P.after([...inDoubt, operator("force-abort"), late, late]).timers).toEqual([atLeast(4 * decisionMs)]);
  });

  const stale: readonly (readonly [state: string, site: Site, events: readonly Event[], timers: readonly Timer[]])[] = [
    ["the coordinator in w", C, [begin("P", "Q")], ["decision", "acknowledgement"]],
    ["the coordinator in p", C, inP, ["vote", "acknowledgement"]],
    ["the coordinator that announces", C, [begin("P", "Q"), no("P")], ["vote", "decision"]],
    ["an idle branch", P, active, ["decision", "acknowledgement"]],
    ["a branch whose statement runs", P, [at(fresh, item(1, null))], ["idle"]],
    ["a branch in w", P, inDoubt, ["idle", "acknowledgement"]],
    ["a branch that commits", P, [...inDoubt, commit], ["idle", "decision"]],
    ["a branch that announces", P, announces, ["idle", "decision"]],
    ["a branch that an operator ended", P, [...inDoubt, operator("force-abort")], ["idle", "acknowledgement"]],
  ];
  test.each(stale)("%s ignores the timers of other states", (_state, site, events, timers) => {
    for (const timer of timers) expect(site.does([...events, timeout(timer)]), timer).toBe("ignored late-timeout");
  });
});

describe("a leader of 3pc", () => {
  const P = new Site("3pc", "P");

  test.each([
    [1, 2 * decisionMs],
    [2, 4 * decisionMs],
    [3, 8 * decisionMs],
    [40, retryCapMs],
  ])("doubles its wait up to the cap: after %i timeouts it is %i ms", (count, waitMs) => {
    expect(P.after([...inDoubt, ...repeated(late, count)]).timers).toEqual([atLeast(waitMs)]);
  });

  test("waits for its attempt as long as for the states", () => {
    expect(P.after([...leads, late, report("Q", of(2, "P"), "waiting")]).timers).toEqual([atLeast(4 * decisionMs)]);
  });

  test("takes a refusal for a round without progress", () => {
    expect(P.after([...leads, refused("Q", of(3, "Q")), late]).timers).toEqual([atLeast(8 * decisionMs)]);
  });

  test("starts with the shortest wait again after it has followed another", () => {
    expect(P.after([...leads, late, request("Q", of(3, "Q")), late]).timers).toEqual([atLeast(2 * decisionMs)]);
  });
});
