/** The data in PostgreSQL: two banks with accounts, and transfers from the first to the second. */

import type { JobBranch } from "../../index.ts";
import type { AnswerCheck } from "../report/figures.ts";
import type { WayAnswer } from "../ways/way.ts";

export const BANKS = ["bank-1", "bank-2"] as const;

/** Account 0 is for requests beside the load. Pages have room, as in any table that is updated often. */
export function accountsSchema(rows: number): string[] {
  return [
    "CREATE TABLE account (id int PRIMARY KEY, balance bigint NOT NULL) WITH (fillfactor = 80)",
    `INSERT INTO account SELECT generate_series(0, ${rows}), 0`,
    "VACUUM ANALYZE account",
  ];
}

export const ADD = "UPDATE account SET balance = balance + $1 WHERE id = $2";
/**
 * A vote is stored with its results. Without any, a member of a convoy leaves some 9 bytes in a participant's journal, and
 * a million of them would not fill it once. A transaction with a key leaves about as much as one with this result.
 */
export const ADD_WITH_RESULT = `${ADD} RETURNING lpad(balance::text, 300)`;

/** One cent from an account of the first bank to an account of the second, by default the same. */
export function transfer(account: number, sql = ADD, to = account): JobBranch[] {
  return BANKS.map((participant, at) => ({
    participant,
    operations: [{ sql, parameters: at === 0 ? [-1, account] : [1, to], expect: { rows: 1 } }],
  }));
}

/** @param moved by bank: the cents that have left the first, and reached the second */
export function checkTransfers(
  told: readonly Readonly<Record<WayAnswer, number>>[],
  moved: readonly number[],
): AnswerCheck {
  const all = (answer: WayAnswer): number => told.reduce((sum, each) => sum + each[answer], 0);
  const [committed, unknown] = [all("committed"), all("unknown")];
  const isRight = unknown === 0 && moved.every((cents) => cents === committed);
  const violation = `${committed} transfers committed and ${unknown} are unknown, and the sums moved by ${moved.join(" and ")}`;
  return { compared: committed + all("aborted"), violations: isRight ? [] : [violation] };
}
