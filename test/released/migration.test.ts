/** Journals of release 55c67ae: read as they are by every command, and rewritten once, when their node starts. */

import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { Groups } from "../../coordinator/cluster/groups.ts";
import { transactionId } from "../../protocols/index.ts";
import { restoreParticipant } from "../../participant/index.ts";
import { readSchema } from "../../participant/resources/sqlite/statements/schema.ts";
import { unpackRedo } from "../../participant/resources/sqlite/rows/redo.ts";
import { admitPeer, seenOf } from "../../runtime/engine/cluster/membership.ts";
import {
  acceptJournal,
  describeJournal,
  NOBODY,
  nodeIn,
  openJournal,
  readCopy,
  withoutArchived,
} from "../../runtime/journal/index.ts";
import { json } from "../../runtime/journal/inspect.ts";
import { readRow } from "../../runtime/journal/migrations/55c67ae/rows.ts";
import { findJournal } from "../../runtime/journal/stored.ts";
import { entryText, journalText } from "../../runtime/journal/text.ts";
import { fingerprint, opened, reader, refusal, tamper, temporaryDirectory } from "../runtime/journal/journals.ts";
import { journalOptions, unpackFixture } from "./data/fixture.ts";
import { APPLIED } from "./data/work.ts";

function released(node: string) {
  const directory = temporaryDirectory();
  const fixture = unpackFixture("55c67ae", directory);
  const warnings: string[] = [];
  const options = { ...journalOptions(directory, node), hooks: { warn: (text: string) => void warnings.push(text) } };
  return { fixture, options, file: options.file, warnings };
}

const entriesIn = (file: string) => describeJournal(file).rows.flatMap(({ entries }) => entries);

test("the golden row of format 1 is read as that release read it", () => {
  const golden = (name: string) => readFileSync(join(import.meta.dirname, "../golden/journal", name), "utf8");
  const entries = readRow(Buffer.from(golden("row-format-1.hex").replaceAll("\n", ""), "hex"));
  expect(entries.map((entry) => `${entryText(json(entry))}\n`).join("")).toBe(golden("row-format-1.txt"));
});

test.each(["c", "sqlite", "a1"])(
  "%s is described without a change, and rewritten once with the same entries",
  (node) => {
    const { options, file, warnings } = released(node);
    const untouched = fingerprint(file);
    const before = describeJournal(file);
    expect([before.damages, nodeIn(file), fingerprint(file)]).toEqual([[], node, untouched]);
    expect(journalText(before)).toContain("release  55c67ae");
    expect(before.openTransactions.length).toBeGreaterThan(0);
    const entries = entriesIn(file);
    for (let start = 0; start < 2; start += 1) openJournal(options).journal.close();
    expect(warnings).toEqual([expect.stringContaining("rewriting the journal of release 55c67ae")]);
    expect(findJournal(reader(file), file)?.earlierRelease).toBeNull();
    expect(entriesIn(file)).toEqual(entries);
    expect(describeJournal(file)).toMatchObject({ damages: [], log: before.log, created: before.created });
  },
);

test.each([
  ["a column that was added before it", "ALTER TABLE ticket ADD COLUMN seat INT DEFAULT 4", "", true],
  ["a column that was renamed before it", "ALTER TABLE ticket RENAME price TO cost", "", false],
  [
    "a renaming that is undone after it",
    "ALTER TABLE ticket RENAME price TO cost",
    "ALTER TABLE ticket RENAME cost TO price",
    true,
  ],
  [
    "the same in a table without rowid",
    "ALTER TABLE Tag RENAME account TO a",
    "ALTER TABLE Tag RENAME a TO account",
    true,
  ],
])("whether a prepared branch can commit after the migration: %s", (_, before, after, isApplied) => {
  const { options, file } = released("sqlite");
  tamper(file, (database) => database.exec(before));
  openJournal(options).journal.close();
  tamper(file, (database) => database.exec(after));
  const copy = readCopy(file);
  const commits = new Set([copy.prepared[0]!.transaction]);
  const renewal = { cluster: options.cluster, node: "sqlite", reason: "a drill", before: NOBODY };
  const tickets = () => reader(file).prepare("SELECT count(*) FROM ticket").pluck().get() as number;
  const had = tickets();
  const { damaged } = restoreParticipant(copy, renewal, commits, () => "");
  expect([damaged.size, had - tickets()]).toEqual(isApplied ? [0, 1] : [1, 0]);
});

test("redo gets the signatures that the participant computes", () => {
  const { options, file } = released("sqlite");
  const { tables } = readSchema(opened(options).journal.database);
  const { signatures } = unpackRedo(readCopy(file).prepared[0]!.redo);
  expect(signatures).toEqual(new Map([...tables].map(([id, { signature }]) => [id, signature])));
});

test("each id in doubt has its acceptors, and no id that is given out later has any without naming them", () => {
  const { fixture, options } = released("c");
  const { replayed, incarnation } = opened(options);
  const stored = replayed.flatMap(({ entries }) => entries.filter((entry) => entry.kind === "group"));
  const groups = new Groups({ allGroups: () => stored, noteGroup: () => undefined }, () => 0);
  for (const { id } of fixture.transactions) expect(groups.of(id)?.acceptors, id).toEqual(["a1", "a2", "a3"]);
  expect(groups.of(transactionId("c", incarnation, 1))).toBeNull();
});

test("a peer accepts the rewritten journal, and still refuses one that lacks a row which it has seen", () => {
  const { options, file } = released("sqlite");
  const { log, starts } = findJournal(reader(file), file)!.meta;
  const seen = {
    ...seenOf({ log, starts, sequence: describeJournal(file).lastSequence! }),
    role: options.role,
    row: 1,
  };
  const { journal } = opened(options);
  const hello = { node: "sqlite", role: options.role, log, starts: journal.starts, sequence: journal.durableSequence };
  const admit = (sequence: number) =>
    admitPeer({ peerCount: 1, peer: () => ({ ...seen, sequence }), notePeer: () => undefined }, hello, 9);
  expect(admit(seen.sequence)).toEqual({ ok: true });
  expect(admit(seen.sequence + 1)).toMatchObject({ reason: "JOURNAL_RESTORED" });
});

test.each([
  ["JOURNAL_DAMAGED", "UPDATE nemcon_journal SET body = zeroblob(20) WHERE sequence = 3"],
  ["JOURNAL_DAMAGED", "UPDATE nemcon_meta SET value = '7' WHERE key = 'incarnation'"],
  ["JOURNAL_SHORTENED", "DELETE FROM nemcon_journal WHERE sequence = (SELECT max(sequence) FROM nemcon_journal)"],
])("a journal that is not complete is not rewritten: %s after %s", (reason, sql) => {
  const { options, file } = released("sqlite");
  tamper(file, (database) => database.exec(sql));
  const before = fingerprint(file);
  expect(refusal(() => openJournal(options)).reason).toBe(reason);
  expect(describeJournal(file).damages[0]?.reason).toBe(reason);
  expect(fingerprint(file)).toBe(before);
});

test("the journal of another node is not rewritten", () => {
  const { options, file } = released("sqlite");
  const before = fingerprint(file);
  expect(refusal(() => openJournal({ ...options, node: "other" })).reason).toBe("JOURNAL_FOREIGN");
  expect(fingerprint(file)).toBe(before);
});

test("an operator can accept one whose witness was lost", () => {
  const { options, file } = released("c");
  const entries = entriesIn(file);
  rmSync(`${file}-witness`);
  expect(refusal(() => openJournal(options)).reason).toBe("JOURNAL_SHORTENED");
  expect(acceptJournal(file).incarnation).toBeGreaterThan(1_000);
  expect(opened(options).replayed.flatMap((row) => json(row.entries))).toEqual(entries);
});

test("a backup can be restored, with its prepared branches", () => {
  const { fixture, options, file } = released("sqlite");
  const inDoubt = fixture.transactions.filter(({ was }) => was === "in doubt");
  const copy = readCopy(file);
  expect(copy.damage).toBe("");
  expect(copy.prepared.map(({ transaction }) => transaction).toSorted()).toEqual(
    inDoubt.map(({ id }) => id).toSorted(),
  );
  expect([...withoutArchived(copy, [inDoubt[0]!.id])]).toEqual([inDoubt[0]!.id]);
  const committed = inDoubt.filter(({ state }) => state === "committed");
  const renewal = { cluster: options.cluster, node: "sqlite", reason: "a drill", before: NOBODY };
  const { damaged } = restoreParticipant(copy, renewal, new Set(committed.map(({ id }) => id)), () => "");
  expect(damaged).toEqual(new Map());
  const { database } = opened(options).journal;
  for (const sql of Object.values(APPLIED)) {
    const applied = new Set(database.prepare(sql).pluck().all());
    expect(
      inDoubt.filter(({ account }) => applied.has(account)),
      sql,
    ).toEqual(committed);
  }
});
