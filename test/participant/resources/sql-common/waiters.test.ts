/** Who is shown to wait behind a branch, by which an operator decides whether to end it. */

import { expect, test } from "vitest";
import { waitersOf } from "../../../../participant/resources/sql-common/waiters.ts";

const transactions = new Map<number | string, string>([
  [1, "own"],
  [2, "second"],
  [3, "third"],
  [4, "older"],
  ["part", "own"],
]);

function around(waits: [waiter: number | string, holder: number][], nameless: number | null = null) {
  return waitersOf({
    transaction: "own",
    waits: waits.map(([waiter, holder]) => ({ waiter, holder })),
    transactionOf: (holder) => transactions.get(holder) ?? null,
    sessions: new Map([[8, "backup"]]),
    nameless,
  });
}

test("waiters behind a waiter count, and the branch's own parts and unrelated sessions do not", () => {
  expect(
    around([
      [3, 8],
      [8, 2],
      [2, 1],
      ["part", 1],
      [1, 4],
      [9, 4],
      [7, 0],
    ]),
  ).toEqual({
    waitsFor: ["older"],
    waiters: ["second", "third"],
    waitingSessions: ["session 8 (backup)"],
  });
});

test.for([
  [1, ""],
  [2, ", perhaps behind another prepared transaction"],
] as const)("a wait for a holder without a session counts for each of %i such branches", ([nameless, doubt]) => {
  expect(
    around(
      [
        [7, 0],
        [9, 4],
      ],
      nameless,
    ).waitingSessions,
  ).toEqual([`session 7 (unknown)${doubt}`]);
});
