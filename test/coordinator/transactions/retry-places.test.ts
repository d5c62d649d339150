/** The limit on waiting retries holds while some of them are answered. */

import { expect, test } from "vitest";
import { WaitingRetries } from "../../../coordinator/transactions/retries.ts";
import { limits } from "../../../runtime/base/values/index.ts";

test.each([1, limits.waitingRetries])("%d answered retries make room for as many, and no more", (answered) => {
  const retries = new WaitingRetries();
  const fill = () =>
    Array.from({ length: limits.waitingRetries + 1 }, () => retries.admit("a", () => undefined)).filter(
      (waiting) => waiting !== null,
    );
  for (const waiting of fill().slice(0, answered)) waiting({ outcome: "forgotten" }, "a");
  expect(fill()).toHaveLength(answered);
});
