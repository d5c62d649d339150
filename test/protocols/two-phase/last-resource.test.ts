/** The rules of protocols §A.16: one branch of a transaction can't prepare, and its commit is the decision. */

import { describe, expect, test } from "vitest";
import type { Input } from "../../../protocols/index.ts";
import {
  abort,
  ack,
  active,
  applied,
  begin,
  commit,
  env,
  type Event,
  id,
  inquire,
  line,
  machinesOf,
  message,
  no,
  none,
  operator,
  prepare,
  readOnly,
  resource,
  run,
  timeout,
  token,
  work,
  yes,
} from "./lines.ts";

type Row = readonly [row: string, events: readonly Event[], does: string];
const { coordinator, participant } = machinesOf("2pc");
const failure = { outcome: "aborted", reason: "CONSTRAINT", detail: "" } as const;

describe("the coordinator", () => {
  const last = (from: string): Input => message(from, { kind: "vote", vote: "last", result: work });
  const committed = (from: string): Input =>
    message(from, { kind: "one-phase-result", outcome: "committed", result: none });
  const aborted = message("L", { kind: "one-phase-result", ...failure });
  const retired = message("L", { kind: "one-phase-result", outcome: "unknown", report: "unknown: retired" });
  const restored = message("L", { kind: "one-phase-result", ...failure, doubt: "unknown: restored" });
  const voting = [begin("P", "L", "R"), last("L"), readOnly("R")];
  const asked = [...voting, yes("P")];

  test.each<Row>([
    ["waits for all votes", voting, " ⇒ preparing"],
    ["a NO aborts the last resource", [...voting, no("P")], "end(aborted), abort→L, reply aborted ⇒ forgotten"],
    ["all have voted", asked, "last-resource*, commit-one-phase→L, timer one-phase ⇒ preparing"],
    ["an inquiry", [...asked, inquire("P")], "pending→P ⇒ preparing"],
    ["the votes' timeout aborts no more", [...asked, timeout("vote")], "ignored late-timeout"],
    ["a cancel aborts no more", [...asked, operator("cancel")], "reply pending ⇒ preparing"],
    ["nothing can be forced", [...asked, operator("force-abort")], "reply pending ⇒ preparing"],
    ["no result", [...asked, timeout("one-phase")], "resolve-one-phase→L, timer one-phase ⇒ preparing"],
    ["a result of another branch", [...asked, committed("P")], "ignored late-one-phase-result"],
    [
      "committed",
      [...asked, committed("L")],
      "commit*, commit→P, commit→L, reply committed, timer acknowledgement ⇒ committing",
    ],
    ["the result twice", [...asked, committed("L"), committed("L")], "ignored late-one-phase-result"],
    ["all acknowledge", [...asked, committed("L"), ack("P"), ack("L")], "end(committed) ⇒ forgotten"],
    ["aborted", [...asked, aborted], "end(aborted), abort→P, reply aborted ⇒ forgotten"],
    ["retired", [...asked, retired], "alarm heuristic ⇒ in-doubt"],
    ["a restored copy's abort proves nothing", [...asked, restored], "alarm heuristic ⇒ in-doubt"],
    ["retired, one alarm", [...asked, retired, retired], "ignored late-one-phase-result"],
    ["retired, an inquiry", [...asked, retired, inquire("P")], "pending→P ⇒ in-doubt"],
    [
      "retired, an operator commits",
      [...asked, retired, operator("force-commit", null)],
      "commit*, commit→P, commit→L, reply committed, timer acknowledgement ⇒ committing",
    ],
    [
      "retired, an operator aborts",
      [...asked, retired, operator("force-abort", null)],
      "end(heuristic)*, abort→P, abort→L, reply aborted ⇒ forgotten",
    ],
  ])("%s", (_row, events, does) => expect(line(coordinator, run(coordinator, "C", events))).toBe(does));

  test("the client gets the rows of the last resource's vote", () => {
    const { effects } = run(coordinator, "C", [...asked, committed("L")]);
    expect(effects).toMatchObject([{ answer: { results: new Map([["L", work]]) } }]);
  });

  test("two last resources abort, and both are named", () => {
    const step = run(coordinator, "C", [...voting, last("P")]);
    expect(line(coordinator, step)).toBe("end(aborted), abort→P, abort→L, reply aborted ⇒ forgotten");
    expect(step.closed?.outcome.reason).toBe("CANNOT_PREPARE");
    expect(step.closed?.outcome.detail).toContain("L and P");
  });

  test.each([
    ["2pc", committed("L"), "commit*, commit→P, commit→L, timer acknowledgement ⇒ committing"],
    ["2pc", aborted, "end(aborted), abort→P ⇒ forgotten"],
    ["2pc-presumed-nothing", aborted, "abort*, abort→P, timer acknowledgement ⇒ aborting"],
  ] as const)("%s: after a restart the result reaches the yes voters (%#)", (protocol, result, does) => {
    const machine = machinesOf(protocol).coordinator;
    const { records = [] } = run(machine, "C", asked);
    const step = machine.restore(
      env("C"),
      id,
      records.map(({ record }) => record),
    );
    expect(line(machine, step)).toBe("resolve-one-phase→L, timer one-phase ⇒ preparing");
    expect(line(machine, run(machine, "C", [result], step.state))).toBe(does);
  });
});

describe("the last resource", () => {
  const open = resource({ kind: "prepared", vote: "yes", redo: work, result: none, isLast: true });
  const voted = [...active, prepare(token, 1), open];
  const asked = [...voted, message("C", { kind: "commit-one-phase", token: null, workCount: 0, work: null })];

  test.each<Row>([
    ["forces its record before its vote", voted, "prepare*, last→C, timer idle ⇒ active"],
    ["PREPARE again", [...voted, prepare(token, 1)], "last→C ⇒ active"],
    ["COMMIT_1P", asked, "resource commit ⇒ committing"],
    ["RESOLVE_1P", [...voted, message("C", { kind: "resolve-one-phase" })], "resource commit ⇒ committing"],
    ["the database commits", [...asked, applied], "end(committed)*, result(committed)→C ⇒ forgotten"],
    [
      "the database refuses",
      [...asked, resource({ kind: "applied", ...failure })],
      "end(aborted)*, result(aborted)→C, resource abort ⇒ forgotten",
    ],
    ["ABORT", [...voted, abort], "end(aborted), resource abort ⇒ forgotten"],
    ["COMMIT before its own commit", [...voted, commit], "alarm impossible-message ⇒ active"],
    ["the coordinator is silent", [...voted, timeout("idle")], "end(aborted)*, resource abort ⇒ forgotten"],
    ["the coordinator is lost", [...voted, { kind: "closed" }], "end(aborted)*, resource abort ⇒ forgotten"],
    [
      "a peer in doubt asks",
      [...voted, message("Q", { kind: "decision-request" })],
      "end(aborted)*, reply(abort)→Q, resource abort ⇒ forgotten",
    ],
    ["no operator can commit it", [...voted, operator("force-commit")], "reply pending ⇒ active"],
  ])("%s", (_row, events, does) => expect(line(participant, run(participant, "P", events))).toBe(does));

  test("after a restart it asks its database, and not its coordinator", () => {
    const { records = [] } = run(participant, "P", voted);
    const step = participant.restore(
      { ...env("P"), sharesLog: false },
      id,
      records.map(({ record }) => record),
    );
    expect(line(participant, step)).toBe("resource adopt, resource commit ⇒ committing");
  });
});
