/** A part commits the generated columns and index entries that its request saw, or it is refused with their name. */

import { expect, test } from "vitest";
import { partWarnings } from "../../../../../participant/resources/sqlite/index.ts";
import { application } from "./application.ts";

/** The application's `lower` also folds letters beyond ASCII, and its file has rows that it has written itself. */
function withOwnLower(schema: string): ReturnType<typeof application> {
  const app = application(schema);
  app.own.function("lower", { deterministic: true }, (text: unknown) => String(text).toLowerCase());
  app.own.exec("INSERT INTO tag (id, name) VALUES (1, 'Öl'), (2, 'Tea')");
  return app;
}

const TAG = "CREATE TABLE tag (id INTEGER PRIMARY KEY, name TEXT, uses, code UNIQUE";
const ON_EXPRESSION = `${TAG}); CREATE INDEX folded ON tag (lower(name))`;
const PARTIAL = `${TAG}); CREATE INDEX oily ON tag (uses) WHERE lower(name) = 'öl'`;
const STORED = `${TAG}, key AS (lower(name)) STORED)`;
const VIRTUAL = `${TAG}, key AS (lower(name)))`;
const INSERT = "INSERT INTO tag (name) VALUES ('ÖL')";

test.each([
  [STORED, INSERT, "the generated column tag.key"],
  [STORED, "UPDATE tag SET uses = 1", "the generated column tag.key"],
  [`${VIRTUAL}; CREATE INDEX keys ON tag (key)`, INSERT, "the index keys on the generated column tag.key"],
  [ON_EXPRESSION, INSERT, "the index folded"],
  [ON_EXPRESSION, "UPDATE tag SET name = 'Ä' WHERE id = 2", "the index folded"],
  [ON_EXPRESSION, "UPDATE tag SET code = id", "the index folded"],
  [ON_EXPRESSION, "DELETE FROM tag", "the index folded"],
  [`${TAG}); CREATE INDEX mixed ON tag (uses, lower(name))`, "DELETE FROM tag", "the index mixed"],
  [`${VIRTUAL}; CREATE INDEX keys ON tag (code, key)`, "UPDATE tag SET uses = 1", "the index keys"],
  [PARTIAL, INSERT, "the index oily"],
  [PARTIAL, "DELETE FROM tag", "the index oily"],
])("a value that nemcon computes differently is refused by name: %#", (schema, statement, subject) => {
  const { bench, request } = withOwnLower(schema);
  expect(request(1, statement)).toMatch(new RegExp(`^STATEMENT_REFUSED: .*${subject}`));
  expect(partWarnings(bench.file)).toEqual([expect.stringContaining(subject)]);
});

test.each([
  [STORED, "INSERT INTO tag (name) VALUES ('Jam'); DELETE FROM tag WHERE id = 1"],
  [VIRTUAL, INSERT],
  [ON_EXPRESSION, "UPDATE tag SET uses = 1; UPDATE tag SET name = 'Jam' WHERE id = 2"],
  [ON_EXPRESSION, "UPDATE tag SET name = name; DELETE FROM tag WHERE id = 2"],
  [PARTIAL, "DELETE FROM tag WHERE id = 2"],
  [ON_EXPRESSION, "INSERT INTO tag (name) VALUES ('Jam')"],
  [`${TAG}); CREATE INDEX j ON tag (name ->> 'a', uses) WHERE json_valid(name)`, "DELETE FROM tag"],
  [`${TAG}); CREATE INDEX j ON tag (lower(name)) WHERE id IS NOT NULL`, "DELETE FROM tag WHERE id = 2"],
  [`${TAG}); CREATE INDEX j ON tag (name ->> 'a') WHERE json_valid(name)`, INSERT],
])("a part commits if it writes no value that differs: %#", (schema, statement) => {
  const { own, request, commit } = withOwnLower(schema);
  expect(request(1, statement)).toBe("ok");
  commit(1);
  expect(own.pragma("integrity_check", { simple: true })).toBe("ok");
});

test("an index whose condition only compares columns gets no warning", () => {
  const { bench } = application(`${VIRTUAL}; CREATE INDEX i ON tag (name) WHERE uses IS NULL AND (id IN (1, 2))`);
  expect(partWarnings(bench.file)).toEqual([]);
});

const POSTS = `CREATE TABLE post (id INTEGER PRIMARY KEY, title, seen); CREATE TABLE tag (post, name, uses);
  CREATE VIRTUAL TABLE search USING fts5(title, tags);
  CREATE TRIGGER post_in AFTER INSERT ON post BEGIN INSERT INTO search (rowid, title, tags) VALUES (new.id, new.title, 'red'); END;
  CREATE TRIGGER post_out AFTER DELETE ON post BEGIN DELETE FROM search WHERE rowid = old.id; END;
  INSERT INTO post VALUES (1, 'lamp', 0); INSERT INTO tag VALUES (1, 'red', 0);`;
const withRetag = (event: string): string => `${POSTS} CREATE TRIGGER retag AFTER ${event} ON tag BEGIN
  UPDATE search SET tags = (SELECT 'blue' FROM post) WHERE rowid = 1; END`;

test.each([
  ["INSERT", "INSERT INTO tag VALUES (1, 'blue', 0)"],
  ["UPDATE OF name", "UPDATE tag SET name = 'blue'"],
  ["DELETE", "DELETE FROM tag"],
])("a write to a search index by another table's trigger on %s is refused", (event, statement) => {
  const { request } = application(withRetag(event));
  expect(request(1, `UPDATE post SET seen = 1; ${statement}`)).toContain("The trigger retag writes the search index");
});

test.each(["INSERT", "UPDATE OF name", "DELETE"])(
  "such a trigger on %s that has not fired refuses nothing",
  (event) => {
    const { request } = application(withRetag(event));
    expect(request(1, "INSERT INTO post VALUES (2, 'desk', 0); UPDATE tag SET uses = 1")).toBe("ok");
  },
);

const REALS = "CREATE TABLE t (id INTEGER PRIMARY KEY, a, b AS (a) STORED)";
const COMPUTED = /(?<=;row:[^;]*:)[^:;]*(?=;|$)/;

test.each([
  ["0.5", ",r5.000e-01", "ok"],
  ["0.5", ",r5.1e-01", "column t.b"],
  ["2.0", ",rx", "can't be read"],
  ["2", ",r2.0e+00", "column t.b"],
  ["'a'", ",tx", "column t.b"],
  ["0.5", ",tx", "column t.b"],
  ["2.0", ",i2", "column t.b"],
  ["NULL", ",r0.0e+00", "column t.b"],
  ["x'ff'", ",tff", "column t.b"],
])("a computed %s that the application prints as %s is compared by its value: %s", (value, printed, outcome) => {
  const { open, handle, close } = application(REALS);
  open(1);
  const rows = handle(1, `INSERT INTO t (a) VALUES (${value})`);
  expect(rows).toMatch(COMPUTED);
  expect(close(1, rows.replace(COMPUTED, printed))).toMatch(outcome === "ok" ? /^ok$/ : outcome);
});

const NAMES = `CREATE TABLE t (id INTEGER PRIMARY KEY, name, code, uses); CREATE INDEX by_name ON t (name COLLATE NOCASE, id);
  CREATE INDEX by_code ON t (code COLLATE RTRIM); CREATE TABLE k (name COLLATE NOCASE PRIMARY KEY, uses) WITHOUT ROWID;
  CREATE TABLE w (id, name COLLATE NOCASE, code, uses, PRIMARY KEY (id, name)) WITHOUT ROWID;
  CREATE INDEX w_code ON w (code COLLATE RTRIM); INSERT INTO w VALUES (1, 'Öl', 'x', 0);
  INSERT INTO t VALUES (1, 'Öl', 'x', 0), (2, 'Tea', 'ü', 0); INSERT INTO k VALUES ('Öl', 0), ('Tea', 0)`;
/** better-sqlite3 can't replace a collation, so these change the sample that the request has read out. */
const REPLACED = {
  "beyond ASCII": (rows: string, name: string) => rows.replaceAll(new RegExp(`(collation:${name}:\\d+:)`, "g"), "$&1"),
  "also in ASCII": (rows: string, name: string) => rows.replaceAll(`collation:${name}:`, "$&1"),
};

test.each<[string, keyof typeof REPLACED, string, string]>([
  ["NOCASE", "beyond ASCII", "INSERT INTO t (name) VALUES ('Ä')", "the collation NOCASE of the index by_name"],
  ["NOCASE", "beyond ASCII", "DELETE FROM t WHERE id = 1", "by_name"],
  ["NOCASE", "beyond ASCII", "UPDATE k SET uses = 1", "the collation NOCASE"],
  ["NOCASE", "beyond ASCII", "UPDATE k SET uses = 1 WHERE name = 'Tea'", "ok"],
  ["NOCASE", "beyond ASCII", "UPDATE w SET uses = 1", "the collation NOCASE"],
  ["RTRIM", "beyond ASCII", "UPDATE w SET uses = 1", "ok"],
  ["NOCASE", "beyond ASCII", "INSERT INTO t (name, code) VALUES ('Jam', 'ü')", "ok"],
  ["NOCASE", "beyond ASCII", "UPDATE t SET uses = 1", "ok"],
  ["NOCASE", "also in ASCII", "INSERT INTO t (name) VALUES ('Jam')", "by_name"],
  ["NOCASE", "also in ASCII", "INSERT INTO t (name) VALUES (1)", "ok"],
  ["RTRIM", "also in ASCII", "UPDATE t SET code = 'y'", "the collation RTRIM of the index by_code"],
  ["RTRIM", "also in ASCII", "UPDATE t SET name = 'y'; UPDATE k SET uses = 1", "ok"],
])("if the application's %s differs %s, %s ends with: %s", (name, how, statement, outcome) => {
  const { open, handle, close } = application(NAMES);
  open(1);
  const rows = handle(1, statement);
  expect(rows).toContain(`collation:${name}:`);
  expect(close(1, REPLACED[how](rows, name))).toMatch(outcome === "ok" ? /^ok$/ : outcome);
});

test.each([
  ["name LIKE 'a%'", true],
  ["name GLOB 'a*'", true],
  ["key = 'a'", true],
  ["name ->> 'a' = 'b'", true],
  ["uses || '' = '0.3'", true],
  ["uses * 1.19 > 1", true],
  ["uses <> 1 AND uses <= 9 AND uses >= 0 AND uses != 2 AND uses == 3 AND uses = 3", false],
  ["NOT (uses > 1) OR (uses < 0)", false],
])("an index with the condition %s gets a warning: %s", (condition, isAtRisk) => {
  const { bench } = application(`${VIRTUAL}; CREATE INDEX i ON tag (uses) WHERE ${condition}`);
  expect(partWarnings(bench.file)).toEqual(isAtRisk ? [expect.stringContaining("the index i")] : []);
});

test.each([
  ["INSERT", "DELETE FROM search WHERE rowid = new.post", "INSERT INTO tag VALUES (9, 'blue', 0)", true],
  ["INSERT", "UPDATE OR IGNORE search SET tags = 'blue'", "INSERT INTO tag VALUES (1, 'blue', 0)", true],
  ["INSERT", "INSERT INTO log SELECT count(*) FROM search", "INSERT INTO tag VALUES (1, 'blue', 0)", false],
  ["INSERT", "DELETE FROM log WHERE 0 OR search", "INSERT INTO tag VALUES (1, 'blue', 0)", false],
  ["INSERT", "UPDATE log SET search = 1", "INSERT INTO tag VALUES (1, 'blue', 0)", false],
  ["INSERT", "DELETE FROM search WHERE rowid = 9", "UPDATE tag SET uses = 1; INSERT INTO tag VALUES (1, 'a', 0)", true],
  ["DELETE", "DELETE FROM search WHERE rowid = 9", "DELETE FROM tag; INSERT INTO tag VALUES (1, 'blue', 0)", true],
  ["DELETE", "DELETE FROM search WHERE rowid = 9", "INSERT INTO tag VALUES (1, 'blue', 0)", false],
  ["UPDATE", "DELETE FROM search WHERE rowid = 9", "UPDATE tag SET uses = 1", true],
  [
    "UPDATE OF name",
    "DELETE FROM search WHERE rowid = 9",
    "UPDATE tag SET name = 'a'; UPDATE tag SET name = 'red'",
    true,
  ],
  [
    "UPDATE OF name",
    "DELETE FROM search WHERE rowid = 9",
    "DELETE FROM tag; INSERT INTO tag VALUES (1, 'red', 1)",
    true,
  ],
])("a trigger on %s with %s may have written the index after %s: %s", (event, body, statement, mayHave) => {
  const trigger = `CREATE TRIGGER g AFTER ${event} ON tag BEGIN ${body}; INSERT INTO log VALUES (0); END`;
  const { request } = application(`${POSTS} CREATE TABLE log (search); ${trigger}`);
  const outcome = request(1, `INSERT INTO post VALUES (2, 'desk', 0); ${statement}`);
  expect(outcome).toMatch(mayHave ? "The trigger g writes the search index" : /^ok$/);
});

test("a table that only reads a search index keeps no part from its file", () => {
  const { request } = application(`${POSTS} CREATE VIRTUAL TABLE words USING fts5vocab(search, row)`);
  expect(request(1, "INSERT INTO post VALUES (2, 'desk', 0)")).toBe("ok");
});

test("a write to a table without a search index is no excuse for a direct write to one", () => {
  const { request } = application(POSTS);
  expect(request(1, "UPDATE tag SET uses = 1; DELETE FROM search")).toContain("search index search");
});
