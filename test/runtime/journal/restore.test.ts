/** What a copy of a journal says of its transactions, and who it becomes. */
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, test } from "vitest";
import type { Entry } from "../../../runtime/engine/index.ts";
import { NOBODY, readCopy, restoreUnderNewName } from "../../../runtime/journal/index.ts";
import { keepReport, readReports } from "../../../runtime/journal/reports.ts";
import { prepared } from "./entries.ts";
import { coordinatorOptions, opened, temporaryDirectory, written } from "./journals.ts";

const RENEWAL = { cluster: "demo", role: "coordinator", node: "c-1", reason: "the disk was lost" } as const;

const idOf = (sequence: number): string => `c-1.0001.0000000${sequence}`;

test("a branch is prepared in a copy that was neither dropped nor decided since", () => {
  const options = coordinatorOptions(temporaryDirectory());
  const { journal } = opened(options);
  const decided = { kind: "decided", decision: "commit", participants: [], reason: null, detail: "" } as const;
  const entries: Entry[] = [
    ...[1, 2, 3].map((sequence) => prepared(sequence)),
    { kind: "dropped", transaction: idOf(2) },
    { kind: "record", transaction: idOf(3), protocol: "3pc", record: decided },
  ];
  journal.transact(() => ({ entries, force: true }));
  journal.close();
  const copy = readCopy(options.file);
  expect(copy.prepared.map(({ transaction }) => transaction)).toEqual([idOf(1)]);
  expect([1, 2, 3].map((sequence) => copy.has(idOf(sequence)))).toEqual([false, false, true]);
});

test("a start on a coordinator's copy closes ids, and the copy still lacks what the lost coordinator committed under them", () => {
  const options = coordinatorOptions(temporaryDirectory());
  const { journal } = opened(options);
  const outcome = { outcome: "committed", reason: null, detail: "", result: null, until: "retention" } as const;
  const entries: Entry[] = [
    { kind: "forgotten", through: idOf(1), byAcceptors: false },
    {
      kind: "closed",
      transaction: idOf(2),
      protocol: "paxos-commit",
      outcome: { ...outcome, participants: [] },
      atMs: 1,
    },
    { kind: "watermark", coordinator: "c-1", below: idOf(9), except: [] },
  ];
  journal.transact(() => ({ entries, force: true }));
  journal.close();
  const copy = readCopy(options.file);
  expect([1, 2, 3].map((sequence) => copy.has(idOf(sequence)))).toEqual([true, true, false]);
});

test("a coordinator's decisions stay true under another identity, whatever the protocol", () => {
  const options = coordinatorOptions(temporaryDirectory());
  const { journal } = opened(options);
  const decided = { kind: "decided", decision: "abort", participants: ["p"], reason: "TIMEOUT", detail: "" } as const;
  const entry: Entry = { kind: "record", transaction: idOf(1), protocol: "3pc", record: decided };
  journal.transact(() => ({ entries: [entry, prepared(2)], force: true }));
  journal.close();
  expect(readCopy(options.file).final).toEqual([entry]);
});

test("a copy of a copy retires every node that served before it", () => {
  const options = written(temporaryDirectory(), 1);
  const first = restoreUnderNewName(readCopy(options.file), { ...RENEWAL, before: NOBODY });
  const second = restoreUnderNewName(readCopy(options.file), { ...RENEWAL, before: NOBODY });
  restoreUnderNewName(readCopy(options.file), { ...RENEWAL, before: NOBODY });
  const { replayed } = opened(options);
  expect(replayed.flatMap(({ entries }) => entries)).toContainEqual(
    expect.objectContaining({ kind: "service", service: "c-1", retired: ["c-1", first.node, second.node] }),
  );
});

test("a copy serves later than all that served before it, also than those that it does not know, whatever the calendar says", () => {
  const options = written(temporaryDirectory(), 1);
  const sinceMs = Date.now() + 3_600_000;
  restoreUnderNewName(readCopy(options.file), { ...RENEWAL, before: { nodes: ["c-1", "c-1-0b9c5a5e"], sinceMs } });
  const { replayed, succession } = opened(options);
  expect(succession?.sinceMs).toBeGreaterThan(sinceMs);
  expect(replayed.flatMap(({ entries }) => entries)).toContainEqual(
    expect.objectContaining({ kind: "service", service: "c-1", retired: ["c-1", "c-1-0b9c5a5e"] }),
  );
});

test("a copy still knows which other nodes were replaced, or it would wait for them", () => {
  const options = coordinatorOptions(temporaryDirectory());
  const { journal } = opened(options);
  const replaced: Entry = { kind: "service", service: "p", node: "p-2", sinceMs: 5, retired: ["p"], reason: "" };
  journal.transact(() => ({ entries: [replaced], force: true }));
  journal.close();
  restoreUnderNewName(readCopy(options.file), { ...RENEWAL, before: NOBODY });
  expect(opened(options).replayed.flatMap(({ entries }) => entries)).toContainEqual(replaced);
});

test("the reports of several restores are read with the latest first", () => {
  const file = join(temporaryDirectory(), "bank.db");
  const database = new Database(file);
  for (const report of ["first", "second", "third"]) keepReport(database, report);
  database.close();
  expect(readReports(file)).toEqual(["third", "second", "first"]);
});
