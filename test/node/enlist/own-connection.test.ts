/** A service's own SQLite connection keeps SQLite's meaning of each statement while it takes turns. */

import { realpathSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, onTestFinished, test, vi } from "vitest";
import { ownCall } from "../../../node/enlist/routes/sqlite/driver.ts";
import { OwnConnection } from "../../../node/enlist/routes/sqlite/own-connection.ts";
import { WriteClaim } from "../../../runtime/databases/write-turns/index.ts";
import { freshDirectory } from "../../cli/nemcon.ts";

const INSERT = "INSERT INTO t VALUES (1)";

function open() {
  const file = join(realpathSync(freshDirectory()), "own.db");
  const other = new Database(file, { timeout: 0 }).exec(`PRAGMA journal_mode = WAL; CREATE TABLE nemcon_held (space);
    CREATE TABLE t (id INTEGER PRIMARY KEY); CREATE TABLE child (t REFERENCES t DEFERRABLE INITIALLY DEFERRED)`);
  const database = new Database(file, { timeout: 1_000 });
  vi.useFakeTimers();
  onTestFinished(() => {
    vi.useRealTimers();
    for (const each of [other, database]) each.close();
  });
  const own = new OwnConnection(database, () => undefined);
  const attempt = (text: string) => own.attempt(ownCall(own, text, [], false), 0);
  const hold = () => other.exec("INSERT INTO nemcon_held VALUES ('rows t')");
  return { file, other, database, own, attempt, hold, release: () => other.exec("DELETE FROM nemcon_held") };
}

test("a write that fails leaves what it leaves in SQLite, and no transaction", () => {
  const { attempt, database } = open();
  expect(() => attempt("INSERT OR FAIL INTO t VALUES (1), (1)")).toThrow("UNIQUE");
  expect(() => attempt("INSERT OR ROLLBACK INTO t VALUES (2), (1)")).toThrow("UNIQUE");
  expect(() => attempt("INSERT INTO child VALUES (7)")).toThrow("FOREIGN KEY");
  expect([database.inTransaction, attempt("SELECT * FROM t UNION SELECT * FROM child")]).toEqual([false, [{ id: 1 }]]);
});

test.each([
  "BEGIN IMMEDIATE",
  "WITH one AS (SELECT 1) INSERT INTO t SELECT * FROM one RETURNING id",
  "DROP TABLE child",
])("%s waits without the lock, and claims the next turn", (text) => {
  const { file, attempt, hold, release, database } = open();
  hold();
  vi.advanceTimersByTime(20);
  expect([attempt(text), new WriteClaim(file, "application").isActive]).toEqual([null, true]);
  release();
  expect(attempt(text)).not.toBeNull();
  expect(database.pragma("busy_timeout", { simple: true })).toBe(1_000);
});

test("a deferred transaction waits for its first write, unless it has read", () => {
  const { attempt, hold, release } = open();
  hold();
  attempt("BEGIN DEFERRED");
  expect(attempt(INSERT)).toBeNull();
  attempt("SELECT * FROM t");
  release();
  expect(() => attempt(INSERT)).toThrow("database is locked");
  for (const text of ["ROLLBACK", "BEGIN DEFERRED"]) attempt(text);
  expect(attempt(INSERT)).toMatchObject({ changes: 1 });
});

test("the participant's claim delays a write for half of the busy timeout", () => {
  const { file, attempt } = open();
  new WriteClaim(file, "participant").extend(900);
  vi.advanceTimersByTime(499);
  expect(attempt(INSERT)).toBeNull();
  vi.advanceTimersByTime(1);
  expect(attempt(INSERT)).toMatchObject({ changes: 1 });
});

test("writes keep their order when the first one has to wait", async () => {
  const { own, hold, release } = open();
  const insert = () => own.run(ownCall({}, "INSERT INTO t DEFAULT VALUES RETURNING id", [], false));
  hold();
  const first = insert();
  release();
  const all = Promise.all([first, insert(), insert()]);
  await vi.runAllTimersAsync();
  expect((await all).flat()).toEqual([{ id: 1 }, { id: 2 }, { id: 3 }]);
});

test("a kept statement follows the schema, and works in a file without a participant", () => {
  const { attempt, other } = open();
  for (const text of [INSERT, "SELECT * FROM t"]) attempt(text);
  other.exec("DROP TABLE nemcon_held; ALTER TABLE t ADD n");
  attempt("UPDATE t SET n = 2");
  expect(attempt("SELECT * FROM t")).toEqual([{ id: 1, n: 2 }]);
});

test("a locked attached file holds up only BEGIN IMMEDIATE, and writes still take turns", () => {
  const { file, attempt, hold, release, other } = open();
  const archive = new Database(`${file}.archive`).exec("CREATE TABLE old (n); BEGIN IMMEDIATE");
  onTestFinished(() => void archive.close());
  attempt(`ATTACH '${file}.archive' AS archive`);
  hold();
  expect(attempt(INSERT)).toBeNull();
  release();
  expect(attempt("BEGIN IMMEDIATE")).toBeNull();
  for (const text of [INSERT, "BEGIN"]) expect(attempt(text)).not.toBeNull();
  expect(hold).toThrow("database is locked");
  expect(attempt("SELECT changes() AS n")).toEqual([{ n: 1 }]);
  attempt("COMMIT");
  other.exec("BEGIN IMMEDIATE");
  expect(attempt("BEGIN")).toBeNull();
});

test("under query_only a transaction reads without a turn, and a write fails as in SQLite", () => {
  const { attempt, hold } = open();
  attempt(INSERT);
  hold();
  for (const text of ["PRAGMA query_only = ON", "BEGIN", "SELECT * FROM t", "COMMIT"])
    expect(attempt(text)).not.toBeNull();
  expect(() => attempt(INSERT)).toThrow("readonly");
  attempt("PRAGMA query_only = OFF");
  expect(attempt(INSERT)).toBeNull();
});
