/** A journal that forces its commits on another thread calls none durable before an fsync that began after it. */

import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { beforeEach, expect, test } from "vitest";
import { readWitness } from "../../../runtime/journal/witness.ts";
import { journalOptions, LACKING_VOTES, unpackFixture } from "../../released/data/fixture.ts";
import { coordinatorOptions, opened, refusal, temporaryDirectory, write } from "./journals.ts";

/** The real fsyncs that have ended, and whose callbacks the test holds back. */
const held: ((error?: Error) => void)[] = [];
const atClose = { syncs: 0 };

beforeEach(() => {
  const { fdatasync, fdatasyncSync } = fs;
  [held.length, atClose.syncs] = [0, 0];
  const replaceBy = (functions: object) => (Object.assign(fs, functions), syncBuiltinESMExports());
  replaceBy({
    fdatasync: (descriptor: number, done: (error: Error | null) => void) => {
      fdatasyncSync(descriptor);
      held.push((error) => done(error ?? null));
    },
    fdatasyncSync: (descriptor: number) => ((atClose.syncs += 1), fdatasyncSync(descriptor)),
  });
  return () => replaceBy({ fdatasync, fdatasyncSync });
});

function inBackground(options = { ...coordinatorOptions(temporaryDirectory()), syncsInBackground: true }) {
  const open = opened(options);
  const told: number[] = [];
  open.journal.later?.onDurable(() => told.push(open.journal.durableSequence));
  const witnessed = () => (readWitness(options.file) as { sequence: number }).sequence;
  return { options, open, journal: open.journal, told, witnessed };
}

test("one fsync covers the commits before its start, and neither the witness nor the engine is ahead of it", () => {
  const { open, journal, told, witnessed } = inBackground();
  for (const sequence of [1, 2, 3]) write(open, sequence);
  const state = () => [held.length, journal.later?.durableCount, journal.durableSequence, witnessed()];
  expect([journal.later?.writtenCount, state()]).toEqual([3, [1, 0, 0, 0]]);
  held.shift()!();
  expect(state()).toEqual([1, 1, 1, 1]);
  held.shift()!();
  expect([state(), told]).toEqual([
    [0, 3, 3, 3],
    [1, 3],
  ]);
});

test("a failed fsync ends the node, and nothing becomes durable afterwards", () => {
  const { open, journal, told, witnessed } = inBackground();
  write(open, 1);
  write(open, 2);
  expect(refusal(() => held.shift()!(new Error("EIO"))).reason).toBe("WRITE_FAILED");
  journal.close();
  expect([held, told, witnessed(), atClose.syncs]).toEqual([[], [], 0, 0]);
});

test("closing forces the rest, and the next start has all rows", () => {
  const { options, open, journal, told, witnessed } = inBackground();
  write(open, 1);
  write(open, 2);
  journal.close();
  held.shift()!();
  expect([atClose.syncs, witnessed(), told, held]).toEqual([1, 2, [], []]);
  expect(opened(options).replayed).toHaveLength(2);
});

test("a journal that may lack votes, or shares its file with users' tables, forces each commit at once", () => {
  const directory = temporaryDirectory();
  unpackFixture(LACKING_VOTES, directory);
  const options = journalOptions(directory, "postgres");
  const ofUsers = { ...coordinatorOptions(temporaryDirectory()), own: false };
  for (const each of [options, ofUsers]) {
    const { database, later } = inBackground({ ...each, syncsInBackground: true }).journal;
    expect([later, database.pragma("synchronous", { simple: true })]).toEqual([undefined, 2]);
  }
});

test("SQLite leaves the fsync of a commit out, and a close after the last fsync needs none", () => {
  const { open, journal } = inBackground();
  write(open, 1);
  held.shift()!();
  const mode: unknown = journal.database.pragma("synchronous", { simple: true });
  journal.close();
  expect([mode, atClose.syncs]).toEqual([1, 0]);
});
