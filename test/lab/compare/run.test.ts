/** What counts against a protocol in a comparison, and what says nothing about it. */

import { expect, test } from "vitest";
import type { Outcome } from "../../../node/client/index.ts";
import { BranchWatch, compared, type BranchTimes } from "../../../lab/compare/index.ts";
import type { ComparedFaultName } from "../../../lab/compare/faults.ts";
import { aborted, unknown } from "../../../runtime/api/index.ts";
import { Processes, T } from "../../protocols/trace/processes.ts";

type Evidence = Parameters<typeof compared>[1];
type Judgement = Evidence["judgement"];

const STRUCK_MS = 2_000;
const branch: BranchTimes = { transaction: T, protocol: "2pc", node: "P", preparedMs: 1_990, endedMs: 2_010 };
const committed: Outcome = { kind: "committed", transaction: T, results: {}, heuristic: false };
const broken: Judgement["violations"][number] = {
  rule: "client truth",
  transaction: T,
  what: "a client was told commit, then abort",
  node: "C",
  lamport: 1,
};

interface Seen {
  readonly fault?: ComparedFaultName;
  readonly branches?: readonly BranchTimes[];
  readonly judgement?: Partial<Judgement>;
  /** Where the databases do not hold what clients were told. */
  readonly databases?: readonly string[];
  readonly outcomes?: readonly Outcome[];
  /** What the databases lacked after the servers were warmed up. */
  readonly before?: readonly string[];
  readonly died?: string;
  /** How late a transaction was begun at worst. */
  readonly latestMs?: number;
  /** The protocol is known to lose atomicity under faults. */
  readonly isUnsafe?: boolean;
}

/** A run of two-phase commit that the fault struck while a branch was in doubt, unless told otherwise. */
function run(seen: Seen) {
  const { fault = "partition", branches = [branch], judgement = {}, databases = [], outcomes = [committed] } = seen;
  const times = { beganMs: 0, struckMs: STRUCK_MS, healedMs: 4_000, stoppedMs: 5_000, endedMs: 6_000 };
  const nothing: Judgement = { events: 1, transactions: 1, violations: [], inDoubt: [], heuristic: [] };
  return compared(
    {
      protocol: "2pc",
      fault,
      times,
      answers: outcomes.map((outcome) => ({
        answered: { type: "update", number: 1, deltas: new Map(), outcome },
        dueMs: 1_980,
        tookMs: 40,
      })),
      before: { sinceMs: -1_000, violations: seen.before ?? [] },
      died: seen.died ?? null,
      perSecond: 10,
      latestMs: seen.latestMs ?? 0,
      isolated: ["cut off"],
      databases: { valid: databases.length === 0, compared: 1, basis: "", figures: {}, violations: databases },
    },
    {
      branches,
      locks: branches.map(({ preparedMs, endedMs, ...rest }) => ({ ...rest, fromMs: preparedMs, untilMs: endedMs })),
      judgement: { ...nothing, ...judgement },
      isUnsafe: seen.isUnsafe ?? false,
      isConcerned: fault !== "acceptor-loss",
    },
  );
}

test.each<[what: string, seen: Seen, verdict: string]>([
  ["a branch that was in doubt and learned the decision", {}, "valid"],
  ["a broken rule", { judgement: { violations: [broken] } }, "invalid"],
  [
    "a broken rule where no branch had to prepare",
    { fault: "none", branches: [], judgement: { violations: [broken] } },
    "invalid",
  ],
  ["a broken rule of another run", { judgement: { violations: [{ ...broken, transaction: "other" }] } }, "valid"],
  ["a branch that did not follow the decision", { judgement: { heuristic: [`P ${T}`] } }, "invalid"],
  ["a database without a change that a client was told of", { databases: ["row 1 is missing"] }, "invalid"],
  ["a branch that is in doubt at the end", { branches: [{ ...branch, endedMs: null }] }, "unknown"],
  [
    "a database that lacks the change of a branch in doubt",
    { databases: ["row 1 is missing"], branches: [{ ...branch, endedMs: 7_000 }] },
    "unknown",
  ],
  [
    "a database that got a change of the run before",
    { databases: ["row 1 was not there"], branches: [{ ...branch, preparedMs: -10, endedMs: 10 }, branch] },
    "unknown",
  ],
  ["a fault that struck after the moment", { branches: [{ ...branch, endedMs: STRUCK_MS }] }, "unknown"],
  ["a fault that struck before the moment", { branches: [{ ...branch, preparedMs: STRUCK_MS + 1 }] }, "unknown"],
  ["a database that lacked a change after the warm-up", { before: ["row 1 is missing"] }, "invalid"],
  [
    "a rule that was broken in the warm-up",
    {
      branches: [branch, { ...branch, transaction: "warm", preparedMs: -500, endedMs: -400 }],
      judgement: { violations: [{ ...broken, transaction: "warm" }] },
    },
    "invalid",
  ],
  ["a server that ended by itself", { died: "bank-b ended (SIGKILL)" }, "unknown"],
  ["a load of which nothing committed", { outcomes: [aborted(T, "CONFLICT", "")] }, "unknown"],
  ["transactions that were begun seconds late", { latestMs: 3_000 }, "unknown"],
  ["the loss of an acceptor that nobody has asked", { fault: "acceptor-loss", branches: [] }, "valid"],
])("%s", (_what, seen, verdict) => {
  expect(run(seen)).toMatchObject({ verdict });
});

test("changes may be lost only under a fault, and only by a protocol that is known for it", () => {
  expect(run({}).expected).toBe("valid");
  expect(run({ isUnsafe: true }).expected).toBe("invalid");
  expect(run({ isUnsafe: true, fault: "none" }).expected).toBe("valid");
});

test("a rule that a transaction breaks again and again is one violation, and that of another transaction a second", () => {
  const other = { ...broken, transaction: "C.0001.00000002" };
  const branches = [branch, { ...branch, transaction: other.transaction }];
  const { violations } = run({ branches, judgement: { violations: [broken, broken, other] } });
  expect(violations.map(({ transaction }) => transaction)).toEqual([T, other.transaction]);
});

test.each<[what: string, other: Partial<BranchTimes>, longestMs: number]>([
  ["a participant that the fault cut off says nothing about the protocol", { node: "cut off", endedMs: 4_500 }, 20],
  ["a branch of another protocol counts there", { protocol: "3pc", endedMs: 4_500 }, 20],
  ["a branch that never learns the decision is in doubt to the end", { endedMs: null }, 4_010],
])("%s", (_what, other, longestMs) => {
  expect(run({ branches: [branch, { ...branch, ...other }] }).inDoubtMs.max).toBe(longestMs);
});

test("each transaction is counted once, and commits a second while there was a load", () => {
  const outcomes: Outcome[] = [
    ...Array.from({ length: 10 }, () => committed),
    aborted(T, "CONFLICT", ""),
    unknown(T, ""),
    { kind: "forgotten", transaction: T },
  ];
  expect(run({ outcomes })).toMatchObject({ submitted: 13, committed: 10, aborted: 1, unknown: 2, throughput: 2 });
});

test("a branch is in doubt from its prepare record until it has the decision, and no longer", () => {
  const all = new Processes();
  const at = (ms: number, record: string): void => {
    all.atMs = ms;
    all.forces("P", record);
  };
  at(10, "prepare");
  at(20, "precommit");
  // It commits, and waits for the acknowledgements of others.
  at(30, "commit");
  all.atMs = 500;
  all.ends("P", "committed", false);
  const watch = new BranchWatch();
  expect([...watch.notedFrom(all.merged)]).toEqual(all.merged);
  expect(watch.branches).toMatchObject([{ node: "P", preparedMs: 10, endedMs: 30 }]);
});

test("the longest lock covers both sides of a fault, and the time in doubt only the side that is not cut off", () => {
  const branches = [branch, { ...branch, node: "cut off", endedMs: 4_990 }];
  expect(run({ branches })).toMatchObject({
    lockedMs: { max: 3_000, struck: 3_000, others: 20 },
    inDoubtMs: { max: 20 },
  });
});

test("the time in doubt ends with the decision, and the lock only when the database has applied it", () => {
  const branches = [{ ...branch, learnedMs: branch.preparedMs + 5 }];
  expect(run({ branches })).toMatchObject({ inDoubtMs: { max: 5 }, lockedMs: { max: 20 } });
});
