/** What a leader does for an id without a state: it recovers, answers by the outcome row, or ignores a late input. */

import { describe, expect, test } from "vitest";
import type { Input, NoStateReason } from "../../../protocols/index.ts";
import { ack, applied, at, closed, commit, fresh, message, operator, timeout } from "../two-phase/lines.ts";
import {
  accepted,
  by,
  foreign,
  forgotten,
  leader,
  lost,
  membership,
  nack,
  newBallot,
  otherLeader,
  over,
  pending,
  promise,
  request,
  start,
  up,
  watermark,
  type Row,
} from "./steps.ts";

const committed = closed("committed", ["P", "Q"]);

test.each<readonly [what: string, input: Input, reason: string]>([
  ["an acknowledgement", ack("P"), "late-acknowledgement"],
  ["a promise", promise("A1"), "late-promise"],
  ["an acceptance", accepted("A1"), "late-acceptance"],
  ["a NACK", nack("A1", by("L")), "outbid"],
  ["a PENDING", pending("A1"), "decision-pending"],
  ["a FORGOTTEN", over("A1", "commit"), "late-decision"],
  ["the begin of a commit", message("A1", { kind: "begin-commit", membership }), "late-prepare"],
  ["a timeout", timeout("ballot"), "late-timeout"],
  ["a link", up("A1"), "nothing-to-do"],
  ["a watermark", watermark, "nothing-to-do"],
  ["a resource's result", applied, "late-resource-result"],
  ["a start without a caller", start({}, null), "already-decided"],
  ["a cancel without a caller", operator("cancel", null), "already-decided"],
])("%s recovers nothing", (_what, input, reason) => {
  expect(leader.does([at(lost, input)])).toBe(`ignored ${reason}`);
});

test("a message for a branch raises an alarm", () => {
  expect(leader.does([at(lost, commit)])).toBe("alarm impossible-message ⇒ forgotten");
});

test("an acceptor that knows no members is told to close a finished transaction", () => {
  expect(leader.step([at(committed, request("A1", null))]).sends).toEqual([
    { to: "A1", body: { kind: "close", decision: "commit" } },
  ]);
});

describe.each([lost, foreign])("an id that is $kind", (absence) => {
  test.each([start({}, 9), operator("cancel"), operator("acknowledge")])(
    "is recovered for the caller of $kind, who gets the outcome",
    (input) => {
      expect(leader.does([at(absence, input)])).toBe(newBallot);
      expect(leader.step([at(absence, input), over("A1", "commit")]).effects).toMatchObject([
        { kind: "reply", to: 9, answer: { outcome: "committed" } },
      ]);
    },
  );
});

describe("a branch in doubt asks", () => {
  const asks = [at(forgotten, request("P"))];

  test("an id that was never used is not recovered", () => {
    expect(leader.does([at(fresh, request("P"))])).toBe("ignored nothing-to-do");
  });

  test("an id that this incarnation has finished is not recovered", () => {
    expect(leader.does(asks)).toBe("ignored nothing-to-do");
  });

  test("a forgotten id of an earlier incarnation is recovered, with the members that the branch names", () => {
    expect(leader.does(asks, { incarnation: 2 })).toBe(newBallot);
    expect(leader.view(asks, { incarnation: 2 }).participants).toEqual(["P", "Q"]);
  });

  test("a forgotten id of another coordinator is recovered", () => {
    expect(otherLeader.does(asks)).toBe(newBallot);
  });
});

describe("a heuristic report about a finished transaction", () => {
  const report = at(committed, ack("P", "commit", "rolled back: the disk is gone"));
  const contradicted = (): NoStateReason => {
    const row = leader.step([report]).closed?.outcome;
    if (row === undefined) throw new Error("the report left no row");
    return { kind: "closed", closed: row };
  };

  test("is forced into its row, and raises an alarm", () => {
    expect(leader.does([report])).toBe("end(heuristic)*, alarm heuristic ⇒ forgotten");
  });

  test("is released by an operator's acknowledgement", () => {
    expect(leader.does([at(contradicted(), operator("acknowledge"))])).toBe(
      "end(heuristic)*, forget→P, reply committed ⇒ forgotten",
    );
    expect(leader.does([at(contradicted(), operator("acknowledge", null))])).toBe(
      "end(heuristic)*, forget→P ⇒ forgotten",
    );
  });

  test("is released by no other act", () => {
    expect(leader.does([at(contradicted(), operator("cancel"))])).toBe("reply committed ⇒ forgotten");
  });
});

test.each<Row>([
  ["a commit", [at(committed, operator("acknowledge"))], "reply committed ⇒ forgotten"],
  ["a dropped row", [at(forgotten, operator("acknowledge"))], "reply forgotten ⇒ forgotten"],
])("an operator who acknowledges %s is only told its outcome", (_what, events, does) => {
  expect(leader.does(events)).toBe(does);
});
