/** When a server is ready: a wrong configuration keeps it from that, and a stranger's does not. */

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Readiness } from "../../../runtime/server/serving.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test.each([
  ["a new node that refuses every peer is not ready, and says why", "CLUSTER_MISMATCH", false],
  ["a node that others know is ready, whatever stranger it refuses", "CLUSTER_MISMATCH", true],
  ["a new node at the address of a lost one is ready, though others look for that one", "WRONG_NODE", false],
] as const)("%s", async (_rule, reason, isKnown) => {
  const isReady = isKnown || reason === "WRONG_NODE";
  const reported: string[] = [];
  const setServing = vi.fn<(isServing: boolean) => void>();
  const readiness = new Readiness((why) => reported.push(why.reason));
  readiness.begin({ setServing });
  readiness.refused({ isDialed: false, reason, message: "" }, isKnown);
  await vi.advanceTimersByTimeAsync(2_000);
  expect(setServing.mock.calls).toEqual(isReady ? [[true]] : []);
  expect(reported).toEqual(isReady ? [] : [reason]);
  readiness.linked();
  await vi.advanceTimersByTimeAsync(0);
  expect(setServing.mock.calls).toEqual([[true]]);
  readiness.close();
});
