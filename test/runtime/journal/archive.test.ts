/** Outcomes that left the journal's rows are found by their id until they are old, also after a restart, and damage is told. */
import { expect, test } from "vitest";

import { CHECKED_STEP } from "../../../coordinator/ids/check.ts";
import { transactionId, type OutcomeRow, type TransactionId } from "../../../protocols/index.ts";
import type { StoredOutcome } from "../../../runtime/engine/index.ts";
import type { OpenedJournal } from "../../../runtime/journal/index.ts";
import { coordinatorOptions, opened, tamper, temporaryDirectory } from "./journals.ts";

const MINUTE_MS = 60_000;
const committed: OutcomeRow = {
  outcome: "committed",
  reason: null,
  detail: "",
  result: null,
  participants: ["bank-a", "bank-b"],
  until: "retention",
};
const aborted: OutcomeRow = { ...committed, outcome: "aborted", reason: "VOTED_NO", detail: "no such account: 7" };

/** Some name a group of acceptors. */
const idOf = (number: number): TransactionId => transactionId("c-1", 1, number, number % 5 === 0 ? "k3f9x2ab" : "");
const kept = (closed: OutcomeRow, minute: number): StoredOutcome => ({
  protocol: "2pc",
  closed,
  atMs: minute * MINUTE_MS,
  sequence: 0,
});

function archive(
  { journal }: OpenedJournal,
  add: readonly (readonly [TransactionId, StoredOutcome])[],
  ageMs: number,
): void {
  const drop = journal.archive.expired(ageMs - 100);
  journal.transact(() => ({ entries: [], force: true, archive: { add, ageMs, drop } }));
}

test("each has its own outcome, wherever its page was begun, and after a restart", () => {
  const options = coordinatorOptions(temporaryDirectory());
  const first = opened(options);
  const all = Array.from({ length: 5_000 }, (_, at): [TransactionId, StoredOutcome] => [
    idOf(at),
    kept(at % 3 === 0 ? aborted : committed, at % 7),
  ]);
  // Those of one page end at different times, and leave the journal in different turns.
  for (const part of [0, 1, 2])
    archive(
      first,
      all.filter((_, at) => at % 3 === part),
      1_000 + part,
    );
  first.journal.close();
  const { journal } = opened(options);
  for (const [id, expected] of all) expect(journal.archive.get(id)).toEqual(expected);
  expect(new Map(journal.archive.entries())).toEqual(new Map(all));
  for (const id of [idOf(5_000), transactionId("c-1", 2, 7), transactionId("c-2", 1, 7)])
    expect(journal.archive.get(id)).toBeUndefined();
  expect(journal.archive.ageMs).toBe(1_002);
  expect([1, 2].map((incarnation) => journal.archive.lastBefore(transactionId("c-1", incarnation, 0)))).toEqual([
    "",
    expect.stringMatching(/^c-1\.0001\.000003u/),
  ]);
});

test("pages are dropped by their age, and by nothing else", () => {
  const { journal, ...rest } = opened(coordinatorOptions(temporaryDirectory()));
  for (const [at, ageMs] of [10, 50, 120, 160].entries())
    archive({ journal, ...rest }, [[idOf(at * 10_000), kept(committed, 0)]], ageMs);
  expect([0, 1, 2, 3].map((at) => journal.archive.get(idOf(at * 10_000)) !== undefined)).toEqual([
    false,
    false,
    true,
    true,
  ]);
  expect(journal.archive.expired(119)).toEqual([]);
  expect(journal.archive.expired(120).map(({ last }) => last)).toEqual([idOf(20_000)]);
});

test.for([
  [1, 1],
  [CHECKED_STEP, 9],
] as const)("an outcome among ids that are %i apart takes less than %i bytes", ([step, most]) => {
  const options = coordinatorOptions(temporaryDirectory());
  const { journal, ...rest } = opened(options);
  const COUNT = 100_000;
  const groups = [committed, { ...committed, participants: ["bank-a", "bank-c"] }, aborted];
  archive(
    { journal, ...rest },
    Array.from({ length: COUNT }, (_, at) => [
      transactionId("c-1", 1, at * step),
      kept(groups[(at * at) % 3] ?? committed, at >> 15),
    ]),
    1,
  );
  const { bytes } = journal.database
    .prepare<[], { bytes: number }>(
      "SELECT sum(length(body) + length(page) + length(last)) AS bytes FROM nemcon_outcomes",
    )
    .get() ?? { bytes: Infinity };
  expect(bytes / COUNT).toBeLessThan(most);
});

test("a damaged page is told as such, and costs nothing else", () => {
  const warnings: string[] = [];
  const options = coordinatorOptions(temporaryDirectory());
  const hooks = { ...options.hooks, warn: (message: string) => void warnings.push(message) };
  const first = opened({ ...options, hooks });
  archive(first, [[idOf(1), kept(committed, 0)]], 1);
  archive(first, [[idOf(100_000), kept(committed, 0)]], 2);
  first.journal.close();
  tamper(options.file, (database) =>
    database.exec(
      "UPDATE nemcon_outcomes SET body = CAST(substr(body, 1, 40) || x'00' || substr(body, 42) AS BLOB) WHERE number = 1",
    ),
  );
  const { journal } = opened({ ...options, hooks });
  expect(journal.archive.get(idOf(1))).toBe("unreadable");
  expect([...journal.archive.entries()]).toEqual([
    [idOf(100_000), kept(committed, 0)],
    [idOf(1), "unreadable"],
  ]);
  expect(journal.archive.get(idOf(100_000))).toEqual(kept(committed, 0));
  expect(new Set(warnings)).toEqual(new Set([expect.stringContaining("row 1 of nemcon_outcomes is damaged")]));
});
