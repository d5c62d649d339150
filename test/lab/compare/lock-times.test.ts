/** From when until when a branch counts as holding locks. */

import { expect, test } from "vitest";
import { BranchWatch } from "../../../lab/compare/branch-times.ts";
import { LockTimeWatch } from "../../../lab/compare/lock-times.ts";
import type { TraceEvent } from "../../../protocols/trace/index.ts";

const step = { kind: "step", node: "P", transaction: "T", records: [], outcome: null, sends: [], resource: [] };
const events = {
  waits: { ...step, resource: ["work"] },
  worked: { ...step, sends: ["worked"] },
  votes: { ...step, records: [{ kind: "prepare" }] },
  applies: { ...step, resource: ["commit"] },
  undoes: { ...step, resource: ["abort"] },
  ends: { ...step, outcome: { outcome: "committed" } },
  adopted: { ...step, resource: ["adopt"] },
  restarts: { kind: "start", node: "P" },
};

test.for([
  [["waits", "worked", "worked", "votes", "ends"], 1, 4],
  [["waits", "votes", "restarts", "ends"], 1, 3],
  [["worked", "waits", "restarts"], 0, 1],
  [["worked", "undoes"], 0, 1],
  [["votes"], 0, null],
] as const)("a branch that %j holds locks from %i until %s", ([names, fromMs, untilMs]) => {
  const watch = new LockTimeWatch();
  const trace = names.map((name, atMs) => ({ ...events[name], atMs }) as unknown as TraceEvent);
  expect([...watch.notedFrom(trace)]).toEqual(trace);
  expect(watch.locks).toMatchObject([{ fromMs, untilMs }]);
});

test.for([
  [["votes", "restarts"], 0],
  [["votes", "restarts", "adopted"], null],
  [["votes", "restarts", "adopted", "ends"], 3],
] as const)("a vote outlives its process only if the branch is adopted: %j ends at %s", ([names, endMs]) => {
  const locks = new LockTimeWatch();
  const doubts = new BranchWatch();
  const trace = names.map((name, atMs) => ({ ...events[name], atMs }) as unknown as TraceEvent);
  expect([...locks.notedFrom(doubts.notedFrom(trace))]).toEqual(trace);
  expect([locks.locks, doubts.branches]).toMatchObject([[{ untilMs: endMs }], [{ endedMs: endMs }]]);
});

test.for([
  [["votes", "applies", "waits", "ends"], 1, 3],
  [["votes", "undoes", "ends"], 1, 2],
  [["votes", "applies", "restarts", "adopted", "applies", "ends"], 4, 5],
] as const)("a branch that %j knows the decision from %i on, and ends at %i", ([names, learnedMs, endedMs]) => {
  const watch = new BranchWatch();
  const trace = names.map((name, atMs) => ({ ...events[name], atMs }) as unknown as TraceEvent);
  expect([...watch.notedFrom(trace)]).toEqual(trace);
  expect(watch.branches).toMatchObject([{ learnedMs, endedMs }]);
});
