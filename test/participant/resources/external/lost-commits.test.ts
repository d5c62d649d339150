/** The list of what an older copy of the database lacks: an operator repairs the data by it, so it has no more and no less. */

import { expect, test } from "vitest";
import { packBranch, type ExternalBranch } from "../../../../participant/resources/external/branch.ts";
import {
  confirmedCommitsIn,
  logLostCommits,
  type DatabaseCopy,
  type LostCommitsOptions,
} from "../../../../participant/resources/external/lost-commits.ts";
import { usedKey } from "../../../../participant/tables/index.ts";
import { branchOf, sending } from "./journal.ts";

const record = (transaction: string, record: object) => ({ kind: "record", transaction, record });
const voted = (transaction: string, more: Partial<ExternalBranch> = {}, kind = "prepare") =>
  record(transaction, {
    kind,
    redo: packBranch(branchOf(transaction, more), more.isInDatabase === false ? null : Uint8Array.of(0)),
  });
const closed = (transaction: string, outcome = "committed") => ({ kind: "closed", transaction, outcome: { outcome } });
const forced = (transaction: string, did: string) => record(transaction, { kind: "heuristic", did });
const committed = (transaction: string) => [voted(transaction), closed(transaction)];

/** @param entries one for each row of the journal */
function listed(
  entries: readonly object[],
  copy: Partial<DatabaseCopy> = {},
  { firstSequence = 1, isRestored = false } = {},
) {
  const lines: { lost?: { transaction: string }[]; prepared?: string[] }[] = [];
  const rows = () => entries.map((entry, at) => ({ sequence: firstSequence + at, entries: [entry] }));
  const options = {
    journal: { rows, size: { firstSequence } },
    isRestored,
    log: { error: (line: object) => lines.push(line) },
  };
  const summary = logLostCommits(options as unknown as LostCommitsOptions, {
    sequence: 0,
    marks: new Set(),
    prepared: new Map(),
    inherited: [],
    ...copy,
  });
  const commits = lines.flatMap(({ lost = [] }) => lost);
  const toCommit = lines.flatMap(({ prepared = [] }) => prepared);
  return { summary, lines, commits, toCommit, lost: commits.map(({ transaction }) => transaction) };
}

test.each([
  ["a commit", 1, committed("t")],
  ["a commit under paxos-commit", 1, [voted("t", {}, "paxos-prepare"), closed("t")]],
  ["an operator's commit", 1, [voted("t"), forced("t", "commit")]],
  ["an operator's commit that the decision has confirmed", 1, [voted("t"), forced("t", "commit"), closed("t")]],
  ["an operator's abort", 0, [voted("t"), forced("t", "abort")]],
  ["an operator's commit that the copy has", 0, [voted("t"), forced("t", "commit")], 2],
  ["an abort", 0, [voted("t"), closed("t", "aborted")]],
  ["an undecided branch", 0, [voted("t")]],
  ["a commit without a vote of yes", 0, [closed("t")]],
  ["a commit without a part in the database", 0, [voted("t", { isInDatabase: false }), closed("t")]],
])("%s is listed %i time(s)", (_, count, entries, sequence = 0) =>
  expect(listed(entries, { sequence }).lost).toHaveLength(count),
);

test("the copy has the commits up to its row and those with a mark; prepared ones are to be committed there", () => {
  const entries = [voted("late"), ...committed("old"), closed("late"), ...committed("marked"), ...committed("held")];
  const prepared = new Map([
    ["held", "nc1:held"],
    ["undecided", "nc1:undecided"],
  ]);
  expect(listed(entries, { sequence: 3, marks: new Set(["marked"]), prepared })).toMatchObject({
    lost: ["late"],
    toCommit: ["nc1:held"],
    summary: "It lacks 1 committed transaction, listed in the participant's log.",
  });
});

test("a long list names each commit once", () => {
  const all = Array.from({ length: 201 }, (_, at) => `t${at}`);
  expect(listed(all.flatMap(committed)).lost).toEqual(all);
});

test("a commit is listed with its key and whose key that is, or as a convoy", () => {
  const stored = { payload: new Uint8Array(0), results: new Uint8Array(0), value: "" };
  const keyOf = (caller: string) => ({ changes: [usedKey("t", { ...stored, caller, key: "k" }, 0)] });
  const entries = [voted("a", keyOf("")), voted("b", keyOf("shop")), voted("c", { isConvoy: true })];
  expect(listed([...entries, closed("a"), closed("b"), closed("c")]).commits).toEqual([
    { transaction: "a", key: "k" },
    { transaction: "b", key: "k", caller: "shop" },
    { transaction: "c", convoy: true },
  ]);
});

test.each([
  [4, { firstSequence: 5 }, false],
  [4, { firstSequence: 6 }, true],
  [null, { firstSequence: 1 }, false],
  [null, { firstSequence: 2 }, true],
  [null, { isRestored: true }, true],
  [0, { isRestored: true }, false],
])("a copy at row %s and a journal with %o: the list may be too short: %s", (sequence, journal, isCut) => {
  const { summary } = listed(committed("t"), { sequence }, journal);
  expect([summary.includes("There may be more"), summary.includes("It may have some")]).toEqual([
    isCut,
    sequence === null,
  ]);
});

test("a commit of which the copy has only some parts is listed with the others", () => {
  // It has statements of its own, and the tickets 1, 2 and 3.
  const redo = packBranch(branchOf("t", { hasTickets: true }), Uint8Array.of(0, 1, 3, 1, 2, 3));
  const copy = { marks: new Set(["t/2"]), prepared: new Map([["t/1", "nc1:t/1"]]) };
  expect(listed([record("t", { kind: "prepare", redo }), closed("t")], copy)).toMatchObject({
    commits: [{ transaction: "t", parts: ["t", "t/3"] }],
    toCommit: ["nc1:t/1"],
  });
});

test("a convoy with keys is listed by its members, and is to be committed once", () => {
  const nothing = new Uint8Array(0);
  const changes = ["j", "k"].map((key) =>
    usedKey(`of ${key}`, { caller: "", key, payload: nothing, results: nothing, value: "" }, 0),
  );
  const entries = [voted("t", { isConvoy: true, changes }), closed("t")];
  expect(listed(entries).commits).toEqual([
    { transaction: "of j", key: "j" },
    { transaction: "of k", key: "k" },
  ]);
  expect(listed(entries, { prepared: new Map([["t", "nc1:t"]]) })).toMatchObject({ lost: [], toCommit: ["nc1:t"] });
});

const idle = Array.from({ length: 5_000 }, () => ({ kind: "heard" }));

test.each([
  ["a commit", ["t"], committed("t"), 1],
  ["a commit under paxos-commit", ["t"], [voted("t", {}, "paxos-prepare"), closed("t")], 0],
  ["a commit long after its vote", ["t"], [voted("t"), ...idle, closed("t")], 5_000],
  ["a commit whose mark may be deleted", [], committed("t"), 2],
  ["such a commit whose outcome was written again", [], [...committed("t"), closed("t")], 2],
  ["an abort", [], [voted("t"), closed("t", "aborted")], 0],
  ["a read-only branch", [], [...idle, closed("t")], 5_000],
  ["a commit without a part in the database", [], [voted("t", { isInDatabase: false }), closed("t")], 0],
  ["an operator's commit", [], [voted("t"), forced("t", "commit"), closed("t")], 0],
  ["a branch that was reported as damaged", [], [voted("t"), record("t", { kind: "damaged" }), closed("t")], 0],
])("for %s the database must have the marks %j", async (_, ids, entries, after) => {
  const all = entries.map((entry, at) => ({ sequence: at + 1, entries: [entry] }));
  const journal = { rows: (from: number) => all.filter(({ sequence }) => sequence > from), size: { firstSequence: 1 } };
  expect(await confirmedCommitsIn(journal as unknown as LostCommitsOptions["journal"])(after)).toEqual(ids);
});

test("after a lost connection, a commit counts that the engine has yet to record", async () => {
  const entries: object[] = [voted("t")];
  const journal = { rows: () => [{ sequence: 1, entries }], size: { firstSequence: 1 } };
  const confirmedAfter = confirmedCommitsIn(journal as unknown as LostCommitsOptions["journal"]);
  expect(await confirmedAfter(0)).toEqual([]);
  setImmediate(() => entries.push(closed("t")));
  expect(await confirmedAfter(0)).toEqual(["t"]);
});

test("what a restore expects and the database lacks is listed, with its parts if it has any", () => {
  expect(listed([], { inherited: ["plain", "joined", "joined/2"] }).commits).toEqual([
    { transaction: "plain" },
    { transaction: "joined", parts: ["joined", "joined/2"] },
  ]);
});

test("a database that lacks nothing gets no alarm and no doubt, also if it does not say how old it is", () => {
  const { summary, lines } = listed(committed("t"), { sequence: null, marks: new Set(["t"]) });
  expect([summary, lines]).toEqual(["It lacks no committed transaction that the journal knows.", []]);
});

test("a commit with a message and without a key is listed by its id", () => {
  const { summary, commits } = listed([voted("t", { changes: [sending()] }), closed("t"), ...committed("u")]);
  expect(commits).toEqual([{ transaction: "t" }, { transaction: "u" }]);
  expect(summary).toBe("It lacks 2 committed transactions, listed in the participant's log.");
});
