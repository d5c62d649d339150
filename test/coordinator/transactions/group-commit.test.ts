/** How long commits with tickets wait for each other, in virtual time. */
// oxlint-disable no-restricted-globals -- The timers are virtual.
import { afterEach, expect, test, vi } from "vitest";
import { GroupCommit } from "../../../coordinator/transactions/group-commit.ts";

afterEach(() => void vi.useRealTimers());

/** After a hundred commits that were so far apart. */
async function afterCommits(gapMs: number) {
  vi.useFakeTimers();
  const after = (ms: number, run: () => void) => {
    const timer = setTimeout(run, ms);
    return { cancel: () => clearTimeout(timer) };
  };
  const groups = new GroupCommit({ nowMs: Date.now, calendarMs: Date.now }, { after });
  const waitOf = async (spentMs: number, session = {}, timeoutMs = 0) => {
    const sinceMs = Date.now();
    await groups.join({ sinceMs: sinceMs - spentMs, ...session }, timeoutMs);
    return Date.now() - sinceMs;
  };
  for (let count = 0; count < 100; count += 1) await waitOf(0).then(() => vi.advanceTimersByTime(gapMs));
  return { groups, waitOf };
}

const ended = (...waits: Promise<number>[]) => vi.advanceTimersByTimeAsync(30).then(() => Promise.all(waits));

test.each<[string, number, Parameters<Awaited<ReturnType<typeof afterCommits>>["waitOf"]>, number]>([
  ["a tenth of its time so far", 5, [160], 16],
  ["30 ms at most", 5, [5_000], 30],
  ["not with few transactions in flight", 5, [70], 0],
  ["not where commits are rare", 25, [5_000], 0],
  ["a tenth of its commit's time", 5, [5_000, {}, 120], 12],
  ["a tenth of the time that it may stay open", 5, [5_000, { leftMs: () => 110 }], 11],
])("a commit waits: %s", async (_, gapMs, commit, waitMs) => {
  expect(await ended((await afterCommits(gapMs)).waitOf(...commit))).toEqual([waitMs]);
});

test("a group begins when its least patient member must", async () => {
  const { waitOf } = await afterCommits(5);
  const first = waitOf(300);
  await vi.advanceTimersByTimeAsync(5);
  expect(await ended(first, waitOf(100), waitOf(300), waitOf(10))).toEqual([15, 10, 10, 0]);
});

test("a lock wait ends the group, and after those of ten transactions no commit waits for a second", async () => {
  const { groups, waitOf } = await afterCommits(5);
  const first = waitOf(300);
  for (let report = 0; report < 30; report += 1) groups.noteLockWait(`waiter ${report % 9}`);
  expect(groups.isContended).toBe(false);
  expect(await ended(first, waitOf(300))).toEqual([0, 30]);
  groups.noteLockWait("the tenth");
  expect(groups.isContended).toBe(true);
  vi.advanceTimersByTime(969);
  expect(await waitOf(300)).toBe(0);
  vi.advanceTimersByTime(1);
  const last = waitOf(300);
  groups.close();
  groups.close();
  expect(await Promise.race([last, ended().then(() => "unanswered")])).toBe("unanswered");
});

test("after three groups of one member no commit waits for five seconds, and a group of two begins the count anew", async () => {
  const { waitOf } = await afterCommits(1);
  const single = async () => (await ended(waitOf(300)))[0];
  expect([await single(), await single(), await ended(waitOf(300), waitOf(300))]).toEqual([30, 30, [30, 30]]);
  expect([await single(), await single(), await single(), await single()]).toEqual([30, 30, 30, 0]);
  for (let passedMs = 30; passedMs < 4_999; passedMs += 1) await waitOf(0).then(() => vi.advanceTimersByTime(1));
  expect(await waitOf(300)).toBe(0);
  vi.advanceTimersByTime(1);
  expect(await single()).toBe(30);
});
