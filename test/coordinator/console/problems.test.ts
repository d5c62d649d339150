/** Which problems the first screen shows, by what the nodes tell. */

import { expect, test } from "vitest";
import type { Described, Unanswered } from "../../../coordinator/console/nodes.ts";
import { overviewOf } from "../../../coordinator/console/overview.ts";
import type * as proto from "../../../proto/gen/index.ts";
import { described, silent } from "./answers.ts";

const problems = (answers: readonly Described[], unanswered: readonly Unanswered[] = []) =>
  overviewOf({ answers, unanswered }, "c:1").problems;
const titles = (...survey: Parameters<typeof problems>): string[] => problems(...survey).map(({ title }) => title);

/** A node at which the transactions with these numbers wait. */
function waits(node: string, numbers: readonly number[], group: proto.WaitingGroup = {}): Described {
  const { state = "in-doubt" } = group;
  const waiting = numbers.map((number) => ({ transaction: `c.0001.0000000${number}`, state, coordinator: "c" }));
  return described(node, {
    waiting,
    waitingGroups: [{ state, coordinator: "c", stuck: true, count: numbers.length, ...group }],
  });
}
const database = (health: proto.DatabaseHealth) => described("a", { database: { kind: "postgres", ...health } });
const consumer = (lag: proto.ConsumerLag) =>
  described("a", { consumers: [{ topic: "mail", consumer: "mailer", behind: 3, workers: 1, ...lag }] });
const decided = (committed: number, aborts: Record<string, number>, node = "c") =>
  described(node, {
    decisions: { committed, aborts: Object.entries(aborts).map(([reason, count]) => ({ reason, count })) },
  });
const streak = (count: number, reason = "CANNOT_PREPARE", node = "c") =>
  described(node, { decisions: { aborts: [{ reason, count }], streaks: [{ participant: "a", count, reason }] } });
const unlinked = described("c", { servers: [{ node: "a", role: "participant", address: "" }] });
const STUCK = "The consumer mailer of mail at a is stuck, 3 messages behind";

test.each<[string, Described[]]>([
  ["a short wait", [waits("a", [1], { stuck: false })]],
  ["a last free slot", [database({ preparedSlots: { size: 9, free: 1 }, serverConnections: { size: 9, free: 1 } })]],
  ["a server that is set up without prepared transactions", [database({ preparedSlots: { size: 0, free: 0 } })]],
  ["a working consumer, for a minute", [consumer({ oldestMs: 59_999 })]],
  ["a failing consumer without workers, for 5 s", [consumer({ failures: 1, workers: 0, oldestMs: 4_999 })]],
  ["a consumer that has taken everything", [consumer({ behind: 0, workers: 0, oldestMs: 60_000 })]],
  ["fewer than ten aborts", [decided(0, { TIMEOUT: 9 })]],
  ["a streak of fewer than ten aborts", [streak(9)]],
  ["less than a quarter of aborts", [decided(31, { TIMEOUT: 10 })]],
  ["aborts that another try can't mend", [decided(0, { CONSTRAINT: 100 })]],
  ["aborts for a lock that is held", [decided(0, { LOCK_HELD: 100 })]],
])("no problem is %s", (_rule, answers) => {
  expect(titles(answers)).toEqual([]);
});

test.each<[string, Described[], string]>([
  ["a transaction at two nodes, once", [waits("a", [1]), waits("b", [1])], "1 transaction is in doubt at a and b"],
  ["those of all nodes", [waits("a", [1, 2]), waits("b", [2, 3])], "3 transactions are in doubt at a and b"],
  ["all of one node, listed or not", [waits("a", [1], { count: 500 })], "500 transactions are in doubt at a"],
  [
    "a lower bound, if lists are cut",
    [waits("a", [1], { count: 500 }), waits("b", [2])],
    "At least 500 transactions are in doubt at a and b",
  ],
  ["a decided one as stuck", [waits("c", [1], { state: "committing" })], "1 transaction is stuck at c"],
  ["a heuristic outcome", [waits("a", [1], { state: "heuristic" })], "1 transaction has a heuristic outcome"],
  ["a full disk", [described("c", { diskFull: true })], "The disk of c is full"],
  ["an outage", [database({ outage: "refused" })], "The PostgreSQL of a is down"],
  [
    "no prepared slot",
    [database({ preparedSlots: { size: 9, free: 0 } })],
    "The PostgreSQL of a can prepare no more transactions",
  ],
  [
    "no connection",
    [database({ serverConnections: { size: 9, free: 0 } })],
    "The PostgreSQL of a has no free connection",
  ],
  ["a missing link between nodes that answer", [unlinked, described("a")], "c has no link to a"],
  [
    "long open transactions",
    ["c", "a"].map((node) => waits(node, [1, 2], { state: "active", coordinatorConnected: true })),
    "2 transactions have been open at c for over a minute",
  ],
  ["a working consumer after a minute", [consumer({ oldestMs: 60_000 })], STUCK],
  ["a failing consumer after 5 s", [consumer({ failures: 1, oldestMs: 5_000 })], STUCK],
  ["a consumer without workers after 5 s", [consumer({ workers: 0, oldestMs: 5_000 })], STUCK],
  ["a parked message at once", [consumer({ parked: 1 })], "1 message of mail at a is parked for mailer"],
  [
    "a participant that commits nothing, once",
    [streak(10), streak(12, "STATEMENT_FAILED", "c2")],
    "Nothing commits at a: 12 transactions have aborted, the latest with STATEMENT_FAILED",
  ],
  [
    "that participant in place of the share of its aborts",
    [streak(10, "TIMEOUT")],
    "Nothing commits at a: 10 transactions have aborted, the latest with TIMEOUT",
  ],
  ["an outage in place of its streak", [streak(10), database({ outage: "refused" })], "The PostgreSQL of a is down"],
  [
    "a quarter of aborts over all coordinators",
    [decided(20, { CONFLICT: 4, TIMEOUT: 3 }), decided(0, { TIMEOUT: 3, CONSTRAINT: 10 }, "c2")],
    "25 % of the last minute's transactions have aborted, most with TIMEOUT",
  ],
])("the first screen shows %s", (_rule, answers, title) => {
  expect(titles(answers)).toEqual([title]);
});

test.each<[Unanswered["reason"], string, string]>([
  ["PARTICIPANT_UNREACHABLE", "does not answer", "Start the node"],
  ["DEADLINE_EXCEEDED", "does not answer", "The node may be paused"],
  ["CALLER_REFUSED", "denies access", "Give the caller the right read"],
  ["NOT_AVAILABLE", "can't tell", "Upgrade the node"],
])("a node that fails with %s is one problem, with advice that fits", (reason, what, advice) => {
  expect(problems([unlinked], [silent("a", reason)])).toMatchObject([
    { title: `The participant a ${what}`, next: [{ text: expect.stringContaining(advice) as string }] },
  ]);
});

test("the advice is to start a coordinator only if it does not answer", () => {
  expect(problems([waits("a", [1])], [silent("c")])[0]?.next[0]?.text).toMatch(/^Start c:/);
  expect(problems([described("c"), waits("a", [1])])[0]?.next[0]?.text).toMatch(/^See what c waits for/);
});

test("the gravest problem comes first", () => {
  const answers = [
    decided(0, { TIMEOUT: 10 }),
    consumer({ parked: 1 }),
    waits("b", [1]),
    described("d", { diskFull: true }),
    waits("e", [2], { state: "heuristic" }),
  ];
  const kinds = problems(answers, [silent("f")]).map(({ kind }) => kind);
  expect(kinds).toEqual(["heuristic", "disk", "in-doubt", "node", "parked", "aborts"]);
});

test("what a process reports is a problem once, however many nodes it has", () => {
  const serving = { name: "coordinator", isActive: true };
  const inOneProcess = (told: proto.DescribeResponse, ...nodes: string[]) =>
    titles(nodes.map((node) => ({ ...described(node, told), address: "host:1" })));
  expect(inOneProcess({ replicas: [serving, { name: "a" }] }, "c", "a")).toEqual([]);
  expect(inOneProcess({ replicas: [serving, { name: "b" }] }, "c", "a")).toEqual(["No process serves b"]);
  expect(inOneProcess({ replicas: [serving] }, "c1", "c2")).toEqual(["Only the process at host:1 is left"]);
  expect(inOneProcess({ replicas: [{ ...serving, obstacle: "No login" }] }, "c", "a")).toEqual([
    "The process at host:1 would fail to take over coordinator",
  ]);
  expect(inOneProcess({ replicas: [{ ...serving, obstacle: "No login", storeTrouble: "Down" }] }, "c", "a")).toEqual([
    "The process at host:1 can't use the journal database",
  ]);
  expect(inOneProcess({ certificateEndsAtMs: 1 }, "c", "a")).toEqual(["The certificate of host:1 has ended"]);
  expect(inOneProcess({ certificateEndsAtMs: Date.now() + 8 * 86_400_000 }, "c")).toEqual([]);
});

test("a stuck consumer's problem names its message, and the command that parks it", () => {
  const [problem] = problems([consumer({ failures: 4, nextPosition: 17, oldestMs: 5_000 })]);
  expect(problem?.why).toContain("at 17");
  expect(JSON.stringify(problem?.next)).toContain("--as mailer --park 17 mail");
});
