/** What a participant does about an id whose vote a crash may have taken (protocols §A.20-2 to 5). */

import { describe, expect, test } from "vitest";
import { C, envOf } from "../../../lab/simulate/setting.ts";
import {
  GROUP_WIDTH,
  protocols,
  transactionId,
  type Input,
  type Message,
  type NoStateReason,
  type Scan,
} from "../../../protocols/index.ts";

const machine = protocols["2pc"].participant;
const id = transactionId(C, 1, 1);
const redo = Uint8Array.of(7);
const pending: Scan = { kind: "pending", redo };
const failed: Scan = { kind: "failed", why: "no connection", redo };
const done: Scan = { kind: "done", redo };

const say = (body: Message, from = C): Input => ({ kind: "message", from, body, expired: false });
const work = Uint8Array.of(1);
const prepare = { participants: ["P1", "P2"], token: null, workCount: 0, work };
const PREPARE = say({ kind: "prepare", ...prepare });
const LAST_WORK = say({ kind: "last-work", ...prepare });
const WORK = say({ kind: "work", token: null, item: 1, work });
const COMMIT = say({ kind: "decision", decision: "commit" });
const ABORT = say({ kind: "decision", decision: "abort" });
const COMMIT_1P = say({ kind: "commit-one-phase", token: null, workCount: 0, work });
const RESOLVE_1P = say({ kind: "resolve-one-phase" });
const LISTED: Input = { kind: "scanned", isListed: true };
const UNLISTED: Input = { kind: "scanned", isListed: false };

const envAt = (scan: Scan | null) => envOf("P1", { sharesLog: false, incarnation: 2, scan: () => scan });

/** Steps the inputs, each after the last scan that is named before it. @returns the last step */
function after(first: Scan | null, ...events: readonly (Input | Scan)[]) {
  let scan = first;
  let step: ReturnType<typeof machine.step> = { state: null };
  for (const event of events)
    if ("redo" in event) scan = event;
    else if (step.state === null) step = machine.stepWithoutState(envAt(scan), id, { kind: "fresh" }, event);
    else step = machine.step(envAt(scan), step.state, event);
  return step;
}

const state = expect.anything();
const failure = { reason: "RESOURCE_FAILED", detail: "no connection" };
const NO = { to: C, body: { kind: "vote", vote: "no", ...failure } };

describe("before the scan", () => {
  test.each(Object.entries({ PREPARE, LAST_WORK, WORK, COMMIT, ABORT }))(
    "%s is postponed, and nothing else",
    (_, input) => {
      expect(after(pending, input)).toEqual({ state, postpone: true });
    },
  );

  test.each([
    ["PREPARE", PREPARE, NO],
    ["LAST_WORK", LAST_WORK, NO],
    ["WORK", WORK, { to: C, body: { kind: "work-failed", token: null, item: 1, ...failure, usable: false } }],
  ])("%s is refused without a record once the scan has failed", (_, input, refusal) => {
    expect(after(failed, input)).toEqual({ state, sends: [refusal] });
  });

  test("a repeated refusal keeps the state, so that postponed inputs are not offered in a loop", () => {
    const refused = after(failed, PREPARE).state;
    const again = machine.step(envAt({ ...failed, why: "another error" }), refused, PREPARE);
    expect(again.state).toBe(refused);
    expect(again.sends).toEqual([NO]);
  });

  test.each(Object.entries({ COMMIT, ABORT }))("%s is postponed also after a refusal", (_, input) => {
    expect(after(failed, PREPARE, input)).toEqual({ state, postpone: true });
  });

  test.each(Object.entries({ COMMIT_1P, RESOLVE_1P }))(
    "%s waits behind work, and aborts after its refusal",
    (_, input) => {
      expect(after(pending, input)).toEqual(after(null, input));
      expect(after(pending, WORK, input)).toEqual({ state, postpone: true });
      expect(after(failed, WORK, input)).toMatchObject({
        state: null,
        closed: { outcome: { outcome: "aborted" }, force: true },
        sends: [{ to: C, body: { kind: "one-phase-result", outcome: "aborted", ...failure } }],
        effects: [],
      });
    },
  );

  test("other participants and callers are told that the outcome is unknown", () => {
    expect(after(failed, PREPARE, say({ kind: "decision-request" }, "P2"))).toEqual({
      state,
      sends: [{ to: "P2", body: { kind: "decision-reply", answer: "unknown" } }],
    });
    const effects = [{ kind: "reply", to: 1, answer: { outcome: "unknown" } }];
    expect(after(pending, { kind: "ask", reply: 1 })).toEqual({ state: null, effects });
    expect(after(pending, PREPARE, { kind: "ask", reply: 1 })).toEqual({ state, effects });
    expect(after(pending, PREPARE, { kind: "operator", act: "force-abort", reason: "", reply: 1 })).toEqual({
      state,
      effects,
    });
  });

  test("an operator sees that the branch waits for the database, and not that it is in doubt", () => {
    expect(machine.view(after(pending, PREPARE).state)).toEqual({
      state: "preparing",
      participants: [],
      coordinator: C,
      waitingFor: expect.stringContaining("database"),
    });
  });

  test("an id that its coordinator closes is forgotten", () => {
    expect(after(failed, PREPARE, { kind: "closed" })).toEqual({ state: null });
  });

  test.each<[string, string, NoStateReason]>([
    ["was given out after the start", id, { kind: "fresh", sinceStart: true }],
    ["is closed", id, { kind: "forgotten" }],
    ["names acceptors", `${id}-${"0".repeat(GROUP_WIDTH)}`, { kind: "fresh" }],
  ])("an id that %s does not wait, and is not found", (_, other, absence) => {
    for (const input of [PREPARE, COMMIT, LISTED])
      expect(machine.stepWithoutState(envAt(pending), other, absence, input)).toEqual(
        machine.stepWithoutState(envAt(null), other, absence, input),
      );
  });
});

describe("the scan", () => {
  const records = [
    { record: expect.objectContaining({ kind: "prepare", coordinator: C, participants: ["P1"], redo }), force: true },
    { record: { kind: "prepared-after-restart" }, force: true },
  ];
  const adopt = { kind: "resource", request: { act: "adopt", redo } };

  test.each([
    ["is listed", [LISTED]],
    ["is listed, after a refusal", [PREPARE, LISTED]],
    ["is not listed, but was told to commit", [COMMIT, UNLISTED]],
    ["is not listed, but was told to commit before a refusal", [COMMIT, PREPARE, UNLISTED]],
  ])("finds a branch in doubt that %s", (_, inputs) => {
    const step = after(failed, ...inputs);
    expect(step).toMatchObject({ records, effects: [adopt], sends: [{ to: C, body: { kind: "inquire" } }] });
    expect(machine.view(step.state).state).toBe("in-doubt");
  });

  test("leaves nothing of an id that is not listed, so that its postponed messages run", () => {
    expect(after(pending, PREPARE, ABORT, failed, UNLISTED)).toEqual({ state: null });
    expect(after(pending, UNLISTED)).toEqual({ state: null, ignored: "nothing-to-do" });
  });

  test.each(Object.entries({ PREPARE, WORK }))("leaves a forced tombstone for a refused %s", (_, input) => {
    expect(after(failed, input, UNLISTED)).toMatchObject({
      state: null,
      closed: { outcome: { outcome: "aborted", ...failure, participants: [] }, force: true },
    });
  });

  test("is followed by a commit for an id that the database lacks, so that the resource reports the damage", () => {
    const step = after(done, COMMIT);
    expect(step).toMatchObject({ records, effects: [adopt, { kind: "resource", request: { act: "commit" } }] });
    expect(machine.view(step.state).state).toBe("committing");
  });

  test.each(Object.entries({ PREPARE, ABORT, LISTED }))("once done, changes nothing for %s", (_, input) => {
    expect(after(done, input)).toEqual(after(null, input));
  });

  test("does not apply where every vote is forced: there such a commit shows a stale journal", () => {
    const alarm = { state: null, effects: [{ alarm: "lost-memory" }] };
    expect(after(null, COMMIT)).toMatchObject(alarm);
    expect(machine.stepWithoutState(envOf("P1"), id, { kind: "fresh" }, COMMIT)).toMatchObject(alarm);
    const { participant } = protocols["2pc-presumed-nothing"];
    expect(participant.stepWithoutState(envAt(pending), id, { kind: "fresh" }, COMMIT)).toMatchObject(alarm);
  });
});
