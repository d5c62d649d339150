/** The records of recent transactions are used again, and show nothing of the transaction that had them before. */

import { expect, test } from "vitest";
import { RecentTransactions } from "../../../coordinator/transactions/recent.ts";

const idOf = (number: number): string => `c.0001.0000000${number}`;
const recentOf = (capacity: number, open: readonly string[] = []) =>
  new RecentTransactions({ capacity, calendarMs: () => 7, hasToStay: (id) => open.includes(id) });

test("with a capacity of 0 nothing is remembered, and votes are ignored", () => {
  const recent = recentOf(0);
  recent.begun(idOf(1), "shop", "k");
  recent.voted(idOf(1), "a", "yes", 1);
  expect([recent.get(idOf(1)), recent.votesOf(idOf(1))]).toEqual([undefined, []]);
});

test("a participant's vote counts although it also voted in the record's earlier transaction", () => {
  const recent = recentOf(1);
  for (const number of [1, 2]) {
    recent.begun(idOf(number), "", "");
    recent.voted(idOf(number), "a", "yes", number);
  }
  expect(recent.votesOf(idOf(2))).toEqual([{ participant: "a", vote: "yes", atMs: 2 }]);
});

test("only the two oldest are looked at for a free record, and the next search goes on behind them", () => {
  const recent = recentOf(3, [idOf(1), idOf(2)]);
  for (const number of [1, 2, 3, 4]) recent.begun(idOf(number), "", "k");
  expect(recent.foundBy("k").toSorted()).toEqual([1, 2, 3, 4].map(idOf));
  recent.begun(idOf(5), "", "k");
  expect(recent.foundBy("k").toSorted()).toEqual([1, 2, 4, 5].map(idOf));
});
