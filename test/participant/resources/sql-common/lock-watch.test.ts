/** The order of locks at a database server, in virtual time. */

import { afterEach, expect, test, vi } from "vitest";
import { LockWatch } from "../../../../participant/resources/sql-common/lock-watch.ts";
import type { SqlBranch } from "../../../../participant/resources/sql-common/branch.ts";
import { BRIEF_MS } from "../../../../runtime/engine/index.ts";

afterEach(() => void vi.useRealTimers());

test("an older interactive branch waits briefly behind a prepared submit, and then gives up", async () => {
  vi.useFakeTimers();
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
