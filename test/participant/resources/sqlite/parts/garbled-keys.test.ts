/** The keys that an older SQLite lists for a text of digits. test/suites/servers/sqlite/parts-drawn.test.ts runs such an SQLite. */

import { expect, test } from "vitest";
import { application } from "./application.ts";

const schemaOf = (parent: string, child: string) =>
  `CREATE TABLE t (id ${parent}, n INTEGER DEFAULT 1, v, PRIMARY KEY (n, id)) WITHOUT ROWID;
  INSERT INTO t (id) VALUES ('07'), (20), (20.5); CREATE TABLE other (id TEXT, n TEXT, FOREIGN KEY (n, id) REFERENCES t);
  CREATE TABLE c (id ${child}, n INTEGER, FOREIGN KEY (n, id) REFERENCES t)`;
const listing = (key: string) => `INSERT INTO nemcon_part_keys (number, old0, old1) VALUES (2, 1, ${key})`;

test.each([
  ["TEXT", "7"],
  ["TEXT", "8"],
  ["", "7"],
  ["", "8.5"],
])("a key of the type '%s' that is listed as the number %s is refused", (type, key) => {
  const { request } = application(schemaOf(type, "INTEGER"));
  expect(request(1, listing(key))).toContain(`turned a text of t.id into the number ${key}, because`);
});

test("a number that names a row is refused if a text has its value", () => {
  const { request } = application(`${schemaOf("", "INTEGER")}; INSERT INTO t (id) VALUES (7)`);
  expect(request(1, listing("7"))).toContain("turned a text of t.id");
});

test.each([
  ["", "INTEGER", "DELETE FROM t; INSERT INTO t (id) VALUES (9)"],
  ["TEXT", "INTEGER", "INSERT INTO t (id) VALUES ('9'); DELETE FROM t"],
  ["", "TEXT", "INSERT INTO t (id) VALUES (9); DELETE FROM t"],
  ["INTEGER", "INTEGER", "INSERT INTO t (id) VALUES (9); DELETE FROM t"],
])("true keys of the type '%s' with a child of %s commit", (parent, child, statements) => {
  expect(application(schemaOf(parent, child)).request(1, statements)).toBe("ok");
});

test("a row that is listed under two keys is refused", () => {
  const { open, handle, close } = application(schemaOf("TEXT", "TEXT"));
  expect(open(1)).toBe("ok");
  const rows = handle(1, `UPDATE t SET v = 1 WHERE id = '20'; ${listing("20")}`);
  expect(close(1, rows)).toContain("The request's rows do not fit the file: 2 row(s) were to change and 1 did.");
});
