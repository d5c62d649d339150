/** The wait for the next change of a cluster's members. */

import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { Members } from "../../../coordinator/replicas/members.ts";
import type { WatchedHead } from "../../../runtime/journal/shared/index.ts";

const NEVER_MS = 6_000_000;
const HEAD: WatchedHead = {
  name: "shop",
  node: "shop",
  role: "participant",
  address: "first:1",
  zone: "",
  state: "active",
  sequence: 1,
  holder: "first",
  base: 1,
  isConnected: true,
  free: null,
  freeMs: 0,
  hasAppended: true,
};

test("a wait outlasts looks at the store that find the same members, and ends with a takeover", async () => {
  const watchers = new Set<() => void>();
  const replicas = {
    heads: [HEAD],
    watch: (listener: () => void) => (watchers.add(listener), { close: () => void watchers.delete(listener) }),
  };
  const look = async (found: Partial<WatchedHead>): Promise<void> => {
    replicas.heads = [{ ...HEAD, ...found }];
    for (const listener of watchers) listener();
    await nextTurn();
  };
  const members = new Members(replicas, () => []);
  onTestFinished(() => members.answerWaiting());
  const list = (after: string) => members.list({ leftMs: NEVER_MS, signal: null }, { after, waitMs: NEVER_MS });

  const answers: string[][] = [];
  void list((await list("")).version).then((next) => answers.push(next.members.map(({ address }) => address)));
  await look({ sequence: 2 });
  expect(answers).toEqual([]);
  await look({ sequence: 3, holder: "second", address: "second:1" });
  expect([answers, watchers.size]).toEqual([[["second:1"]], 0]);
});
