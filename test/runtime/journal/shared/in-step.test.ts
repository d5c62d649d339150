/** The timers of a process's replicas fire together, so that their requests fall into one turn. */

import { expect, onTestFinished, test, vi } from "vitest";
import { systemScheduler } from "../../../../runtime/server/system.ts";
import { inStep } from "../../../../runtime/journal/shared/index.ts";

test("a timer joins the running one of its delay, and is cancelled alone", () => {
  vi.useFakeTimers({ now: 0 });
  onTestFinished(() => void vi.useRealTimers());
  const scheduler = inStep(systemScheduler);
  const fired: string[] = [];
  const set = (name: string, delayMs = 100) => scheduler.after(delayMs, () => fired.push(`${name} ${Date.now()}`));
  const first = set("first");
  vi.advanceTimersByTime(30);
  const second = set("second");
  set("longer", 200);
  first.cancel();
  vi.advanceTimersByTime(80);
  set("third");
  second.cancel();
  vi.advanceTimersByTime(10);
  set("fourth");
  vi.runAllTimers();
  expect(fired).toEqual(["second 100", "third 210", "fourth 210", "longer 230"]);
  set("never").cancel();
  expect(vi.getTimerCount()).toBe(0);
});
