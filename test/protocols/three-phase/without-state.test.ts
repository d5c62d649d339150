// What the sites of three-phase commit answer for an id of which they hold no state (protocols §0.5, §B.3, §B.10).

import { describe, expect, test } from "vitest";
import { forcedRow } from "../../../protocols/heuristic.ts";
import type { Decision, Input, NoStateReason } from "../../../protocols/index.ts";
import {
  abort,
  ack,
  applied,
  at,
  closed,
  commit,
  fresh,
  inquire,
  message,
  no,
  operator,
  prepare,
  timeout,
  token,
  yes,
} from "../two-phase/lines.ts";
import {
  accepted,
  answers,
  ask,
  decides,
  FIRST,
  of,
  preabort,
  precommit,
  refused,
  report,
  request,
  sent,
  Site,
  up,
} from "./sites.ts";

type Row = readonly [rule: string, absence: NoStateReason, input: Input, does: string];

// Without a state there is no termination, so both forms run the same code.
const C = new Site("3pc", "C");
const P = new Site("3pc", "P");
const lost: NoStateReason = { kind: "lost" };
const foreign: NoStateReason = { kind: "foreign" };
const forgotten: NoStateReason = { kind: "forgotten" };
const committed = closed("committed", ["P", "Q"]);
const aborted = closed("aborted", ["P", "Q"], "row 1 is missing");
const forget = message("C", { kind: "forget" });
const IMPOSSIBLE = "alarm impossible-message ⇒ forgotten";

describe.each([
  ["the coordinator", C],
  ["a participant", P],
])("%s", (_role, site) => {
  test.each<Row>([
    ["ignores an acknowledgement", committed, ack("Q"), "ignored late-acknowledgement"],
    ["ignores an accepted attempt", committed, accepted("Q"), "ignored late-acknowledgement"],
    ["ignores a state", committed, report("Q", FIRST, "waiting"), "ignored late-report"],
    ["ignores a refusal", committed, refused("Q", of(2, "Q")), "ignored late-refusal"],
    ["ignores a timeout", committed, timeout("decision"), "ignored late-timeout"],
    ["ignores a link that is back", committed, up("Q"), "ignored nothing-to-do"],
    ["ignores a result of a resource", committed, applied, "ignored late-resource-result"],
    ["acknowledges the commit that it knows", committed, decides("Q", "commit"), "ack→Q ⇒ forgotten"],
    ["acknowledges the abort that it knows", aborted, decides("Q", "abort"), "ack(abort)→Q ⇒ forgotten"],
    ["does not acknowledge a decision for a foreign id", foreign, decides("Q", "commit"), IMPOSSIBLE],
  ])("%s", (_rule, absence, input, does) => {
    expect(site.does([at(absence, input)])).toBe(does);
  });

  test.each([
    [committed, "abort", "Q sent abort after commit"],
    [aborted, "commit", "Q sent commit after abort"],
  ] as const)("names both decisions in the alarm for a second one (%#)", (absence, decision, detail) => {
    expect(site.after([at(absence, decides("Q", decision))]).effects).toEqual([
      { kind: "alarm", alarm: "second-decision", detail },
    ]);
  });

  test.each([
    ["a request for its state", request],
    ["PRECOMMIT", precommit],
    ["PREABORT", preabort],
  ])("answers %s with the outcome in its row", (_kind, asks) => {
    expect(sent(site.after([at(committed, asks("Q", of(2, "Q")))]))).toEqual(["state-report(2Q, committed)→Q"]);
    expect(sent(site.after([at(aborted, asks("Q", of(2, "Q")))]))).toEqual(["state-report(2Q, aborted)→Q"]);
  });
});

describe("the coordinator alone", () => {
  const forced = (said: Decision): NoStateReason => ({ kind: "closed", closed: forcedRow(said, "fire", ["P", "Q"]) });

  test.each<Row>([
    ["sends no ABORT for a late YES of a commit", committed, yes("P"), "ignored late-vote"],
    ["sends no ABORT for a late YES of a forgotten id", forgotten, yes("P"), "ignored late-vote"],
    ["sends no ABORT to a branch that voted NO", lost, no("P"), "ignored late-vote"],
    ["raises an alarm for FORGET", committed, forget, IMPOSSIBLE],
    ["starts nothing for a question about a fresh id", fresh, ask, "reply unknown ⇒ forgotten"],
    ["answers a cancel with the outcome", committed, operator("cancel"), "reply committed ⇒ forgotten"],
    ["ignores a cancel that nobody waits for", committed, operator("cancel", null), "ignored already-decided"],
    ["keeps a heuristic row on a cancel", forced("commit"), operator("cancel"), "reply committed ⇒ forgotten"],
    ["has no row to acknowledge for a forgotten id", forgotten, operator("acknowledge"), "reply forgotten ⇒ forgotten"],
    [
      "takes an acknowledge that nobody waits for",
      forced("commit"),
      operator("acknowledge", null),
      "end(heuristic)* ⇒ forgotten",
    ],
    [
      "keeps a report for an id that it has forgotten",
      forgotten,
      ack("P", "commit", "rolled back: x"),
      "end(heuristic)*, alarm heuristic ⇒ forgotten",
    ],
    [
      "makes an ordinary row of a forced abort that the sites confirm",
      forced("abort"),
      decides("Q", "abort"),
      "end(aborted)*, ack(abort)→Q ⇒ forgotten",
    ],
  ])("%s", (_rule, absence, input, does) => {
    expect(C.does([at(absence, input)])).toBe(does);
  });

  test("tells a client that a transaction without a record aborted in a restart", () => {
    expect(answers(C.after([at(lost, ask)]))).toMatchObject([{ outcome: "aborted", reason: "COORDINATOR_RESTARTED" }]);
  });

  test("records a forced abort as its own rollback if the sites commit", () => {
    const row = C.after([at(forced("abort"), decides("Q", "commit"))]).closed?.outcome;
    expect(row).toMatchObject({ outcome: "heuristic", reason: null, until: "acknowledged" });
    expect(row?.detail).toMatch(/^HEURISTIC_MIXED: commit was decided; C rolled back: /);
  });
});

describe("a participant alone", () => {
  const byOperator = closed("heuristic", ["P", "Q"], "committed: x");

  test.each<Row>([
    ["does not vote again after its commit", committed, prepare(token, 1), "ignored late-prepare"],
    ["ignores FORGET", committed, forget, "ignored nothing-to-do"],
    ["raises an alarm for INQUIRE", committed, inquire("Q"), IMPOSSIBLE],
    ["does not abort on a PRECOMMIT whose vote it has lost", fresh, precommit("C"), "alarm lost-memory ⇒ forgotten"],
    ["acknowledges the commit that an operator had forced", byOperator, commit, "ack→C ⇒ forgotten"],
    ["reports a forced commit on ABORT", byOperator, abort, "ack(heuristic)→C ⇒ forgotten"],
  ])("%s", (_rule, absence, input, does) => {
    expect(P.does([at(absence, input)])).toBe(does);
  });

  test("repeats its NO with the reason in its row", () => {
    const { closed: row } = P.after([at(fresh, abort)]);
    if (row === undefined) throw new Error("nothing was kept");
    expect(P.after([at({ kind: "closed", closed: row.outcome }, prepare(token, 1))]).sends).toEqual([
      { to: "C", body: { kind: "vote", vote: "no", reason: "CANCELLED", detail: "the coordinator aborted" } },
    ]);
  });
});
