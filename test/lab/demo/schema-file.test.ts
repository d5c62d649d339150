/** What `nemcon dev --participant NAME=FILE.sql` takes as a schema. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { makeDatabases } from "../../../lab/demo/databases.ts";

function rowsAfter(schema: string | Buffer, query: string, name = "shop.sql"): unknown[] {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-schema-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  writeFileSync(join(directory, name), schema);
  makeDatabases([{ name: "shop", file: join(directory, name) }], directory);
  const database = new Database(join(directory, "shop.db"));
  const rows = database.prepare(query).raw().all();
  database.close();
  return rows;
}

test("a dump is read, with rows before those that they refer to", () => {
  const dump = `PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE line(cart REFERENCES cart, note);
INSERT INTO line VALUES(7,'it''s; COMMIT; -- ü');
CREATE TABLE cart(id INTEGER PRIMARY KEY AUTOINCREMENT);
INSERT INTO cart VALUES(7);
DELETE FROM sqlite_sequence;
INSERT INTO sqlite_sequence VALUES('cart',9);
CREATE TRIGGER emptied AFTER DELETE ON cart BEGIN DELETE FROM line; END;
COMMIT;
`;
  expect(rowsAfter(dump, "SELECT note, seq FROM line, sqlite_sequence")).toEqual([["it's; COMMIT; -- ü", 9]]);
});

test("the output of .schema is read, as PowerShell saves it", () => {
  const schema =
    "\uFEFFCREATE TABLE cart(id INTEGER PRIMARY KEY AUTOINCREMENT);\r\nCREATE TABLE sqlite_sequence(name,seq);\r\nCREATE TABLE sqlite_stat1(tbl,idx,stat);\r\n";
  expect(rowsAfter(Buffer.from(schema, "utf16le"), "SELECT count(*) FROM cart", "SHOP.SQL")).toEqual([[0]]);
});

test("another encoding is tolerated in a comment, and in no row", () => {
  const latin1 = (sql: string): Buffer => Buffer.from(sql, "latin1");
  expect(rowsAfter(latin1("-- für\nCREATE TABLE t(x);"), "SELECT * FROM t")).toEqual([]);
  expect(() => rowsAfter(latin1("CREATE TABLE t(x);\nINSERT INTO t VALUES ('-- ü');"), "")).toThrow(
    "line 2: this is not UTF-8",
  );
});

test("a schema of another database is refused with the way to use it", () => {
  expect(() => rowsAfter("SET statement_timeout = 0;", "")).toThrow("shop=postgres://");
});

test("no part of a schema is dropped in silence", () => {
  expect(() => rowsAfter("CREATE TABLE t(x);\n\0CREATE TABLE u(x);", "")).toThrow("line 2 has a NUL");
  expect(rowsAfter("CREATE TABLE t(x); /* no end", "SELECT * FROM t")).toEqual([]);
});
