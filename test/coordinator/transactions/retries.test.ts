import { expect, test } from "vitest";
import { WaitingRetries } from "../../../coordinator/transactions/retries.ts";
import { limits } from "../../../runtime/base/values/index.ts";

test("past the limit a retry is told at once that the outcome is not known, and waits again when there is room", () => {
  const [retries, told] = [new WaitingRetries(), [] as string[]];
  const admit = (id: string) => retries.admit(id, ({ outcome }) => void told.push(outcome));
  const [first] = Array.from({ length: limits.waitingRetries }, () => admit("a"));
  expect([admit("a"), admit("b")]).toEqual([null, expect.any(Function)]);
  first?.({ outcome: "forgotten" }, "a");
  expect(admit("a")).not.toBeNull();
  expect(told).toEqual(["pending", "forgotten"]);
});
