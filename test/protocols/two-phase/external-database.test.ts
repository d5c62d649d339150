/** A branch whose database has a log of its own: one phase, restarts, and found branches (protocols §A.15, §A.20-4). */

import { describe, expect, test } from "vitest";
import type { Input, LogRecord } from "../../../protocols/index.ts";
import { recordsOfFound } from "../../../protocols/two-phase/found-branch.ts";
import {
  abort,
  applied,
  commit,
  damaged,
  env,
  fresh,
  id,
  item,
  line,
  machinesOf,
  message,
  none,
  operator,
  prepare,
  resource,
  token,
  work,
  worked,
} from "./lines.ts";

const { participant } = machinesOf("2pc");
const external = { ...env("P"), sharesLog: false };
const resolve = message("C", { kind: "resolve-one-phase" });
const stateRequest = message("Q", { kind: "state-request", election: { round: 2, node: "Q" } });
const voted = (...participants: string[]): LogRecord => ({
  kind: "prepare",
  coordinator: "C",
  participants,
  token,
  redo: work,
  result: none,
});
const found = recordsOfFound("P", id, work);

function restored(records: readonly LogRecord[], inputs: readonly Input[] = [], known = external): string {
  let step = participant.restore(known, id, records);
  for (const input of inputs) step = participant.step(known, step.state, input);
  return line(participant, step);
}

describe("a commit in one phase", () => {
  test("forces a prepare record without participants before the database commits", () => {
    let step = participant.stepWithoutState(external, id, fresh, item(1, null));
    for (const input of [
      worked(1),
      message("C", { kind: "commit-one-phase", token, workCount: 1, work: null }),
      resource({ kind: "prepared", vote: "yes", redo: work, result: none }),
    ])
      step = participant.step(external, step.state, input);
    expect(step.records).toEqual([{ record: voted(), force: true }]);
    expect(line(participant, step)).toBe("prepare*, resource commit ⇒ committing");
  });

  test("is finished after a restart, and its result is sent in place of an ACK", () => {
    expect(restored([voted()])).toBe("resource adopt, resource commit ⇒ committing");
    expect(restored([voted()], [applied])).toBe("end(committed)*, result(committed)→C ⇒ forgotten");
  });
});

test.each([
  ["commit is sent to the database again", "commit", "resource adopt, resource commit, "],
  ["abort takes no locks", "abort", ""],
] as const)("after a restart an operator's %s", (_, did, requests) => {
  expect(restored([voted("P", "Q"), { kind: "heuristic", did, reason: "" }])).toBe(
    `inquire→C, ${requests}alarm heuristic, timer decision ⇒ heuristic`,
  );
});

describe("a branch that was found", () => {
  test("votes NO and stays in doubt", () => {
    expect(restored(found, [prepare(token, 1)])).toBe("no→C ⇒ in-doubt");
  });

  test("forces its abort, although presumed abort does not ask for that", () => {
    expect(restored(found, [abort])).toBe("end(aborted)*, resource abort ⇒ forgotten");
  });

  test("forces its abort on a message of three-phase commit, and sends no one-phase result", () => {
    expect(restored(found, [stateRequest])).toBe("end(aborted)*, resource abort ⇒ forgotten");
  });

  test("keeps an operator's act when a message of three-phase commit arrives", () => {
    expect(restored(found, [operator("force-commit"), stateRequest])).toBe("ignored nothing-to-do");
  });

  test("reports an abort, and frees its locks, if an operator's commit could not be applied", () => {
    expect(restored(found, [operator("force-commit"), damaged, resolve])).toBe(
      "end(aborted)*, result(aborted)→C, resource abort ⇒ forgotten",
    );
  });

  test("is not aborted any more once it was told to commit", () => {
    expect(restored(found, [commit, damaged, resolve])).toBe("alarm impossible-message ⇒ heuristic");
  });
});

test.each<[string, readonly LogRecord[], typeof external]>([
  ["it knows its peers", [voted("P", "Q"), { kind: "prepared-after-restart" }], external],
  ["it was prepared without a restart", [voted("P")], external],
  ["its data is in the journal", found, env("P")],
])("a branch does not count as found, and repeats its YES, if %s", (_, records, known) => {
  expect(restored(records, [prepare(token, 1)], known)).toBe("yes→C ⇒ in-doubt");
});

describe("a record that is forced during the look", () => {
  const result = Uint8Array.of(7);
  const looked = (failure: { reason: "NOT_JOINED"; detail: string } | null) => resource({ kind: "looked", failure });

  function ahead(inputs: readonly Input[], machine = participant) {
    let step = machine.stepWithoutState(external, id, fresh, item(1, null));
    const vote = resource({ kind: "prepared", vote: "yes", redo: work, result, awaitsLook: true });
    for (const input of [worked(1), prepare(token, 1), vote, ...inputs])
      step = machine.step(external, step.state, input);
    return step;
  }

  test("is that of a found branch, and no vote", () => {
    expect(ahead([]).records).toEqual(found.map((record) => ({ record, force: true })));
    expect(line(participant, ahead([]))).toMatch(/, resource look ⇒ preparing$/);
    expect(line(participant, ahead([prepare(token, 1)]))).toBe("ignored late-prepare");
  });

  test("is followed by YES with the branch's result, which it repeats", () => {
    const yes = [{ to: "C", body: { kind: "vote", vote: "yes", result } }];
    expect(line(participant, ahead([looked(null)]))).toBe("yes→C, timer decision ⇒ in-doubt");
    expect([ahead([looked(null)]).sends, ahead([looked(null), prepare(token, 1)]).sends]).toEqual([yes, yes]);
    expect(line(participant, ahead([looked(null), looked(null)]))).toBe("ignored late-resource-result");
  });

  test("is followed by NO and a rollback if the look fails", () => {
    const failure = { reason: "NOT_JOINED", detail: "why" } as const;
    expect(line(participant, ahead([looked(failure)]))).toBe("end(aborted), no→C, resource abort ⇒ forgotten");
    expect(ahead([looked(failure)]).sends).toEqual([{ to: "C", body: { kind: "vote", vote: "no", ...failure } }]);
  });

  test("does not outlive the acknowledgement of an abort under presumed nothing", () => {
    const machine = machinesOf("2pc-presumed-nothing").participant;
    expect(ahead([abort], machine).closed?.force).toBe(true);
    expect(ahead([looked({ reason: "NOT_JOINED", detail: "why" })], machine).closed?.force).toBe(true);
  });
});
