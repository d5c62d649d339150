/** Which outcome of a function in a transaction lets it run again: nothing may be done twice. */
import { expect, test } from "vitest";
import type { Outcome } from "../../../node/client/outcome.ts";
import { repeat, type Earlier, type Repetition } from "../../../node/client/transact.ts";
import { aborted, unknown, type AbortReason } from "../../../runtime/api/index.ts";

const id = "c.0001.00000001";
const conflict = aborted(id, "CONFLICT", "");
const restarted = aborted(id, "COORDINATOR_RESTARTED", "");

/** Ends the first runs with these outcomes, and commits after them. */
async function run(
  ends: readonly Outcome[],
  options: Partial<Repetition> = {},
  { wasLost = false, mostRuns = 100 } = {},
) {
  const runs: Earlier[] = [];
  const pauses: number[] = [];
  const outcome = await repeat<null>(
    (earlier) => {
      runs.push(earlier);
      if (runs.length > mostRuns) return Promise.resolve(null);
      const end = ends[runs.length - 1] ?? { kind: "committed", transaction: id, results: {}, heuristic: false };
      return Promise.resolve({
        outcome: end.kind === "committed" ? { ...end, value: null } : end,
        began: runs.length * 10,
        wasLost,
      });
    },
    {
      withdraw: () => true,
      pause: (ms) => {
        pauses.push(ms);
        return Promise.resolve(true);
      },
      random: () => 0.5,
      ...options,
    },
  );
  return { kind: outcome.kind, outcome, runs, pauses };
}

test.each<[outcome: Outcome, wasLost: boolean, again: boolean]>([
  [restarted, false, true],
  [conflict, false, true],
  [aborted(id, "CANCELLED", ""), true, true],
  [aborted(id, "CANCELLED", ""), false, false],
  [aborted(id, "CONSTRAINT", ""), false, false],
  // It may have committed.
  [unknown(id, ""), true, false],
  [{ kind: "forgotten", transaction: id }, true, false],
  [{ kind: "committed", transaction: id, results: {}, heuristic: false }, true, false],
])("%j, lost: %j, runs again: %j", async (outcome, wasLost, again) => {
  expect((await run([outcome], {}, { wasLost })).runs).toHaveLength(again ? 2 : 1);
});

test("after a conflict it keeps the begin of its first run, and locks what it reads", async () => {
  const { runs } = await run([restarted, conflict, restarted]);
  expect(runs).toEqual([
    { since: 0, forUpdate: false },
    { since: 10, forUpdate: false },
    { since: 10, forUpdate: true },
    { since: 10, forUpdate: true },
  ]);
});

test("conflicts cost nothing of the budget, and their pauses stay short", async () => {
  const many = Array.from({ length: 50 }, () => conflict);
  const { kind, pauses } = await run(many, { withdraw: () => false });
  expect(kind).toBe("committed");
  expect(Math.max(...pauses)).toBeLessThanOrEqual(100);
});

test.each<[reason: AbortReason, wasLost: boolean, kind: string]>([
  ["COORDINATOR_RESTARTED", false, "committed"],
  ["BRANCH_LOST", false, "committed"],
  ["CANCELLED", true, "committed"],
  ["PARTICIPANT_UNREACHABLE", false, "aborted"],
  ["IDLE_TIMEOUT", false, "aborted"],
])("with an empty budget, after %s (connection lost: %j), it is %s", async (reason, wasLost, kind) => {
  expect((await run([aborted(id, reason, "")], { withdraw: () => false }, { wasLost })).kind).toBe(kind);
});

test("it ends with the last outcome where the time or the attempts are over, or conflicts are not wanted", async () => {
  expect((await run([conflict], {}, { mostRuns: 1 })).kind).toBe("aborted");
  expect((await run([conflict], { pause: () => Promise.resolve(false) })).kind).toBe("aborted");
  expect((await run([conflict, conflict], { attempts: 2 })).runs).toHaveLength(2);
  expect((await run([conflict], { retryConflicts: false })).kind).toBe("aborted");
});

const held = aborted(id, "CONFLICT", "A row is locked.");
const late = aborted(id, "TIMEOUT", "no commit in time");

test.each([
  [[late], "no commit in time"],
  [[held, held], "A row is locked. The transaction ran 2 times."],
  [
    [held, restarted, late],
    "no commit in time. The transaction ran 3 times, and an earlier run aborted with CONFLICT: A row is locked.",
  ],
  [[held, aborted(id, "VOTED_NO", "sold out")], "sold out"],
])("an abort for lack of time keeps its reason, and names the runs and their conflict (%#)", async (ends, detail) => {
  expect((await run(ends, {}, { mostRuns: ends.length })).outcome).toEqual({ ...ends.at(-1), detail });
});

const rules = (more = {}) => ({
  reruns: { isWanted: () => true, hasWorked: () => true, option: "--attempts", ...more },
});
const unavailable = { ...aborted(id, "NOT_JOINED", "503"), retryable: true, isUnavailable: true } as const;

test.each<[outcome: Outcome, wasLost: boolean]>([
  [conflict, false],
  [{ ...restarted, retryable: false }, false],
  [aborted(id, "CANCELLED", "lost"), true],
  [unavailable, false],
])("a service's work runs once after %j, unless it has more attempts", async (end, wasLost) => {
  const { outcome, runs } = await run([end], rules(), { wasLost });
  expect([runs.length, outcome]).toEqual([1, { ...end, detail: expect.stringContaining("repeated, set --attempts.") }]);
  expect((await run([end], { ...rules(), attempts: 2 }, { wasLost })).kind).toBe("committed");
});

test("a run takes no attempt if none of the work has run", async () => {
  let runs = 0;
  const { outcome } = await run([conflict, conflict, conflict, conflict], rules({ hasWorked: () => (runs += 1) > 2 }));
  expect(outcome).toMatchObject({ reason: "CONFLICT", detail: expect.stringContaining("ran 3 times") });
});

test("an abort advises attempts only if they would help, and can be set", async () => {
  const final = aborted(id, "CONSTRAINT", "");
  expect((await run([final], rules())).outcome).toEqual(final);
  expect((await run([conflict], rules({ option: null }))).outcome).toEqual(conflict);
});

test("a call that the application has repeated runs the function again three times, unless for overload", async () => {
  const runsOf = async (end: Outcome, more = {}) =>
    (await run(Array(9).fill(end), { ...rules(more), attempts: 9 })).runs.length;
  expect(await runsOf(unavailable)).toBe(4);
  expect(await runsOf(unavailable, { isWanted: () => false })).toBe(1);
  expect(await runsOf({ ...unavailable, isOverloaded: true })).toBe(1);
  expect(await runsOf(aborted(id, "NOT_JOINED", ""))).toBe(1);
});
