/** Journals on a small disk that another program fills. */

import { mkdtempSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";

import { afterAll, afterEach, describe, expect, onTestFinished, test } from "vitest";

import { NemconError } from "../../../runtime/base/errors/index.ts";
import { SmallDisk } from "../../../lab/cluster/index.ts";
import { prepared } from "./entries.ts";
import { coordinatorOptions, opened, reader, refusal, write } from "./journals.ts";
import { journalOptions, unpackFixture } from "../../released/data/fixture.ts";
import { describeJournal, openJournal, type JournalOptions } from "../../../runtime/journal/index.ts";

const MIB = 1024 * 1024;

const disk = SmallDisk.mount(32);
afterEach(() => disk?.empty());
afterAll(() => disk?.unmount());

const warnings: string[] = [];
let onWarning: () => unknown;
function options(walMiB: number): JournalOptions {
  warnings.length = 0;
  onWarning = () => undefined;
  const warn = (message: string): void => {
    warnings.push(message);
    onWarning();
  };
  const standard = coordinatorOptions(mkdtempSync(join(disk?.path ?? "", "journal-")));
  return {
    ...standard,
    walBytes: walMiB * MIB,
    hooks: { ...standard.hooks, warn },
  };
}

describe.skipIf(disk === null)("a journal on a small disk", () => {
  test("a start on little space takes a part of it, says what it wants, and gets that when there is space", () => {
    disk?.fill(6 * MIB);
    const asked = options(8);
    const journal = opened(asked);
    const logBytes = (): number => statSync(`${asked.file}-wal`).size;
    expect(logBytes()).toBeLessThan(3 * MIB);
    expect(disk?.freeBytes).toBeGreaterThan(3 * MIB);
    expect(warnings).toEqual([
      expect.stringMatching(/little space: its log was extended to .* MiB, and is to have 8 MiB/),
    ]);
    expect(journal.journal.shortage).toBeNull();
    expect(write(journal, 1)).toBe(1);
    disk?.empty();
    const other = reader(asked.file);
    other.exec("BEGIN IMMEDIATE");
    journal.journal.lookAtDisk();
    expect(logBytes(), "another program writes").toBeLessThan(3 * MIB);
    other.exec("ROLLBACK");
    journal.journal.lookAtDisk();
    expect(logBytes()).toBeGreaterThanOrEqual(8 * MIB);
  });

  test("a start on a full disk changes nothing and says so; with space it starts", () => {
    const asked = options(1);
    const before = openJournal(asked);
    write(before, 1);
    before.journal.close();
    disk?.fill();
    expect(refusal(() => openJournal(asked))).toMatchObject({ reason: "DISK_FULL", exitCode: 75 });
    disk?.empty();
    const { incarnation, startSequence } = opened(asked);
    expect([incarnation, startSequence]).toEqual([2, 2]);
  });

  test("a journal of 55c67ae without space to be rewritten is refused for that, and is rewritten when there is", () => {
    const directory = mkdtempSync(join(disk?.path ?? "", "released-"));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    unpackFixture("55c67ae", directory);
    const asked = {
      ...journalOptions(directory, "c"),
      file: join(directory, "never.db"),
      own: false,
      node: "never",
      role: "participant",
    } as const;
    disk?.fill(0.25 * MIB);
    expect(refusal(() => openJournal(asked))).toMatchObject({
      reason: "DISK_FULL",
      message: expect.stringContaining("no space to rewrite") as string,
    });
    disk?.empty();
    expect(describeJournal(asked.file)).toMatchObject({ earlierRelease: "55c67ae", damages: [] });
    openJournal(asked).journal.close();
  });

  test("a start succeeds when there is space, wherever a full disk ended the ones before", () => {
    const standard = options(1);
    const ends = new Set<string>();
    for (let leftKib = 0; leftKib <= 400; leftKib += 8) {
      const asked = { ...standard, file: join(disk?.path ?? "", `${leftKib}`, "journal.db") };
      const start = (): string => {
        try {
          openJournal(asked).journal.close();
          return "started";
        } catch (thrown) {
          return NemconError.is(thrown) ? thrown.reason : String(thrown);
        }
      };
      disk?.fill(leftKib * 1024);
      ends.add(start()).add(start());
      disk?.empty();
      expect(start(), `after starts with ${leftKib} KiB`).toBe("started");
      rmSync(join(disk?.path ?? "", `${leftKib}`), { recursive: true });
    }
    expect(ends).toEqual(new Set(["DISK_FULL", "started"]));
  });

  test("the turn for which the log's index has no room is written again, and is there once", () => {
    const asked = options(15);
    const journal = opened(asked);
    const reads = reader(asked.file);
    reads.exec("BEGIN; SELECT count(*) FROM nemcon_journal");
    // SQLite's index has room for so many frames of the log before it grows.
    const roomBytes = 4062 * 4120 - statSync(`${asked.file}-wal`).size;
    disk?.fill(roomBytes + 8192);
    const waited = (): boolean => warnings.some((each) => /waits for space.*SHMSIZE/.test(each));
    onWarning = () => waited() && disk?.empty();
    let sequence = 0;
    while (!waited() && sequence < 10_000) sequence = write(journal, sequence + 1);
    expect(warnings).toHaveLength(2);
    reads.close();
    journal.journal.close();
    expect(opened(asked).startSequence).toBe(sequence + 1);
  });

  test("a shortage begins below a quarter of the log's length, and ends at twice that", () => {
    const { journal } = opened(options(8));
    const shortageWith = (leftMiB: number): boolean => {
      disk?.empty();
      disk?.fill(leftMiB * MIB);
      journal.lookAtDisk();
      return journal.shortage !== null;
    };
    expect([3, 1.5, 3, 4.5, 3].map(shortageWith)).toEqual([false, true, true, false, false]);
  });

  test("pages that wait in the log for the database to grow count as taken", () => {
    const { journal } = opened(options(8));
    journal.transact(() => ({ entries: [prepared(1, 3 * MIB)], force: true }));
    disk?.fill(4 * MIB);
    journal.lookAtDisk();
    expect(journal.shortage?.freeBytes).toBeLessThan(1.1 * MIB);
  });

  test("an end does not wait for a full disk, and costs unforced entries alone", () => {
    const asked = options(1);
    const { journal } = opened(asked);
    disk?.fill();
    journal.lookAtDisk();
    onWarning = () => {
      throw new Error("full");
    };
    const fillLog = (redoBytes: number): void => {
      for (;;) journal.transact(() => ({ entries: [prepared(1, redoBytes)], force: true }));
    };
    for (const redoBytes of [100_000, 1_000, 0]) expect(() => fillLog(redoBytes)).toThrow("full");
    const last = journal.durableSequence;
    journal.append([prepared(2)]);
    journal.close();
    disk?.empty();
    expect(opened(asked).startSequence).toBe(last + 1);
  });

  test("on a full disk the log's free part takes what was promised; what does not fit waits for space", () => {
    const asked = options(2);
    const journal = opened(asked);
    disk?.fill();
    journal.journal.lookAtDisk();
    expect(journal.journal.shortage).toMatchObject({ freeBytes: 0 });
    for (let sequence = 1; sequence <= 50; sequence += 1) expect(write(journal, sequence)).toBe(sequence);
    onWarning = () => disk?.empty();
    journal.journal.append([{ kind: "dropped", transaction: "waits" }]);
    let [calls, rollbacks] = [0, 0];
    journal.journal.setGuard({ valid: () => true, renew: () => undefined, rolledBack: () => void (rollbacks += 1) });
    const sequence = journal.journal.transact(() => {
      calls += 1;
      return { entries: [prepared(51, 4 * MIB)], force: true };
    });
    expect(sequence).toBe(51);
    expect(calls).toBeGreaterThan(1);
    expect(rollbacks, "the resource hears of each try that was undone").toBe(calls - 1);
    expect(warnings).toEqual([expect.stringMatching(/waits for space.*Nothing is lost/)]);
    journal.journal.lookAtDisk();
    expect(journal.journal.shortage).toBeNull();
    expect(write(journal, 52)).toBe(52);
    journal.journal.close();
    const { startSequence, replayed } = opened(asked);
    expect(startSequence).toBe(53);
    const waited = replayed.find(({ sequence }) => sequence === 51);
    expect(waited?.entries.map(({ kind }) => kind)).toEqual(["dropped", "record"]);
  });
});
