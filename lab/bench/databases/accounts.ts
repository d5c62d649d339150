/** The data in PostgreSQL: two banks with accounts, and transfers from the first to the second. */

import { setTimeout as pause } from "node:timers/promises";
import type { JobBranch } from "../../index.ts";
import type { TurnAnswers } from "../load/turns.ts";
import type { AnswerCheck } from "../report/figures.ts";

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

const APPLIED_WITHIN_MS = 60_000;
const POLL_MS = 50;

/**
 * A commit has to be visible at once, unless its answer says that a participant has not confirmed it yet
 * (docs/use/databases.md#reading-after-a-commit). Only such commits are waited for.
 *
 * @param readMoved reads, by bank, the cents that have left the first and reached the second
 */
export async function checkTransfers(
  told: readonly Readonly<TurnAnswers>[],
  readMoved: () => Promise<readonly number[]>,
): Promise<AnswerCheck> {
  const all = (count: keyof TurnAnswers): number => told.reduce((sum, each) => sum + each[count], 0);
  const [committed, unknown, unconfirmed] = [all("committed"), all("unknown"), all("unconfirmed")];
  let moved = await readMoved();
  for (const endMs = performance.now() + APPLIED_WITHIN_MS; performance.now() < endMs; moved = await readMoved()) {
    const missing = committed - Math.min(...moved);
    if (missing <= 0 || missing > unconfirmed) break;
    await pause(POLL_MS);
  }
  const isRight = unknown === 0 && moved.every((cents) => cents === committed);
  const violation = `${committed} transfers committed and ${unknown} are unknown, and the sums moved by ${moved.join(" and ")}`;
  return { compared: committed + all("aborted"), violations: isRight ? [] : [violation] };
}
