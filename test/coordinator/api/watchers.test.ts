/** What watchers have not taken waits in memory that they share: who is furthest behind is let go, and nobody else. */

import { expect, test } from "vitest";
import { Watchers } from "../../../coordinator/api/watchers.ts";
import type { TransactionStatus } from "../../../runtime/api/index.ts";

const listeners = new Set<(status: TransactionStatus) => void>();
const tell = (status: TransactionStatus) => listeners.forEach((listener) => listener(status));
const watchers = () =>
  new Watchers((listener) => {
    listeners.add(listener);
    return () => listeners.delete(listener);
  });

const status = (transaction: string): TransactionStatus => ({
  transaction,
  protocol: "2pc",
  state: "preparing",
  reason: "",
  detail: "",
  participants: [],
  startedAt: null,
  endedAt: null,
  settled: false,
});

/** How many changes come before it ends, or before it would have to wait. */
async function taken(changes: AsyncGenerator<TransactionStatus>): Promise<number | "OVERLOADED"> {
  try {
    for (let count = 0; ; count += 1) {
      const next = await Promise.race([changes.next(), new Promise<null>((resolve) => setImmediate(resolve, null))]);
      if (next === null || next.done === true) return count;
    }
  } catch (thrown) {
    expect(thrown).toMatchObject({ reason: "OVERLOADED", message: expect.stringMatching(/further than any other/) });
    return "OVERLOADED";
  }
}

test("three hundred that never read keep no more than one would", async () => {
  const all = watchers();
  const over = new AbortController();
  const watch = () => all.watch("", [], over.signal);
  const [reader, idle] = [watch(), Array.from({ length: 300 }, watch)];
  let read = 0;
  const reading = (async () => {
    for await (const _ of reader) read += 1;
  })();
  for (let at = 1; at <= 20_000; at += 1) {
    tell(status(`c.0001.${at}`));
    // As between two turns of a coordinator.
    if (at % 50 === 0) await new Promise(setImmediate);
  }
  expect(read).toBe(20_000);
  const left: number[] = [];
  let ended = 0;
  for (const each of idle) {
    const count = await taken(each);
    if (count === "OVERLOADED") ended += 1;
    else left.push(count);
  }
  expect(ended).toBeGreaterThan(0);
  expect(left.reduce((sum, count) => sum + count, 0)).toBeLessThanOrEqual(20_000);
  over.abort();
  await reading;
  expect(listeners.size).toBe(0);
});

test("who watches one transaction hears of no other", async () => {
  const over = new AbortController();
  const changes = watchers().watch("c.0001.2", [status("c.0001.1"), status("c.0001.2")], over.signal);
  tell(status("c.0001.1"));
  tell(status("c.0001.2"));
  const seen = [await changes.next(), await changes.next()].map(({ value }) => value?.transaction);
  expect(seen).toEqual(["c.0001.2", "c.0001.2"]);
  over.abort();
  expect(await changes.next()).toEqual({ done: true, value: undefined });
  expect(listeners.size).toBe(0);
});
