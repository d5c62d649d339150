/** What a participant's first answers say of how many may wait for it. */

import { expect, test } from "vitest";
import { ConcurrencyLimit } from "../../../coordinator/admission/concurrency-limit.ts";

/** How many of 64 at once are refused after single answers that took so long. */
function refusedAfter(...timesMs: number[]): number {
  const limit = new ConcurrencyLimit("bank", 1_000);
  for (const tookMs of timesMs) limit.leave(limit.enter(""), tookMs, 10_000);
  const burst = Array.from({ length: 64 }, () => limit.refusal(0, 10_000, "") ?? limit.enter(""));
  return burst.filter((each) => typeof each === "string").length;
}

test("a slow first answer refuses no burst, and answers that stay slow do", () => {
  expect(refusedAfter(300, 10, 10)).toBe(0);
  expect(refusedAfter(6_000, 6_000, 6_000)).toBe(56);
});
