/** Which branches wait for each other, and what the journal keeps of one. */

import { expect, test } from "vitest";
import {
  isInTheWay,
  packBranch,
  precedes,
  unpackBranch,
  type ExternalBranch,
} from "../../../../participant/resources/external/branch.ts";
import { JournalTables } from "../../../../participant/resources/external/journal-tables.ts";
import { LATER } from "../../../../participant/resources/external/resource.ts";
import { branchOf, newJournal, sending } from "./journal.ts";

test.each([
  ["own", "own", true],
  ["own", "share", true],
  ["share", "own", true],
  ["share", "share", false],
] as const)("a lock to %s is in the way of one to %s: %s", (held, mode, expected) => {
  const holder = branchOf("t", { locks: new Map([["keys k", held]]) });
  const other = { table: "keys", key: "other", mode } as const;
  expect([isInTheWay(holder, [other, { ...other, key: "k" }]), isInTheWay(holder, [other])]).toEqual([expected, false]);
});

test.each<[string, boolean, Partial<ExternalBranch>, string]>([
  ["is committing", true, { commit: LATER }, "other"],
  ["is committing for another topic", false, { commit: LATER, changes: [sending("other", "k")] }, "k"],
  ["is committing and has voted later", false, { commit: LATER, vote: 3 }, "k"],
  ["is the same one", false, { commit: LATER, vote: 2 }, "k"],
  ["is undecided", false, {}, "k"],
])("a message waits for that of a branch that %s: %s", (_, expected, more, key) => {
  const first = branchOf("first", { vote: 1, changes: [sending("news", "k")], ...more });
  expect(precedes(first, branchOf("second", { vote: 2, changes: [sending("news", key)] }))).toBe(expected);
});

test.each([
  [{ phase: "voted", isConvoy: true, isInDatabase: true }, Uint8Array.of(0, 7)],
  [{ phase: "voted-at-once", isConvoy: false, isInDatabase: false }, null],
] as const)("a restart finds a branch as it has voted: %o", (more, redo) => {
  const locks = new Map([
    ["keys a", "own"],
    ["keys b", "share"],
  ] as const);
  const voted = branchOf("t", { ...more, began: 5, vote: 300, locks, changes: [sending()] });
  const { branch, databaseRedo } = unpackBranch("t", packBranch(voted, redo));
  expect([branch, [...databaseRedo]]).toEqual([voted, [...(redo ?? [])]]);
});

test("a branch of a newer format is refused, and one whose length begins like it is not", () => {
  expect(() => unpackBranch("t", Uint8Array.of(0x80, 0, 3))).toThrow(
    expect.objectContaining({ reason: "JOURNAL_FORMAT" }),
  );
  expect(unpackBranch("t", packBranch(branchOf("t"), new Uint8Array(128))).databaseRedo).toHaveLength(128);
});

test("that a branch was applied is known for as long as it is open, and is forgotten some time after", () => {
  const journal = newJournal();
  const tables = new JournalTables(journal, () => 0, "a");
  const apply = (...transactions: string[]) =>
    tables.apply(
      transactions.map((each) => branchOf(each, { changes: [sending()] })),
      () => ["open"],
    );
  apply("open", ...Array.from({ length: 999 }, (_, at) => `ended ${at}`));
  apply("latest");
  expect(["open", "ended 0", "latest"].map((each) => tables.isApplied(each))).toEqual([true, false, true]);
});

test("the generation outlasts a restart, and is not written to a full disk", () => {
  const journal = newJournal();
  void new JournalTables(journal, () => 0, "a").saveGeneration(3);
  const tables = new JournalTables(journal, () => 0, "a");
  Object.defineProperty(journal, "shortage", { value: { freeBytes: 0, wantedBytes: 1 } });
  void tables.saveGeneration(4);
  expect(tables.generation).toBe(3);
});

test("the database is told only of rows that a crash can't lose", () => {
  const journal = newJournal();
  const tables = new JournalTables(journal, () => 0, "a");
  const outcome = {
    outcome: "committed",
    reason: null,
    detail: "",
    result: null,
    participants: [],
    until: "closed",
  } as const;
  const row = journal.append([{ kind: "closed", transaction: "c.0001.00000001", protocol: "2pc", outcome, atMs: 0 }]);
  expect(tables.sequence).toBe(row - 1);
  journal.flush();
  expect(tables.sequence).toBe(row);
});
