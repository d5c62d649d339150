/** After a restore of the journal: what is taken over from the copy, and how the branches of lost journals end. */

import { setImmediate as answered } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { packBranch } from "../../../../participant/resources/external/branch.ts";
import { EarlierBranches, type ForeignBranch } from "../../../../participant/resources/external/earlier-branches.ts";
import { NO_INHERITANCE, type InheritedBranch } from "../../../../participant/resources/external/inheritance.ts";
import { isExternalJournal, JournalTables } from "../../../../participant/resources/external/journal-tables.ts";
import { expectedIdsIn } from "../../../../participant/resources/external/lost-commits.ts";
import { restoreJournalTables, type ExternalRestore } from "../../../../participant/resources/external/restore.ts";
import type { Decision } from "../../../../protocols/index.ts";
import { historyIn, type JournalCopy } from "../../../../runtime/journal/index.ts";
import { branchOf, newJournal, sendersIn, sending } from "./journal.ts";

const inherited = (transaction: string, did: Decision, isDecided = true): InheritedBranch => ({
  transaction,
  did,
  isDecided,
  redo: "Bw==",
});

/** A copy at generation 3. @param votes of its prepared branches, which each have a message; null: it has no redo */
function copied(votes: Readonly<Record<string, number | null>> = {}) {
  const journal = newJournal();
  const tables = new JournalTables(journal, () => 0, "a");
  void tables.saveGeneration(3);
  const prepared = Object.entries(votes).map(([transaction, vote]) => ({
    transaction,
    redo:
      vote === null
        ? new Uint8Array(0)
        : packBranch(branchOf(transaction, { vote, changes: [sending()] }), Uint8Array.of(0, 7)),
  }));
  const copy = { prepared, meta: { log: "copy" }, damage: "" } as unknown as JournalCopy;
  const usual = {
    copy,
    isOwn: true,
    earlier: NO_INHERITANCE,
    journals: [],
    commits: new Set([]),
    undecided: new Set([]),
  };
  const restore = (more: Partial<ExternalRestore> = {}) =>
    restoreJournalTables(journal.database, { ...usual, ...more });
  return { journal, tables, copy, restore };
}

test("a restore stores the messages of commits once, in the order of the votes, and hands on what it did", () => {
  const { journal, tables, restore } = copied({ late: 4, early: 3, aborted: 2, applied: 1, empty: null });
  tables.apply([branchOf("applied", { changes: [sending()] })], () => []);
  const { branches } = restore({
    commits: new Set(["late", "early", "applied", "empty"]),
    undecided: new Set(["late"]),
  });
  expect(sendersIn(journal)).toEqual(["applied", "early", "late"]);
  expect(branches).toEqual([
    inherited("late", "commit", false),
    inherited("early", "commit"),
    inherited("aborted", "abort"),
    inherited("applied", "commit"),
  ]);
});

test("a second restore hands on what the first has inherited, and the generation that the database has seen", () => {
  const earlier = {
    journals: ["first"],
    reached: { journal: "first", generation: 3 },
    branches: [inherited("t", "commit")],
  };
  const { tables, restore } = copied();
  expect(restore({ earlier, journals: ["seen"] })).toEqual({ ...earlier, journals: ["first", "seen", "copy"] });
  void tables.saveGeneration(4);
  expect(restore({ earlier }).reached).toEqual({ journal: "copy", generation: 4 });
});

test("a restore expects in the database what it knows to have committed there, after the copy's last row", () => {
  const { journal, copy, restore } = copied({ known: 1, guessed: 2, aborted: 3 });
  journal.transact(() => ({ entries: [{ kind: "dropped", transaction: "c.0001.00000001" }], force: false }));
  const onlyHere = { transaction: "only here", redo: packBranch(branchOf("only here"), null) };
  const whole = { ...copy, prepared: [...copy.prepared, onlyHere] } as JournalCopy;
  const told = { commits: new Set(["known", "guessed", "only here"]), undecided: new Set(["guessed"]) };
  const { sequence } = historyIn(journal.database);
  expect(sequence).toBeGreaterThan(0);
  expect(restore({ ...told, copy: whole }).expected).toEqual({ journal: "copy", sequence, transactions: ["known"] });
  // The rows of a damaged copy say nothing about where its branches have ended.
  expect(restore({ ...told, copy: { ...whole, damage: "a torn page" } }).expected).toMatchObject({ sequence: 0 });
  expect(restore({ ...told, copy: whole, isOwn: false })).not.toHaveProperty("expected");
});

test("what an earlier restore expects is handed on until the database has been checked", () => {
  const expected = { journal: "first", sequence: 5, transactions: ["t"] };
  const earlier = { ...NO_INHERITANCE, reached: { journal: "first", generation: 3 }, expected };
  const { tables, restore } = copied();
  expect(restore({ earlier }).expected).toEqual(expected);
  void tables.saveGeneration(4);
  expect(restore({ earlier })).not.toHaveProperty("expected");
});

test("an expected branch is looked for under its own id, or under those of its parts", () => {
  const withRedo = (transaction: string, ...redo: number[]) => ({
    ...inherited(transaction, "commit"),
    redo: Buffer.from(redo).toString("base64"),
  });
  const restored = { ...NO_INHERITANCE, branches: [withRedo("plain"), withRedo("joined", 0, 1, 2), withRedo("other")] };
  const expected = { journal: "copy", sequence: 0, transactions: ["plain", "joined"] };
  expect(expectedIdsIn({ ...restored, expected })).toEqual(["plain", "joined/2"]);
  expect(expectedIdsIn(restored)).toEqual([]);
});

test("an orphan keeps the time at which it was first seen, and says whether a decision will end it", () => {
  const earlier = new EarlierBranches({
    owners: ["lost"],
    inherited: [],
    ask: () => Promise.resolve(null),
    warn: () => undefined,
    onOutsideWrite: () => undefined,
  });
  const seenAt = (nowMs: number, ...owners: string[]) => {
    vi.setSystemTime(nowMs);
    earlier.noteOrphans(
      owners.map((owner) => ({ owner, transaction: "t", name: `${owner}:t`, end: vi.fn<ForeignBranch["end"]>() })),
    );
    vi.useRealTimers();
    return earlier.orphans;
  };
  expect(earlier.orphans).toEqual([]);
  seenAt(1_000, "lost", "ended");
  expect(seenAt(2_000, "lost", "other")).toEqual([
    { transaction: "t", name: "lost:t", isInherited: true, sinceMs: 1_000 },
    { transaction: "t", name: "other:t", isInherited: false, sinceMs: 2_000 },
  ]);
});

test("the generation of another participant's copy does not count", () => {
  const { tables, restore } = copied();
  expect([restore({ isOwn: false }).reached.generation, tables.generation]).toEqual([0, 0]);
});

test("a restore without a backup makes the journal one of an external database", () => {
  const { database } = newJournal();
  expect(isExternalJournal(database)).toBe(false);
  const copy = { prepared: [], meta: null } as unknown as JournalCopy;
  restoreJournalTables(database, {
    copy,
    isOwn: true,
    earlier: NO_INHERITANCE,
    journals: [],
    commits: new Set(),
    undecided: new Set(),
  });
  expect(isExternalJournal(database)).toBe(true);
});

/** @param told what the coordinators say of every transaction */
function restored(known: readonly InheritedBranch[], told: Decision | null | Promise<Decision>) {
  const seen = { ended: [] as string[], warnings: [] as string[], alarms: [] as string[] };
  const earlier = new EarlierBranches({
    owners: ["lost"],
    inherited: known,
    ask: () => Promise.resolve(told),
    warn: (message) => void seen.warnings.push(message),
    onOutsideWrite: (_, detail) => void seen.alarms.push(detail),
  });
  const listed = (transaction: string, answer: boolean | Error = true): ForeignBranch => ({
    owner: "lost",
    transaction,
    name: transaction,
    end: (decision, redo) => {
      seen.ended.push(`${decision} ${transaction} ${redo?.join() ?? "unknown"}`);
      return answer instanceof Error ? Promise.reject(answer) : Promise.resolve(answer);
    },
  });
  const scan = async (...branches: ForeignBranch[]) => {
    const others = earlier.take(branches);
    await answered();
    return others;
  };
  return { ...seen, listed, scan };
}

test("only branches of the participant's own earlier journals are ended", async () => {
  const { listed, scan, ended } = restored([], "abort");
  const strangers = { ...listed("theirs"), owner: "stranger" };
  expect([await scan(strangers, listed("ours")), ended]).toEqual([[strangers], ["abort ours unknown"]]);
});

test("without a coordinator only a decided branch ends: an operator's word at the restore is no decision", async () => {
  const { listed, scan, ended, alarms } = restored([inherited("a", "commit", false), inherited("b", "commit")], null);
  await scan(listed("a"), listed("b"), listed("c"));
  expect([ended, alarms]).toEqual([["commit b 7"], []]);
});

test("a branch that ends against the operator's word raises an alarm, once it has ended", async () => {
  const { listed, scan, alarms } = restored([inherited("t", "abort", false)], "commit");
  await scan(listed("t", false));
  expect(alarms).toEqual([]);
  await scan(listed("t"));
  expect(alarms).toEqual([expect.stringMatching(/was committed .* were dropped/)]);
});

test.each([
  ["commit", [], true],
  ["abort", [], false],
  ["commit", [inherited("t", "commit")], false],
] as const)(
  "keys and messages are told as lost only for a commit that the copy lacks (%#)",
  async (told, known, isLost) => {
    const { listed, scan, warnings, alarms } = restored(known, told);
    await scan(listed("t"));
    expect([warnings.map((each) => each.endsWith("are lost.")), alarms]).toEqual([[isLost], []]);
  },
);

test("a branch ends once, however many scans list it while its coordinator is silent", async () => {
  const decision = Promise.withResolvers<Decision>();
  const { listed, scan, ended } = restored([], decision.promise);
  for (const _ of [1, 2]) await scan(listed("t"));
  decision.resolve("commit");
  await answered();
  expect(ended).toEqual(["commit t unknown"]);
});

test("an end that fails holds up no other, and is repeated after the next scan", async () => {
  const { listed, scan, ended } = restored([], "abort");
  await scan(listed("a", new Error("down")), listed("b"));
  await scan(listed("a"));
  expect(ended).toEqual(["abort a unknown", "abort b unknown", "abort a unknown"]);
});
