/** How a follower's file keeps up with a log that grows, is shortened, or loses rows. */

import { join } from "node:path";
import type Database from "better-sqlite3";
import { expect, onTestFinished, test, vi } from "vitest";
import { BodyWriter } from "../../../../runtime/journal/shared/body.ts";
import { Follower } from "../../../../runtime/journal/shared/follower.ts";
import { NO_ROW, type LogRow } from "../../../../runtime/journal/shared/log.ts";
import { temporaryDirectory } from "../journals.ts";
import { simulatedStore } from "./store.ts";

const idsIn = (database: Database.Database) => database.prepare("SELECT id FROM nemcon_rows").pluck().all();

/** A log whose row n puts the id n, and a follower that has read nothing. */
function following(rows: number) {
  const world = simulatedStore();
  const { logs } = world;
  const { store } = world.connect();
  /** A negative id removes the row. */
  const put = (id: number, more: Partial<LogRow> = {}, value = Buffer.alloc(0)): void => {
    const [body, table] = [new BodyWriter(), "nemcon_rows"];
    body.add({ kind: "create", name: "nemcon_other", sql: "CREATE TABLE nemcon_other (id)" });
    body.add({ kind: "create", name: table, sql: `CREATE TABLE ${table} (id INTEGER PRIMARY KEY, value)` });
    body.add(id < 0 ? { kind: "remove", table, cells: [-id] } : { kind: "put", table, cells: [id, value] });
    world.append("a", { body: body.take(), ...more });
  };
  for (let id = 1; id <= rows; id += 1) put(id, { base: 1, holder: "h" });
  const [lost, confirmed] = [[] as number[], [] as unknown[]];
  const follower = new Follower({
    store,
    name: "a",
    file: join(temporaryDirectory(), "a", "journal.db"),
    onLostRows: (sequence) => lost.push(sequence),
    onConfirmed: (database) => confirmed.push(idsIn(database)),
  });
  onTestFinished(() => follower.close());
  const read = vi.spyOn(store, "read");
  return {
    ...world,
    follower,
    put,
    lost,
    confirmed,
    read,
    ids: async () => (await world.finish(follower.catchUp()), follower.read(idsIn)),
    remove: (from: number, to = from + 1) => void logs.trim("a", from, to, logs.heads("a")[0] ?? NO_ROW),
    limitAnswers: (count: number) =>
      read.mockImplementation(async (name, from) => logs.read(name, from).slice(0, count)),
  };
}

test("a follower reads on from its last row, and one small answer brings it up to date", async () => {
  const { ids, put, read } = following(3);
  expect(await ids()).toEqual([1, 2, 3]);
  for (const id of [-2, 3, 4]) put(id);
  read.mockClear();
  expect([await ids(), read.mock.calls]).toEqual([[1, 3, 4], [["a", 3]]]);
});

test("a log has a journal from the end of its first copy until it moves out", async () => {
  const { ids, put, append, follower, lost } = following(0);
  put(1);
  expect([await ids(), await ids(), follower.last.sequence]).toEqual([null, null, 1]);
  put(2, { base: 1 });
  expect(await ids()).toEqual([1, 2]);
  append("a", { base: 0 });
  expect([await ids(), follower.last.sequence, lost]).toEqual([null, 3, []]);
});

test("a new follower reads up to the head, however small the answers are", async () => {
  const { ids, limitAnswers } = following(5);
  limitAnswers(2);
  expect(await ids()).toEqual([1, 2, 3, 4, 5]);
});

test("a follower reads on after a large answer, until no row is new", async () => {
  const { ids, put, limitAnswers, lost, read } = following(1);
  await ids();
  limitAnswers(2);
  for (const id of [2, 3]) put(id, {}, Buffer.alloc(2 ** 20));
  read.mockClear();
  expect([await ids(), lost, read.mock.calls.length]).toEqual([[1, 2, 3], [], 3]);
});

test("a follower reads on after an answer with a thousand new rows", async () => {
  const { ids, put, append, limitAnswers } = following(1);
  await ids();
  limitAnswers(1_001);
  for (let row = 0; row < 1_000; row += 1) append("a");
  put(2);
  expect(await ids()).toEqual([1, 2]);
});

test("a follower whose last row was deleted begins again at the base", async () => {
  const { ids, put, remove, lost } = following(2);
  await ids();
  put(3, { base: 3 });
  remove(1, 3);
  expect([await ids(), lost]).toEqual([[3], []]);
});

test("rows that a newer copy replaces while they are read are no damage", async () => {
  const { ids, put, remove, read, logs } = following(2);
  read.mockImplementationOnce(async (name, from) => (put(3, { base: 3 }), remove(1, 3), logs.read(name, from)));
  expect(await ids()).toEqual([3]);
});

test("a follower forgets a row that the store has lost, also if another holder's row has its number", async () => {
  const { ids, put, remove, lost } = following(3);
  await ids();
  remove(3);
  expect([await ids(), lost]).toEqual([[1, 2], [3]]);
  remove(2);
  put(9, { holder: "next" });
  expect([await ids(), lost]).toEqual([[1, 9], [3]]);
});

test.each([1, 2, 3])("a log without row %i is damaged", async (row) => {
  const { ids, remove, limitAnswers } = following(4);
  limitAnswers(2);
  remove(row);
  await expect(ids()).rejects.toMatchObject({ reason: "JOURNAL_DAMAGED" });
});

test.each([0, 2])("a file that ends at row %i, before the head, is not taken for the journal", async (end) => {
  const { ids, read, logs } = following(3);
  read.mockImplementation(async (name, from) => logs.read(name, from).filter(({ sequence }) => sequence <= end));
  await expect(ids()).rejects.toMatchObject({ reason: "JOURNAL_DAMAGED" });
});

test("a first reading that fails leaves no part of the journal", async () => {
  const { ids, read, logs, follower } = following(3);
  read.mockResolvedValueOnce(logs.read("a", 1).slice(0, 2)).mockRejectedValueOnce(new Error("no answer"));
  await expect(ids()).rejects.toThrow("no answer");
  expect([follower.read(idsIn), follower.last]).toEqual([null, NO_ROW]);
});

test("a row counts as confirmed only when its own holder has appended the next one", async () => {
  const { ids, put, confirmed } = following(2);
  const confirmedAfter = async (...rows: (readonly [number, string])[]) => {
    for (const [id, holder] of rows) put(id, { holder });
    await ids();
    return confirmed.splice(0);
  };
  expect(await confirmedAfter()).toEqual([]);
  expect(await confirmedAfter([3, "h"])).toEqual([[1, 2]]);
  expect(await confirmedAfter([4, "h"], [5, "next"])).toEqual([]);
  expect(await confirmedAfter([6, "last"], [7, "last"])).toEqual([[1, 2, 3, 4, 5, 6]]);
});
