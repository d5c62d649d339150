/** Transactions are listed in pages: open ones first, then finished ones, each newest first. */

import { expect, test } from "vitest";
import { checkState, isIn, pageOf, type Listing } from "../../../coordinator/transactions/pages.ts";
import { statusOfClosed } from "../../../coordinator/transactions/status.ts";
import type { TransactionStatus } from "../../../runtime/api/index.ts";
import { refusalOf, row } from "../stage/values.ts";

const status = (id: string, more: Partial<TransactionStatus>): TransactionStatus => ({
  ...statusOfClosed(id, "2pc", row("committed"), 0),
  ...more,
});
const FINISHED = ["t6", "t4", "forgotten", "t1"];
const listing: Listing = {
  open: ["t3", "t5", "t2"],
  finished: (last) => FINISHED.slice(last === null ? 0 : FINISHED.indexOf(last) + 1 || FINISHED.length),
  statusOf: (id) => (id === "forgotten" ? null : status(id, { state: FINISHED.includes(id) ? "committed" : "active" })),
};

function pages(count: number, state = ""): string[] {
  const all: string[] = [];
  let token = "";
  do {
    const { transactions, next } = pageOf(listing, state, count, token);
    all.push(transactions.map(({ transaction }) => transaction).join(" "));
    token = next;
  } while (token !== "" && all.length < 10);
  return all;
}

test.each([
  [1, "", ["t5", "t3", "t2", "t6", "t4", "t1"]],
  [2, "", ["t5 t3", "t2 t6", "t4 t1"]],
  [9, "", ["t5 t3 t2 t6 t4 t1"]],
  [2, "committed", ["t6 t4", "t1"]],
  [3, "active", ["t5 t3 t2"]],
])("pages of %d in the state %j have each transaction once, and the last has no token", (count, state, expected) => {
  expect(pages(count, state)).toEqual(expected);
});

test.each(["t1", "open:", "closed:t1", "reopen:t1", "open:t1 t2"])("%j is no page token", (token) => {
  expect(refusalOf(() => pageOf(listing, "", 1, token))?.reason).toBe("INVALID_REQUEST");
});

test.each(["open", "toString"])("%s is no state, and the refusal lists the states", (state) => {
  const refusal = refusalOf(() => pageOf(listing, state, 1, ""));
  expect(refusal).toMatchObject({ reason: "INVALID_REQUEST", message: expect.stringContaining("in-doubt, heuristic") });
  expect(refusalOf(() => checkState("in-doubt"))).toBeNull();
});

test.each<[string, Partial<TransactionStatus>, boolean]>([
  ["heuristic", { state: "heuristic" }, true],
  ["heuristic", { state: "heuristic", settled: true }, false],
  ["in-doubt", { state: "committing", detail: "no link to P1" }, true],
  ["aborting", { state: "committing", detail: "no link to P1" }, false],
  ["in-doubt", { state: "committing" }, false],
  ["in-doubt", { state: "aborted", detail: "no", endedAt: new Date(1) }, false],
  ["in-doubt", { state: "heuristic", detail: "mixed" }, false],
])("the list of %s transactions has %j: %s", (state, more, isListed) => {
  expect(isIn(state, status("t", more))).toBe(isListed);
});
