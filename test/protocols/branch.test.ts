/** A branch before its vote: each item of work runs once, in order, under the branch's token (protocols §0.3). */

import { describe, expect, test } from "vitest";
import { absentWork, hasAllWork, onWork, onWorked, openBranch, tombstone } from "../../protocols/branch.ts";
import type { BranchToken, NoStateReason } from "../../protocols/index.ts";
import { env, fresh, id, none, token, work } from "./two-phase/lines.ts";

const known = env("P");
const opened = { ...openBranch(known, id), coordinator: "C", phase: "active" };
const item = (number: number, under: BranchToken | null = token) =>
  ({ kind: "work", token: under, item: number, work }) as const;
const done = (number: number) => ({ kind: "worked", item: number, ok: true, result: none }) as const;
const begun = (state: typeof opened, number: number) => onWork(known, state, "C", item(number)).state!;
const afterOne = onWorked(known, begun(opened, 1), done(1)).state!;
const inSecond = begun(afterOne, 2);
const afterTwo = onWorked(known, inSecond, done(2)).state!;
const refusal = [
  { to: "C", body: expect.objectContaining({ kind: "work-failed", reason: "BRANCH_LOST", usable: false }) },
];

describe("an item of work", () => {
  test("does not run once the branch was asked to vote", () => {
    const state = { ...afterOne, phase: "prepared" };
    expect(onWork(known, state, "C", item(2))).toEqual({ state, ignored: "late-work" });
  });

  test("does not run again after a later one", () => {
    expect(onWork(known, afterTwo, "C", item(1))).toEqual({ state: afterTwo, ignored: "late-work" });
  });

  test("without its work only starts the idle time anew, and only if it is the last one", () => {
    const copy = (number: number) => onWork(known, afterTwo, "C", { ...item(number), work: new Uint8Array(0) });
    const { idleMs } = known.times;
    expect(copy(2)).toEqual({ state: afterTwo, timers: [{ set: "idle", minMs: idleMs, maxMs: idleMs }] });
    expect(copy(1)).toEqual({ state: afterTwo, ignored: "late-work" });
  });

  test("with the number 0 is neither run nor answered", () => {
    expect(onWork(known, opened, "C", item(0))).toEqual({ state: opened, ignored: "late-work" });
  });

  test.each([
    ["no token", null],
    ["the token of another incarnation", { ...token, incarnation: 2 }],
    ["a token with another number", { ...token, number: 2 }],
  ])("after the first is refused with %s", (_, other) => {
    expect(onWork(known, afterOne, "C", item(2, other))).toEqual({ state: afterOne, sends: refusal });
  });

  test("is refused by a one-shot branch, which has no token", () => {
    const state = { ...opened, token: null };
    expect(onWork(known, state, "C", item(1))).toEqual({ state, sends: refusal });
  });
});

describe("work for an id without a state", () => {
  test.each([
    ["has a token", item(1)],
    ["is not the first item", item(2, null)],
  ])("opens no branch if it %s", (_, body) => {
    expect(absentWork(known, opened, fresh, "C", body)).toEqual({ state: null, sends: refusal });
  });

  test.each([
    ["the tombstone's detail", "a deadlock", "a deadlock"],
    ["a general text if the tombstone has no detail", "", expect.stringContaining("the branch is over")],
  ])("is refused with %s", (_, stored, detail) => {
    const absence: NoStateReason = { kind: "closed", closed: tombstone("CONFLICT", stored) };
    expect(absentWork(known, opened, absence, "C", item(2)).sends).toMatchObject([{ body: { detail } }]);
  });
});

describe("the resource's result", () => {
  test.each([
    ["of another item", inSecond, 1],
    ["that comes twice", afterTwo, 2],
    ["after the request to vote", { ...inSecond, phase: "preparing" }, 2],
    ["for a branch without a token", { ...inSecond, token: null }, 2],
  ])("%s is not counted", (_, state, number) => {
    expect(onWorked(known, state, done(number))).toEqual({ state, ignored: "late-resource-result" });
  });

  const failure = { kind: "worked", item: 2, ok: false, reason: "CONSTRAINT", detail: "a check" } as const;

  test("of a failed statement counts as an item if the branch may go on, and says so", () => {
    const { state, sends } = onWorked(known, inSecond, { ...failure, usable: true });
    expect(sends).toEqual([
      { to: "C", body: { kind: "work-failed", token, item: 2, reason: "CONSTRAINT", detail: "a check", usable: true } },
    ]);
    expect(hasAllWork(state!, { token, workCount: 2 })).toBe(true);
  });

  test("of a lost branch undoes its work, with an unforced tombstone since a restart voids the token", () => {
    expect(onWorked(known, inSecond, { ...failure, usable: false })).toMatchObject({
      state: null,
      closed: { outcome: { outcome: "aborted", reason: "CONSTRAINT" }, force: false },
      effects: [{ kind: "resource", request: { act: "abort" } }],
    });
  });
});

test("a branch lacks work while an item runs that the coordinator has not counted", () => {
  expect(hasAllWork(afterOne, { token, workCount: 1 })).toBe(true);
  expect(hasAllWork(inSecond, { token, workCount: 1 })).toBe(false);
});
