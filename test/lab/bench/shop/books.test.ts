/** The check of the books accepts either end of an unknown order, and nothing else that buyers were not told. */

import { expect, test } from "vitest";
import { bookViolations } from "../../../../lab/bench/shop/books.ts";

const answers = { committed: 2, aborted: 5, unknown: 1 };
const book = (...orders: number[]) => ({ orders, wrongBalances: 0 });

test("an unknown order may be in both databases, or in neither", () => {
  expect(bookViolations([book(1, 2), book(2, 1)], answers)).toEqual([]);
  expect(bookViolations([book(1, 2, 3), book(3, 2, 1)], answers)).toEqual([]);
});

test.each([
  ["a lost order", [book(1), book(1)], "but 1 are booked"],
  ["an aborted order that is booked", [book(1, 2, 3, 4), book(1, 2, 3, 4)], "but 4 are booked"],
  ["two halves of different orders", [book(1, 2), book(1, 3)], "in only one database"],
  ["a rerun that is booked too", [book(1, 2, 2), book(1, 2, 2)], "repeat an order"],
  ["half of a large order", [{ ...book(1, 1, 2), entries: 2 }, book(1, 2)], "lack an entry"],
  ["a lost update", [book(1, 2), { ...book(1, 2), wrongBalances: 1 }], "balances differ"],
])("it finds %s", (_what, books, words) => {
  expect(bookViolations(books, answers)).toContainEqual(expect.stringContaining(words));
});
