/** The searches that are read from a statement, a trigger or a write, and the locks that they become. */

import SqliteDatabase from "better-sqlite3";
import { afterAll, expect, test } from "vitest";
import {
  keyColumnsOf,
  searchesOfInsert,
  searchesOfStep,
} from "../../../../../participant/resources/sqlite/rows/key-searches.ts";
import { describeLock } from "../../../../../participant/resources/sqlite/rows/locks.ts";
import { Rows } from "../../../../../participant/resources/sqlite/rows/rows.ts";
import { locksOfSearch, readColumn } from "../../../../../participant/resources/sqlite/rows/search-locks.ts";
import { conditionOn, type Search } from "../../../../../participant/resources/sqlite/statements/conditions.ts";
import { readSchema } from "../../../../../participant/resources/sqlite/statements/schema.ts";
import {
  planSearches,
  planTrigger,
  searchesOf,
} from "../../../../../participant/resources/sqlite/statements/searches.ts";
import { parseTrigger } from "../../../../../participant/resources/sqlite/statements/triggers.ts";
import { tokensOf } from "../../../../../participant/sql/tokens.ts";

const db = new SqliteDatabase(":memory:")
  .exec(`CREATE TABLE p (id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, n INTEGER);
  CREATE TABLE c (up INTEGER REFERENCES p, n INTEGER, word TEXT COLLATE NOCASE, g INTEGER AS (n)); CREATE INDEX ups ON c (up);
  CREATE TABLE w (x INTEGER, y TEXT REFERENCES p, z REFERENCES gone, PRIMARY KEY (x, y)) WITHOUT ROWID;
  CREATE TABLE u (id INTEGER PRIMARY KEY, a TEXT, b, UNIQUE (a COLLATE NOCASE), UNIQUE (id, b)); CREATE UNIQUE INDEX some ON u (b) WHERE b;
  CREATE TABLE k (name TEXT UNIQUE); CREATE TABLE r (k TEXT REFERENCES k (name));
  CREATE VIEW v AS SELECT * FROM p; INSERT INTO p VALUES (1, 'a', 7), (2, 'b', 8), (3, 'c', 9); INSERT INTO c VALUES (1, 5, 'a');
  WITH n AS (SELECT 1 UNION ALL SELECT 1 FROM n LIMIT 500) INSERT INTO c SELECT 2, 6, 'b' FROM n`);
afterAll(() => void db.close());
const schema = readSchema(db);
const rows = new Rows(db);
const table = (name: string) => schema.tables.get(name)!;
const upTo = (last: number) => Array.from({ length: last }, (_, at) => at + 1).join();

function show(searches: readonly Search[]): string {
  const termsOf = ({ table: { columns }, conditions }: Search) =>
    conditions.map(({ column, sign, values }) => `${columns[column]?.name ?? "rowid"}${sign}${values.join()}`);
  return searches.map((search) => [search.table.id, ...termsOf(search)].join(" ")).join("; ");
}

function searchesIn(sql: string): Search[] | null {
  db.prepare(sql);
  const planned = planSearches(tokensOf(sql), schema);
  return planned && searchesOf(planned.plans, [], (search, column) => readColumn(rows, search, column));
}

test.each([
  [
    "SELECT * FROM c WHERE oid = -1 AND 2.5e-1 < n AND n <= 1e10 AND word == x'61'",
    "c rowid=-1 n>0.25 n<=10000000000 word=a",
  ],
  [
    "SELECT * FROM p WHERE n = 0x1e AND n = 1_0.0 AND n = 1.0_0 AND n = 99999999999999999999 AND n = -'1' AND n = ~1 AND n = -1 + 2",
    "p",
  ],
  ["SELECT * FROM p WHERE n IN (1, id) AND (n = 1) IS FALSE AND n + id = 1 AND n AND n BETWEEN 1 AND id", "p"],
  ["SELECT * FROM p WHERE n = 1 AND CASE WHEN 1 THEN 1 END AND id = 2", "p n=1"],
  ["SELECT n AS v FROM p WHERE name = 'v'", "p name=v"],
  ["SELECT * FROM c LEFT JOIN p ON (p.id) = (main.c.up) WHERE p.id = 1 AND (c.n) + 1 = 2", "c up=1; p id=1"],
  [
    "SELECT * FROM w LEFT JOIN c ON x = up LEFT JOIN p ON p.id = up WHERE (name = 'b' AND (id IS NOT NULL))",
    "w x=2; c up=2; p name=b",
  ],
  ["SELECT * FROM c LEFT JOIN (SELECT 1 AS id) s ON up = 1 WHERE s.id = 1", "c"],
  [
    "SELECT (SELECT 1 FROM c WHERE up = s.id) FROM (SELECT * FROM p WHERE name = 'a' LIMIT 1) s WHERE s.n = 1",
    "p name=a; c up=1",
  ],
  ["SELECT 1 FROM c, (SELECT * FROM p WHERE id = 1 UNION SELECT 2, 2, 2) s WHERE up = s.id", "c; p id=1"],
  ["SELECT 1 FROM c, (SELECT n AS id FROM p WHERE id = 1) s WHERE up = s.id", "c; p id=1"],
  ["SELECT 1 FROM c, (SELECT * FROM p WHERE id = 1) s, (SELECT 2 AS id) t WHERE up = t.id", "c; p id=1"],
  ["SELECT 1 FROM c, (SELECT * FROM p WHERE id = 1), (SELECT 2 AS k) WHERE up = k", "c; p id=1"],
  ["SELECT 1 FROM c, (SELECT * FROM (SELECT 2 AS id) t JOIN p ON p.id = 1) s WHERE up = s.id", "c; p id=1"],
  ["SELECT 1 FROM c, (SELECT * FROM p JOIN w ON id = 1) s WHERE up = s.id", "c; p id=1; w"],
  ["SELECT 1 FROM c, (SELECT n FROM p WHERE id = 1) s WHERE c.n = s.n", "c; p id=1"],
  ["SELECT * FROM p JOIN c ON c.n = p.rowid WHERE name = 'b'", "p name=b; c n=2"],
  ["SELECT * FROM p JOIN u ON u.a = p.name JOIN w ON z = u.a WHERE p.id = 1", "p id=1; u a=a; w"],
  ["INSERT INTO c (n) SELECT n FROM p WHERE id = 1", "p id=1"],
  ["SELECT * FROM p WHERE n = - 0x1 AND n = NULL", "p"],
  ["SELECT * FROM p, v WHERE p.id = 1", "unknown"],
  ["SELECT * FROM p WHERE id = 1 AND n = 1 OR n = 2", "p"],
  ["SELECT * FROM p WHERE -n = 1 AND NOT n = 1 AND 1 + n = 2 AND n = -0x1", "p"],
  ["SELECT * FROM c, p AS x WHERE 'x'.n = 1", "c; p"],
  ["SELECT (SELECT 1 FROM c, (SELECT 2 AS id) s WHERE up = id) FROM p WHERE id = 1", "p id=1; c"],
  ["SELECT * FROM p WHERE n BETWEEN -1 AND 2 AND id = 2", "p n>=-1 n<=2 id=2"],
  ["SELECT n IS DISTINCT FROM 1 FROM p WHERE id = 1 ORDER BY (SELECT 1 FROM c WHERE up = p.id)", "p id=1; c"],
  ["SELECT * FROM p WHERE id = 1 AND EXISTS (SELECT 1 FROM c WHERE up = p.id)", "p id=1; c up=1"],
  ["SELECT (SELECT 1 FROM c, (SELECT 2 AS id) WHERE up = id) FROM p WHERE id = 1", "p id=1; c"],
  ["SELECT (SELECT 1 FROM c, w WHERE up = w.x AND x = 3) FROM p", "p; c up=3; w x=3"],
  ["SELECT (SELECT 1 FROM p JOIN w ON (SELECT 1 FROM c WHERE up = p.id)) FROM p WHERE id = 1", "p id=1; p; w; c"],
  ["SELECT (SELECT 1 FROM p, json_each((SELECT 1 FROM c WHERE up = p.id))) FROM p WHERE id = 1", "p id=1; p; c"],
  ["UPDATE p SET n = (SELECT 1 FROM c WHERE up = p.id) WHERE id = 1", "p id=1; c"],
  ["DELETE FROM main.p AS main WHERE main.id = 1", "p id=1"],
  ["INSERT INTO c (n) VALUES ((SELECT n FROM p WHERE id = 1))", "p id=1"],
  ["SELECT * FROM p LEFT OUTER JOIN c ON p.n = 1 AND up = 2 INNER JOIN w ON p.n = 3", "p n=3; c up=2; w"],
  ["SELECT * FROM (SELECT 1 AS rowid) LEFT JOIN c ON rowid = 1", "c"],
  ["SELECT * FROM p, c WHERE c.rowid = 1 AND c.n = p.n", "p n=5; c rowid=1"],
  ["SELECT x AS rowid FROM w WHERE rowid = 1", "w"],
  ["SELECT n AS other FROM p WHERE other = 1", "p"],
  ["SELECT * FROM p JOIN c ON word = name WHERE id = 1", "p id=1; c"],
  ["SELECT * FROM p JOIN u ON b = p.id WHERE p.id = 1", "p id=1; u"],
  ["SELECT * FROM p JOIN c ON c.n = p.n WHERE id IN (1, 2, 3) AND p.n < 9", "p id=1,2,3 n<9; c n=7,8"],
  ["SELECT * FROM p JOIN c ON c.n = p.n WHERE up = 1 AND id = 2", "p id=2; c up=1 n=8"],
  ["SELECT * FROM p JOIN c ON p.n = c.n WHERE up = 1 AND id = 2", "p id=2; c up=1 n=8"],
  ["SELECT * FROM w JOIN p ON p.name = w.y WHERE x = 1 AND id = 2", "w x=1 y=b; p id=2"],
  ["SELECT * FROM c JOIN p ON p.n = c.n WHERE up = 2 AND word = 'b'", "c up=2 word=b; p n=6"],
  ["SELECT * FROM c JOIN p ON p.n = c.n WHERE up <= 2", "c up<=2; p"],
  ["SELECT * FROM c JOIN p ON p.n = c.n WHERE word = 'a'", "c word=a; p"],
  ["SELECT * FROM c JOIN p ON p.n = c.g WHERE up = 1", "c up=1; p"],
  ["SELECT * FROM c, p WHERE up = 1 AND c.n = up", "c up=1; p"],
  ["SELECT * FROM w, p, c WHERE x = p.n AND id = up AND c.rowid = 1", "w x=7; p id=1; c rowid=1"],
  ["SELECT (1), (SELECT 1 FROM p NOT INDEXED) FROM c", "unknown"],
  ["SELECT 1 FROM c UNION SELECT 1 FROM (SELECT 1 FROM p 'alias')", "unknown"],
  ["SELECT * FROM c ORDER BY (SELECT 1 FROM p NATURAL JOIN c)", "unknown"],
  ["INSERT INTO c (n) SELECT 1 FROM p JOIN w ON 1 ON CONFLICT DO UPDATE SET n = 1 WHERE n = 1", "unknown"],
])("%s searches %s", (sql, expected) => {
  const searches = searchesIn(sql);
  expect(searches === null ? "unknown" : show(searches)).toBe(expected);
});

test.each([
  ["p BEGIN DELETE FROM c WHERE up = NEW.id AND OLD.n < n; END", "c up=1 n>2"],
  ["p BEGIN DELETE FROM c WHERE word = NEW.name AND up = NEW.name AND n = NEW.missing; END", "c"],
  ["p BEGIN SELECT 1 FROM c, p AS new WHERE up = new.id; END", "c; p"],
  ["p BEGIN SELECT 1 FROM c, p WHERE up = p.id; END", "c; p"],
  ["p BEGIN SELECT 1 FROM c, p WHERE up = 1 AND p.n = c.n; END", "c up=1; p"],
  ["p BEGIN SELECT 1 FROM v; END", "unknown"],
  ["p WHEN (SELECT 1 FROM v) BEGIN SELECT 1; END", "unknown"],
  ["v BEGIN SELECT 1 FROM c; END", "unknown"],
])("a trigger on %s searches %s", (text, expected) => {
  const planned = planTrigger(parseTrigger("t", text[0]!, `CREATE TRIGGER t UPDATE ON ${text}`), schema);
  expect(planned === null ? "unknown" : show(searchesOf(planned.body.plans, [1n, 2n]))).toBe(expected);
});

test.each([
  ["p", null, [1n, "a"], "p id=1; p name=a"],
  ["p", [1n, "a"], [1n, "b"], "p name=b"],
  ["p", [1n, "a"], [1n, "a"], ""],
  ["p", [1n], [1n], "p"],
  ["k", ["a"], null, "r k=a"],
  ["r", null, ["a"], "k name=a"],
  ["p", [1n, "a"], null, "c up=1; w"],
  ["c", [1n], [2n], "p id=2"],
  ["c", [1n], [1n], ""],
  ["c", null, [], "p"],
  ["w", [1n, "1", 1n], [1n, "2", 2n], "w x=1 y=2; p id=2"],
] as const)("a write to %s from %o to %o searches %s", (name, before, after, expected) => {
  expect(
    show(searchesOfStep(schema, table(name), { before, after }))
      .split("; ")
      .toSorted(),
  ).toEqual(expected.split("; ").toSorted());
});

test.each([
  ["p", 5n, [5n, "a"], "p id=5; p name=a"],
  ["p", 5n, [5n, null], "p id=5; p"],
  ["u", 5n, [5n, null, 1n], "u id=5; u b=1; u id=5 b=1; u a="],
  ["u", -1n, [-1n, "a", 1n], "u id=-1; u b=1; u b=1; u a=a"],
] as const)("an INSERT into %s with the rowid %s and the row %o searches %s", (name, rowid, row, expected) => {
  expect(show(searchesOfInsert(table(name), rowid, row))).toBe(expected);
});

test("a parameter of a comparison is the one at its place", () => {
  const { plans } = planSearches(tokensOf("SELECT ? FROM p WHERE n = ? AND id = ?"), schema)!;
  expect(show(searchesOf(plans, [1n, 2n, 3n]))).toBe("p n=2 id=3");
});

test("triggers pass only the columns of keys", () => {
  expect([keyColumnsOf(table("p")), keyColumnsOf(table("c"))]).toEqual([[0, 1], [0]]);
});

test.each([
  ["p", /^the table p$/],
  ["p WHERE id IN (1, 9) AND n = 1", /^the row 1 of p,the row 9 of p$/],
  ["p WHERE n = ? AND id = 1", /^$/],
  ["p WHERE name = 'b'", /^the value b .*,the row 2 of p$/],
  [`p WHERE id IN (${upTo(32)})`, /^the row 1 /],
  [`p WHERE id IN (${upTo(33)})`, /^the part/],
  [`w WHERE x IN (1, 2) AND y IN (${upTo(16)})`, /^the value 1,1 .*the value 2,16 /],
  [`w WHERE x IN (1, 2) AND y IN (${upTo(17)})`, /^the part/],
  ["w WHERE x = 1", /^the part/],
  ["u WHERE a = 'a'", /^the part/],
  ["u WHERE b = 1", /^the part/],
])("a search in %s locks %s", (text, locks) => {
  expect(
    locksOfSearch(rows, searchesIn(`SELECT * FROM ${text}`)![0]!)
      .map(describeLock)
      .join(),
  ).toMatch(locks);
});

test("a search under another collation than its column's is no search by key", () => {
  const search = { table: table("p"), conditions: conditionOn(table("p"), 1, "=", ["A"], "NOCASE") };
  expect(locksOfSearch(rows, search).map(describeLock).join()).toMatch(/^the part/);
});

test.each([
  [500, "c n=7,8,9"],
  [501, "c"],
])("a join from a list of %i keys searches %s", (count, expected) => {
  expect(show(searchesIn(`SELECT * FROM p JOIN c ON p.n = c.n WHERE id IN (${upTo(count)})`)!.slice(1))).toBe(expected);
});
