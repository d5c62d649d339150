/** nemcon's triggers break no plain statement, and miss no write of a part. */

import SqliteDatabase from "better-sqlite3";
import { expect, test } from "vitest";
import { failureOfTriggers } from "../../../../../participant/resources/sqlite/outside/trigger-trial.ts";
import { partWarnings } from "../../../../../participant/resources/sqlite/index.ts";
import { readSchema } from "../../../../../participant/resources/sqlite/statements/schema.ts";
import { id, sql } from "../bench.ts";
import { application } from "./application.ts";

const USERS = "CREATE TABLE users (id INTEGER PRIMARY KEY, email, gone); INSERT INTO users VALUES (1, 'a', NULL);";

test.each(["users.gone", `main."users".[gone]`, "'users'.'gone'"])(
  "plain writes and parts work beside a partial index on %s",
  (column) => {
    const { bench, own, request, commit } = application(
      `${USERS} CREATE UNIQUE INDEX i ON users (email) WHERE ${column} IS NULL`,
    );
    own.exec("INSERT INTO users VALUES (2, 'b', NULL); UPDATE users SET email = 'c' WHERE id = 2");
    expect(request(1, "REPLACE INTO users VALUES (3, 'a', NULL)")).toBe("ok");
    commit(1);
    expect(bench.rows("SELECT id FROM users").flat()).toEqual([2n, 3n]);
  },
);

test.each([
  ["Word", "Word"],
  ['"a b"', "a b"],
  ["TRUE", 1n],
  ["(1 + 1 -- two\n)", 2n],
])("REPLACE finds the row that has the default %s", (written, value) => {
  const { bench, own, request, commit } = application(`CREATE TABLE t (n, v NOT NULL DEFAULT ${written} UNIQUE)`);
  own.exec("INSERT INTO t (n) VALUES (1)");
  expect(request(1, "REPLACE INTO t VALUES (2, NULL)")).toBe("ok");
  commit(1);
  expect(bench.rows("SELECT * FROM t")).toEqual([[2n, value]]);
});

test("a start replaces a trigger of an earlier release that fails each insert", () => {
  const { bench, own } = application(`${USERS} CREATE UNIQUE INDEX i ON users (email) WHERE users.gone IS NULL`);
  own.exec(`DROP TRIGGER nemcon_guard_part_0ri;
    CREATE TRIGGER nemcon_guard_part_0ri BEFORE INSERT ON "users" WHEN EXISTS(SELECT 1 FROM nemcon_part_open) BEGIN
      INSERT INTO nemcon_part_keys(number,old0) VALUES(0,(SELECT r."id" FROM "users" r WHERE (users . gone IS NULL)));END`);
  const insert = (): string | null => bench.outsideRun("INSERT INTO users (email) VALUES ('b')", []);
  expect(insert()).toContain("no such column");
  bench.restart();
  expect(insert()).toBeNull();
});

test.each(["(email) WHERE gone IS NULL", "(lower(gone), gone)", "(email, gone) WHERE users.gone > 0"])(
  "a column can be dropped after its index on %s",
  (index) => {
    const { bench, own } = application(`${USERS} CREATE UNIQUE INDEX i ON users ${index}`);
    own.exec("DROP INDEX i; ALTER TABLE users DROP COLUMN gone; INSERT INTO users VALUES (2, 'a')");
    expect(bench.rows("SELECT count(*) FROM users")).toEqual([[2n]]);
  },
);

test("a table whose triggers would not compile gets none of those, and parts are told why", () => {
  // The expression is nearly as deep as SQLite allows, and deeper within a trigger.
  const sum = Array.from({ length: 995 }, () => "gone").join(" + ");
  const { bench, own, request } = application(`${USERS} CREATE UNIQUE INDEX i ON users (email) WHERE ${sum} > 0`);
  own.exec("INSERT INTO users VALUES (2, 'b', 1)");
  expect([request(1, "DELETE FROM users"), ...partWarnings(bench.file)]).toEqual(
    Array(2).fill(expect.stringContaining("A trigger can't search the unique keys of users")),
  );
});

test.each(["INSERT", "UPDATE OF gone", "DELETE"])("the trial finds a trigger on %s that SQLite accepts", (event) => {
  const table = readSchema(new SqliteDatabase(":memory:").exec(USERS)).tables.get("users")!;
  const trigger = `CREATE TRIGGER g BEFORE ${event} ON users BEGIN SELECT absent; END`;
  expect(failureOfTriggers(table, [], [trigger])).toBe("no such column: absent");
});

const ITEMS = "CREATE TABLE item (kind); CREATE TABLE kind (name UNIQUE); INSERT INTO kind VALUES ('desk');";
const NOTE_KIND = "CREATE TRIGGER note AFTER INSERT ON item BEGIN INSERT INTO kind VALUES (new.kind); END";

test.each(["in a second call", "by a trigger that is newer than nemcon's"])(
  "a part keeps the row that OR FAIL leaves %s",
  (how) => {
    const isSecond = how === "in a second call";
    const { bench, own, request, commit } = application(isSecond ? ITEMS + NOTE_KIND : ITEMS);
    if (isSecond) request(1, "INSERT INTO item VALUES ('lamp')");
    else {
      own.exec(NOTE_KIND);
      bench.run(id(9), sql("INSERT INTO item VALUES ('lamp')"));
    }
    const insert = (): void => expect(() => own.exec("INSERT OR FAIL INTO item VALUES ('desk')")).toThrow("UNIQUE");
    expect(request(1, insert)).toBe("ok");
    commit(1);
    expect(bench.rows("SELECT kind FROM item").flat()).toEqual(["lamp", "desk"]);
  },
);
