/** The receipts in a journal after an operator has accepted an older copy of its database. */

import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { packBranch } from "../../../../participant/resources/external/branch.ts";
import { JournalTables } from "../../../../participant/resources/external/journal-tables.ts";
import type { LostCommitsOptions } from "../../../../participant/resources/external/lost-commits.ts";
import { receiptsOfCopy } from "../../../../participant/resources/external/lost-receipts.ts";
import { receiptsIn, UNKNOWN_POSITION, type TableChange } from "../../../../participant/tables/index.ts";
import { receiptKey, type ReceiptField } from "../../../../participant/tables/receipt-rows.ts";
import type { SqliteJournal } from "../../../../runtime/journal/index.ts";
import { branchOf } from "./journal.ts";

const of = { sender: "shop", topic: "t", consumer: "c" };

/** The batches up to 3, 6 and 9 have committed in the rows 1, 2 and 3, as the transactions t3, t6 and t9. */
function open(hasInbox: boolean, firstSequence = 1) {
  const database = new Database(":memory:");
  onTestFinished(() => void database.close());
  const journal = { database, transact: (change: () => unknown) => change() };
  const tables = new JournalTables(journal as unknown as SqliteJournal, () => 0, "bank");
  const rows = [3, 6, 9].map((position, at) => {
    const transaction = `t${position}`;
    const numbers = Object.entries({ position, before: position - 3, ...(hasInbox && { inbox: 1 }) });
    const changes = numbers.map(([field, token]): TableChange => ({
      table: "fences",
      key: receiptKey(of, "", 0, field as ReceiptField),
      values: { token },
    }));
    tables.apply([{ transaction, changes }], () => []);
    const redo = packBranch(
      branchOf(transaction, { changes, isInDatabase: !hasInbox }),
      hasInbox ? null : Uint8Array.of(0),
    );
    const vote = { kind: "record", transaction, record: { kind: "prepare", redo } };
    return { sequence: at + 1, entries: [vote, { kind: "closed", transaction, outcome: { outcome: "committed" } }] };
  });
  const past = {
    journal: { rows: () => rows, size: { firstSequence } },
    isRestored: false,
  } as unknown as LostCommitsOptions;
  let refusedAt = 3;
  return async (sequence: number, ...marks: string[]) => {
    const copy = { sequence, marks: new Set(marks), prepared: new Map(), inherited: [] };
    await tables.acceptCopy((refusedAt += 1), sequence, receiptsOfCopy(past, copy));
    return receiptsIn(tables.own, of)[0]!.position;
  };
}

test.each<[number, string[], number]>([
  [0, [], 0],
  [1, [], 3],
  [1, ["t6"], 6],
  [3, [], 9],
  [1, ["t9"], UNKNOWN_POSITION],
])("a copy from the row %d with the marks %j has the receipt %d", async (sequence, marks, expected) => {
  expect(await open(false)(sequence, ...marks)).toBe(expected);
});

test("after an accepted copy, another one from before it has a receipt only for an inbox", async () => {
  const [plain, inbox] = [open(false), open(true)];
  expect([await plain(1), await plain(2), await inbox(1), await inbox(2)]).toEqual([3, UNKNOWN_POSITION, 3, 6]);
});

test("a copy from before the journal's first row has no known receipt", async () => {
  expect(await open(true, 3)(1)).toBe(UNKNOWN_POSITION);
});
