// The three-phase coordinator (protocols §B.1, §B.10): what it tells clients and operators, keeps, and sends again.

import { describe, expect, test } from "vitest";
import type { Input } from "../../../protocols/index.ts";
import {
  ack,
  applied,
  at,
  begin,
  descriptor,
  env,
  fresh,
  givenUp,
  id,
  inquire,
  machinesOf,
  message,
  no,
  operator,
  start,
  timeout,
  work,
  yes,
} from "../two-phase/lines.ts";
import {
  accepted,
  answers,
  ask,
  decides,
  down,
  FIRST,
  forms,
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
} from "./sites.ts";

const both = ["P", "Q"];
const inW = [begin(...both)];
const inP = [...inW, yes("P"), yes("Q")];
/** P has sent the decision, so only Q has yet to acknowledge it. */
const commits = [...inP, decides("P", "commit")];
const aborts = [...inP, decides("P", "abort")];
const startWithoutCaller: Input = { kind: "start", descriptor: descriptor(both), reply: null, cancelled: null };
const forget = message("P", { kind: "forget" });

describe.each(forms)("the coordinator of %s", (protocol) => {
  const C = new Site(protocol, "C");
  const { coordinator } = machinesOf(protocol);

  describe("at the start", () => {
    test("sends each branch the participants, its own work and the deadline", () => {
      const body = { kind: "prepare", participants: both, token: null, workCount: 0, work };
      expect(C.after(inW).sends).toEqual(both.map((to) => ({ to, body, timeoutMs: 100 })));
    });

    test("commits a transaction without branches at once, with a forced row", () => {
      expect(C.does([begin()])).toBe("end(committed)*, reply committed ⇒ forgotten");
      expect(C.after([begin()]).closed?.outcome).toMatchObject({ participants: [], until: "retention" });
    });

    test("aborts a cancelled transaction without votes, and waits for no acknowledgement", () => {
      const events = [at(fresh, start(both, null, givenUp))];
      expect(C.does(events)).toBe("end(aborted), abort→P, abort→Q, reply aborted ⇒ forgotten");
      expect(C.after(events).closed?.outcome).toMatchObject({ reason: "CANCELLED", participants: [] });
      expect(answers(C.after(events))).toEqual([{ outcome: "aborted", ...givenUp }]);
    });

    test("shows a transaction as active before it, and lets an operator cancel it", () => {
      const state = coordinator.init(env("C"), id);
      expect(answers(C.after([ask], state))).toEqual([{ outcome: "pending", state: "active", participants: [] }]);
      expect(C.does([operator("force-abort")], state)).toBe("reply pending ⇒ active");
      expect(C.does([operator("cancel")], state)).toBe("end(aborted), reply aborted ⇒ forgotten");
      expect(answers(C.after([operator("cancel")], state))).toEqual([{ outcome: "aborted", ...givenUp }]);
    });

    test.each<Row>([
      ["collects no votes for a second start", [...inW, start(both)], " ⇒ preparing"],
      [
        "answers the callers of both starts",
        [begin("P"), start(["P"]), no("P")],
        "end(aborted), reply aborted, reply aborted ⇒ forgotten",
      ],
      ["answers a start after the decision at once", [...commits, start(both)], "reply committed ⇒ committing"],
      ["answers nobody for a late start without a caller", [...commits, startWithoutCaller], " ⇒ committing"],
      [
        "answers only the first caller if the second start has none",
        [begin("P"), startWithoutCaller, no("P")],
        "end(aborted), reply aborted ⇒ forgotten",
      ],
    ])("%s", (_rule, events, does) => {
      expect(C.does(events)).toBe(does);
    });
  });

  describe("while it collects votes", () => {
    test.each<Row>([
      ["takes no vote from a node without a branch", [...inW, yes("P"), yes("X")], "ignored no-such-branch"],
      ["asks nobody again after a YES", [...inW, yes("P")], " ⇒ preparing"],
      ["does not abort for a link that goes down", [...inW, down("P")], " ⇒ preparing"],
      ["repeats PREPARE only to the branch that is back", [...inW, down("P"), up("P")], "prepare→P ⇒ preparing"],
      ["repeats no PREPARE to a branch that has voted", [...inW, yes("P"), down("P"), up("P")], " ⇒ preparing"],
      ["leaves an INQUIRE unanswered", [...inW, inquire("P")], "ignored decision-pending"],
      ["lets no operator force a commit", [...inW, operator("force-commit")], "reply pending ⇒ preparing"],
    ])("%s", (_rule, events, does) => {
      expect(C.does(events)).toBe(does);
    });

    test.each([
      ["a NO names its voter", [no("Q")], "VOTED_NO", "Q", ""],
      ["a timeout names the silent", [yes("P"), timeout("vote")], "TIMEOUT", null, "no vote in time from Q"],
      ["a link that is down is named", [down("Q"), timeout("vote")], "PARTICIPANT_UNREACHABLE", "Q", "no link to Q"],
      [
        "each link that is down is named once",
        [down("P"), down("Q"), down("Q"), timeout("vote")],
        "PARTICIPANT_UNREACHABLE",
        null,
        "no link to P, Q",
      ],
      [
        "a link that is back is not blamed",
        [down("P"), down("Q"), up("P"), timeout("vote")],
        "PARTICIPANT_UNREACHABLE",
        "Q",
        "no link to Q",
      ],
      [
        "the link of a branch that has voted is not blamed",
        [yes("P"), down("P"), timeout("vote")],
        "TIMEOUT",
        null,
        "no vote in time from Q",
      ],
      ["a site that asks", [request("P", of(2, "P"))], "TIMEOUT", null, "P stopped waiting for the votes"],
      ["a site's PREABORT", [preabort("P", of(2, "P"))], "TIMEOUT", null, "P stopped waiting for the votes"],
      ["a site's ABORT", [decides("P", "abort")], "TIMEOUT", "P", "P and others aborted without the coordinator"],
      ["a cancel without a caller", [operator("cancel", null)], "CANCELLED", null, ""],
    ])("gives the cause of an abort: %s", (_cause, events, reason, participant, detail) => {
      expect(answers(C.after([...inW, ...events]))).toEqual([{ outcome: "aborted", reason, participant, detail }]);
    });

    test("blames a link that was down before the start", () => {
      const cutOff = { ...env("C"), isLinked: (node: string) => node !== "Q" };
      const { state } = coordinator.stepWithoutState(cutOff, id, fresh, start(both));
      expect(answers(C.after([timeout("vote")], state))).toMatchObject([
        { reason: "PARTICIPANT_UNREACHABLE", participant: "Q" },
      ]);
    });
  });

  describe("in state p", () => {
    test.each<Row>([
      ["ignores an acknowledgement of a decision", [...inP, ack("P")], "ignored late-acknowledgement"],
      ["ignores a cancel that nobody waits for", [...inP, operator("cancel", null)], "ignored already-decided"],
      ["ends nothing on an operator's acknowledge", [...inP, operator("acknowledge")], "reply pending ⇒ preparing"],
      ["ignores a result of a resource", [...inP, applied], "ignored late-resource-result"],
      ["ignores a watermark", [...inP, { kind: "closed" }], "ignored nothing-to-do"],
      ["repeats PRECOMMIT to a branch that is back", [...inP, down("Q"), up("Q")], "precommit→Q ⇒ preparing"],
    ])("%s", (_rule, events, does) => {
      expect(C.does(events)).toBe(does);
    });

    test.each([
      ["commit", "committed"],
      ["abort", "aborted"],
    ] as const)("answers its client as an operator forces it to: %s", (decision, outcome) => {
      expect(answers(C.after([...inP, operator(`force-${decision}`, null)]))).toMatchObject([{ outcome }]);
    });

    test("is preparing on its own first attempt, and in doubt after a refusal or a restart", () => {
      const pending = (state: string): unknown => [{ outcome: "pending", state, participants: both }];
      expect(answers(C.after([...inP, ask]))).toEqual(pending("preparing"));
      expect(answers(C.after([...inP, refused("P", of(2, "P")), ask]))).toEqual(pending("in-doubt"));
      expect(answers(C.after([ask], C.restartedAfter(inP).state))).toEqual(pending("in-doubt"));
    });

    test("reports p of attempt 1 after a restart", () => {
      const { sends } = C.after([request("P", of(2, "P"))], C.restartedAfter(inP).state);
      expect(sends).toMatchObject([{ to: "P", body: { state: "precommitted", attempt: FIRST } }]);
    });

    test("announces a reported decision to all, and acknowledges nothing", () => {
      expect(sent(C.after([...inP, report("P", FIRST, "committed")]))).toEqual(["commit→P", "commit→Q"]);
    });

    test("forces its row in place of a record if the only participant sent the decision", () => {
      const events = [begin("P"), yes("P"), decides("P", "commit")];
      expect(C.does(events)).toBe("end(committed)*, ack→P, reply committed ⇒ forgotten");
    });
  });

  describe("after the decision", () => {
    const ofThree = [begin("P", "Q", "R"), yes("P"), yes("Q"), yes("R"), decides("P", "commit")];
    const damaged = [...ofThree, ack("Q", "commit", "rolled back: row 1")];

    test.each<Row>([
      ["acknowledges the same decision of another site", [...commits, decides("Q", "commit")], "ack→Q ⇒ committing"],
      ["ignores a repeated acknowledgement", [...commits, ack("P")], "ignored late-acknowledgement"],
      ["ignores a state", [...commits, report("Q", FIRST, "waiting")], "ignored late-report"],
      ["ignores an accepted attempt", [...commits, accepted("Q")], "ignored late-acknowledgement"],
      ["ignores a refusal", [...commits, refused("Q", of(2, "Q"))], "ignored late-refusal"],
      ["raises an alarm for a message to participants", [...commits, forget], "alarm impossible-message ⇒ committing"],
      ["repeats it to a branch that is back, and to no other", [...ofThree, up("R")], "commit→R ⇒ committing"],
      ["does not repeat it to a branch that knows it", [...commits, up("P")], "ignored nothing-to-do"],
      ["does not repeat it over a link that is down", [...commits, down("Q")], "ignored nothing-to-do"],
      ["answers a cancel with it", [...commits, operator("cancel")], "reply committed ⇒ committing"],
      ["lets no operator force another", [...commits, operator("force-abort")], "reply committed ⇒ committing"],
      ["raises an alarm for a report at once", damaged, "alarm heuristic ⇒ committing"],
      ["keeps a report until the last acknowledgement", [...damaged, ack("R")], "end(heuristic)* ⇒ forgotten"],
    ])("%s", (_rule, events, does) => {
      expect(C.does(events)).toBe(does);
    });

    test("reports it to a site that asks, under that site's election", () => {
      expect(C.after([...commits, request("Q", of(2, "Q"))]).sends).toMatchObject([
        { to: "Q", body: { election: of(2, "Q"), state: "committed", restarted: false } },
      ]);
      expect(sent(C.after([...commits, precommit("Q", of(2, "Q"))]))).toEqual(["state-report(2Q, committed)→Q"]);
      expect(sent(C.after([...aborts, preabort("Q", of(2, "Q"))]))).toEqual(["state-report(2Q, aborted)→Q"]);
    });

    test("gives the client the results of the branches that returned any", () => {
      const result = new Uint8Array([4, 2]);
      const events = [...inW, yes("P"), message("Q", { kind: "vote", vote: "yes", result }), decides("P", "commit")];
      expect(answers(C.after(events))).toEqual([
        { outcome: "committed", results: new Map([["Q", result]]), heuristic: false },
      ]);
    });

    test("flags a commit that a branch has contradicted", () => {
      expect(answers(C.after([...damaged, ask]))).toMatchObject([{ outcome: "committed", heuristic: true }]);
    });

    test("tells the reason of an abort again, also after a restart", () => {
      const detail = "the sites aborted without the coordinator";
      const told = [{ outcome: "aborted", reason: "TIMEOUT", detail, participant: null }];
      expect(answers(C.after([...aborts, ask]))).toEqual(told);
      expect(answers(C.after([ask], C.restartedAfter(aborts).state))).toEqual(told);
    });

    test("keeps the row of a commit without a reason, for the time of retention", () => {
      expect(C.after([...commits, ack("Q")]).closed?.outcome).toEqual({
        outcome: "committed",
        reason: null,
        detail: "",
        result: null,
        participants: both,
        until: "retention",
      });
    });

    test("shows the missing acknowledgements only of a commit that no branch has contradicted", () => {
      const missing = (events: Row[1]): unknown => coordinator.view(C.after(events).state).unacknowledged;
      expect(missing(ofThree)).toEqual(["Q", "R"]);
      expect(missing(damaged)).toBeUndefined();
      expect(missing(aborts)).toBeUndefined();
    });
  });
});
