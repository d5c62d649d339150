/** Arrivals have the rate that was asked for, and wait for no answer. */

import { expect, test } from "vitest";
import { arrivalTimes, sendAt } from "../../../../lab/bench/load/arrivals.ts";
import { SeededRandom } from "../../../../lab/index.ts";

test.each([0, 200])("%d arrive in a second on average", (perSecond) => {
  const { length } = [...arrivalTimes(perSecond, 100_000, new SeededRandom(1))];
  expect(length / 100).toBeCloseTo(perSecond, -1);
});

test("every request is sent before the first is answered, and all answers are awaited", async () => {
  const allSent = Promise.withResolvers<void>();
  const events: string[] = [];
  await sendAt([0, 1, 2], async () => {
    if (events.push("sent") === 3) setImmediate(allSent.resolve);
    await allSent.promise;
    events.push("answered");
  });
  expect(events).toEqual(["sent", "sent", "sent", "answered", "answered", "answered"]);
});
