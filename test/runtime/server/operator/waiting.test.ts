/** Which transactions a node lists, and which of them are stuck. */

import { expect, test } from "vitest";
import type { PublicState } from "../../../../protocols/index.ts";
import { isStuck, waitingTransactions, type WaitingNode } from "../../../../runtime/server/operator/waiting.ts";

interface Branch {
  readonly missing?: string;
  readonly isLinked?: boolean;
  readonly locks?: readonly string[];
}

function verdict(state: PublicState, seconds: number, { missing = "", isLinked = true, locks = ["a row"] }: Branch) {
  const view = { state, participants: ["a"], coordinator: "c" };
  const engine = {
    liveIds: () => ["c.0001.00000001"],
    live: () => ({ protocol: "2pc", view, sinceMs: Date.now() - seconds * 1_000 }),
    services: { successorOf: () => null },
  } as unknown as WaitingNode["engine"];
  const node = { node: "a", role: "participant", engine, isConnected: () => isLinked } as const;
  const [found] = waitingTransactions({ ...node, locks: () => locks, missing: () => missing });
  return found === undefined ? "not listed" : isStuck(found) ? "stuck" : "listed";
}

test.each<[PublicState, number, Branch, string]>([
  ["active", 30, {}, "not listed"],
  ["active", 60, {}, "stuck"],
  ["active", 5, { isLinked: false }, "stuck"],
  ["active", 0, { missing: "its database" }, "not listed"],
  ["active", 5, { missing: "its database" }, "stuck"],
  ["preparing", 30, {}, "not listed"],
  ["preparing", 60, {}, "stuck"],
  ["in-doubt", 0, {}, "listed"],
  ["in-doubt", 5, {}, "stuck"],
  ["in-doubt", 0, { isLinked: false }, "stuck"],
  ["committing", 0, {}, "not listed"],
  ["committing", 0, { missing: "its database" }, "listed"],
  ["committing", 5, {}, "stuck"],
  ["committing", 60, { locks: [] }, "not listed"],
  ["aborting", 5, {}, "stuck"],
  ["heuristic", 0, {}, "stuck"],
])("a branch that is %s after %i s, with %j, is %s", (state, seconds, branch, expected) => {
  expect(verdict(state, seconds, branch)).toBe(expected);
});
