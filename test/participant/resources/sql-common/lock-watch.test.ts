/** The order of locks at a database server, in virtual time. */

import { afterEach, expect, test, vi } from "vitest";
import {
  LockWatch,
  type LockUser,
  type LockWatchOptions,
} from "../../../../participant/resources/sql-common/lock-watch.ts";
import type { SqlBranch } from "../../../../participant/resources/sql-common/branch.ts";
import { BRIEF_MS } from "../../../../runtime/engine/index.ts";

afterEach(() => void vi.useRealTimers());

test("an older interactive branch waits briefly behind a prepared submit, and then gives up", async () => {
  vi.useFakeTimers().advanceTimersByTime(5_000);
  const stop = vi.fn<SqlBranch["stop"]>();
  const running = { sinceMs: performance.now(), isAtOnce: false };
  const waiter = { transaction: "a", began: 1, phase: "working", connection: { id: 1 }, running, stopped: null, stop };
  const holder = { transaction: "b", began: 2, phase: "voted-at-once", connection: null, running: null, name: "gid" };
  const branches = () => [waiter, holder] as unknown as SqlBranch[];
  new LockWatch({
    branches,
    lockWaits: async () => [{ waiter: 1, holder: "gid" }],
    lookMs: 10,
    lockWaitMs: 1_000,
  }).begin();
  await vi.advanceTimersByTimeAsync(BRIEF_MS);
  expect(stop).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(10);
  expect(stop).toHaveBeenCalledWith(expect.objectContaining({ reason: "CONFLICT" }));
});

type Mutable<Type> = { -readonly [Key in keyof Type]: Type[Key] };

/** Session 1 of an older transaction waits for session 2. A third session works beside them. */
function watched(ofWaiter: Partial<LockUser> = {}, ofHolder: Partial<LockUser> = {}) {
  vi.useFakeTimers();
  const stops: string[] = [];
  const user = (name: string, id: number, more: Partial<LockUser>): Mutable<LockUser> => ({
    name,
    transaction: name,
    began: id,
    phase: "working",
    connection: { id },
    running: { sinceMs: performance.now(), isAtOnce: false },
    stopped: null,
    stop: ({ reason }) => stops.push(`${name} ${reason}`),
    ...more,
  });
  const waiter = user("waiter", 1, ofWaiter);
  const holder = user("holder", 2, { running: null, ...ofHolder });
  const users = new Set([waiter, holder, user("bystander", 3, { isPart: true, connection: null })]);
  const lockWaits = vi.fn<LockWatchOptions["lockWaits"]>(async () => [
    { waiter: waiter.connection?.id ?? "waiter", holder: 2 },
  ]);
  const watch = new LockWatch({ branches: () => users, lockWaits, lookMs: 10, lockWaitMs: 1_000 });
  watch.begin();
  watch.begin();
  const stopsAfter = (ms: number) => vi.advanceTimersByTimeAsync(ms).then(() => stops);
  return { waiter, holder, users, lockWaits, stopsAfter };
}

test.each<[string, Partial<LockUser>, Partial<LockUser>, string[]]>([
  ["a younger holder gives way", {}, {}, ["holder CONFLICT"]],
  ["a wait for the same transaction is refused", {}, { transaction: "waiter" }, ["waiter STATEMENT_REFUSED"]],
  [
    "a submit does not wait for a younger one",
    { running: { sinceMs: -1, isAtOnce: true } },
    { phase: "voted-at-once" },
    ["waiter CONFLICT"],
  ],
  [
    "a stopped waiter is cancelled again, and overtakes nobody",
    { stopped: { reason: "CANCELLED", detail: "" } },
    {},
    ["waiter CANCELLED"],
  ],
])("%s", async (_, waiter, holder, stops) => {
  expect(await watched(waiter, holder).stopsAfter(10)).toEqual(stops);
});

test("a branch waits for an older one for as long as the server lets it", async () => {
  expect(await watched({}, { began: 0 }).stopsAfter(2_000)).toEqual([]);
});

test("a part's wait is limited from the look that first saw it, anew for each wait", async () => {
  const { stopsAfter, lockWaits } = watched({ isPart: true, connection: null }, { began: 0 });
  await stopsAfter(500);
  lockWaits.mockResolvedValueOnce([]);
  expect(await stopsAfter(1_010)).toEqual([]);
  expect(await stopsAfter(10)).toEqual(["waiter CONFLICT"]);
});

test.each(["waiter", "holder"])("nobody is stopped if the %s has finished while the server was asked", async (who) => {
  const { stopsAfter, lockWaits, waiter, holder, users } = watched();
  lockWaits.mockImplementationOnce(async () => {
    if (who === "waiter") waiter.running = null;
    else users.delete(holder);
    return [{ waiter: 1, holder: 2 }];
  });
  expect(await stopsAfter(10)).toEqual([]);
});

test("the server is asked only about slow statements, and the watch ends with the last working branch", async () => {
  const { stopsAfter, lockWaits, users } = watched();
  for (const user of users) Object.assign(user, { phase: "voted", running: { sinceMs: performance.now() + 1 } });
  await stopsAfter(10);
  expect([lockWaits.mock.calls.length, vi.getTimerCount()]).toEqual([0, 0]);
});
