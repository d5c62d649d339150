/** A part commits the rows that its requests would commit on a plain connection, or it is refused. */

import SqliteDatabase from "better-sqlite3";
import { expect, test } from "vitest";
import { randomFor } from "../../../../../lab/random.ts";
import { partWarnings } from "../../../../../participant/resources/sqlite/index.ts";
import { PART_CHARACTERS } from "../../../../../runtime/base/values/index.ts";
import { firstSeed } from "../../../../support/counts.ts";
import { application } from "./application.ts";

const T = "CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, v UNIQUE); INSERT INTO t (v) VALUES ('a'), ('b');";
const CHILD = `${T} CREATE TABLE c (id INTEGER PRIMARY KEY, t REFERENCES t ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED);
  INSERT INTO c VALUES (1, 1), (2, 1);`;
const indexed = (module: string, columns = "rowid, v", values = "new.id, new.v") =>
  `CREATE TABLE t (id INTEGER PRIMARY KEY, v); CREATE VIRTUAL TABLE s USING ${module};
  CREATE TRIGGER i AFTER INSERT ON t BEGIN INSERT INTO s (${columns}) VALUES (${values}); END;
  CREATE TRIGGER d AFTER DELETE ON t BEGIN DELETE FROM s WHERE rowid = old.id; END;`;
const INDEXES = [
  ...["fts3", "fts4", "fts5"].map((each) => indexed(`${each}(v)`)),
  indexed("rtree(id, v, w)", "id, v, w", "new.id, new.v, 99"),
];

function contents(database: SqliteDatabase.Database) {
  const listed =
    "SELECT name FROM pragma_table_list WHERE type IN ('table', 'virtual') AND (length(name) = 1 OR name = 'sqlite_sequence') ORDER BY 1";
  const names = database.prepare<[], string>(listed).pluck().all();
  return names.map((name) => database.prepare(`SELECT * FROM ${name} ORDER BY 1`).raw().safeIntegers().all());
}

test.each<[string, string, ...string[]]>([
  [
    "inserts, updates and deletes",
    T,
    "INSERT INTO t (v) VALUES ('c'); UPDATE t SET id = 9 WHERE id = 1",
    "DELETE FROM t WHERE id = 2",
  ],
  [
    "a mark without a row",
    T,
    "INSERT INTO t (v) VALUES ('c'); DELETE FROM t WHERE id = 3",
    "INSERT INTO t (v) VALUES ('d')",
  ],
  ["a savepoint that is rolled back", T, "SAVEPOINT s; DELETE FROM t; ROLLBACK TO s; UPDATE t SET v = 1 WHERE id = 1"],
  ["REPLACE, whose new row goes too", T, "REPLACE INTO t (v) VALUES ('a'); DELETE FROM t WHERE v = 'a'"],
  ["UPDATE OR REPLACE", T, "UPDATE OR REPLACE t SET v = 'b' WHERE id = 1", "INSERT INTO t (v) VALUES ('a')"],
  [
    "a value that the next row frees",
    T,
    "UPDATE t SET v = 'c' WHERE id = 2; UPDATE t SET v = 'b' WHERE id = 1",
    "SELECT 1",
  ],
  [
    "REPLACE by a partial index on an expression, and by a default",
    `CREATE TABLE t (a, b, c NOT NULL DEFAULT 7 UNIQUE); CREATE UNIQUE INDEX i ON t (lower(a)) WHERE b;
      INSERT INTO t VALUES ('x', 0, 1), ('x', 1, 2), ('y', 0, 7)`,
    "REPLACE INTO t VALUES ('X', 1, NULL)",
    "UPDATE t SET c = 10 + rowid",
  ],
  [
    "a cascade after a child has moved",
    CHILD,
    "UPDATE c SET t = 2 WHERE id = 1; DELETE FROM t WHERE id = 1",
    "INSERT INTO c (t) VALUES (2)",
  ],
  [
    "a trigger, which fires once",
    `${T} CREATE TABLE a (v); CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO a VALUES (new.v); END`,
    "INSERT INTO t (v) VALUES (1)",
    "INSERT INTO t (v) SELECT 1 + count(*) FROM a",
  ],
  [
    "a key of two columns with a collation",
    `${T} CREATE TABLE w (a COLLATE NOCASE, b, c AS (b || a), PRIMARY KEY (b, a)) WITHOUT ROWID; INSERT INTO w VALUES ('x', 1), ('y', 1)`,
    "UPDATE w SET a = 'X' WHERE a = 'x'; REPLACE INTO w VALUES ('Y', 1), ('z', x'00')",
    "UPDATE w SET b = 2.5 WHERE a = 'z'",
  ],
  ...INDEXES.map((schema): [string, string, ...string[]] => [
    /USING (\w+)/.exec(schema)![1]!,
    schema,
    "INSERT INTO t VALUES (1, 1); DELETE FROM t",
    "INSERT INTO t VALUES (1, 2), (2, 3)",
    "DELETE FROM t WHERE id = 1; INSERT INTO t SELECT 3, count(*) FROM s",
  ]),
  [
    "a row in the place of a deleted one, whose index has another key",
    `CREATE TABLE t (k PRIMARY KEY, v); CREATE VIRTUAL TABLE s USING fts5(k UNINDEXED, v);
    CREATE TRIGGER i AFTER INSERT ON t BEGIN INSERT INTO s VALUES (new.k, new.v); END;
    CREATE TRIGGER u AFTER UPDATE ON t BEGIN UPDATE s SET v = new.v WHERE k = new.k; END;
    CREATE TRIGGER d AFTER DELETE ON t BEGIN DELETE FROM s WHERE k = old.k; END; INSERT INTO t VALUES ('a', 'x')`,
    "DELETE FROM t; INSERT INTO t VALUES ('b', 'y')",
    "SELECT 1",
  ],
])("%s", (_name, schema, ...requests) => {
  const { own, request, commit } = application(schema);
  const plain = new SqliteDatabase(":memory:").exec(schema);
  const before = contents(plain);
  for (const each of requests) {
    expect(request(1, each)).toBe("ok");
    plain.exec(each);
  }
  expect(contents(own)).toEqual(before);
  commit(1);
  expect(contents(own)).toEqual(contents(plain));
});

test("each value is exact, also after a later call has got it back", () => {
  const random = randomFor(firstSeed);
  const bytes = Buffer.from(Array.from({ length: 8 * 300 }, () => Math.floor(random.next() * 256)));
  const doubles = Array.from({ length: 300 }, (_, at) => bytes.readDoubleBE(8 * at)).filter(
    (each) => !Number.isNaN(each),
  );
  const values = [null, 0n, -(2n ** 63n), 2n ** 63n - 1n, "", "a\0ü😀;:,", Buffer.alloc(0), bytes];
  const all = [...values, 0, 0.1, 3, 5e-324, Number.MAX_VALUE, Infinity, -Infinity, ...doubles];
  const { bench, own, request, commit } = application("CREATE TABLE t (v)");
  expect(request(1, () => all.map((each) => own.prepare("INSERT INTO t VALUES (?)").run(each)))).toBe("ok");
  expect(request(1, "INSERT INTO t SELECT v FROM t")).toBe("ok");
  commit(1);
  expect(bench.rows("SELECT v FROM t").flat()).toEqual([...all, ...all]);
});

test.each(["(v, n)", "(v ANY, n INT) STRICT", "(v BLOB PRIMARY KEY, n) WITHOUT ROWID"])(
  "a zero keeps its sign in a table %s",
  (columns) => {
    const { bench, own, request, commit } = application(`CREATE TABLE t ${columns}`);
    const requests = [
      ["INSERT INTO t VALUES (?, 1)", -0],
      ["UPDATE t SET n = 2 WHERE v = ?", -0],
      ["UPDATE t SET v = ?", 0],
      ["UPDATE t SET v = ?", -0],
    ] as const;
    for (const [at, [statement, zero]] of requests.entries()) {
      expect(request(at + 1, () => own.prepare(statement).run(zero))).toBe("ok");
      commit(at + 1);
      expect(bench.rows("SELECT v FROM t"), statement).toEqual([[zero]]);
    }
  },
);

test.each(["", "REAL", "NUMERIC", "INTEGER"])(
  "a zero keeps its sign through two calls, in a column of the type '%s'",
  (type) => {
    const { bench, own, request, commit } = application(`CREATE TABLE t (v ${type}, w)`);
    expect(request(1, () => own.prepare("INSERT INTO t VALUES (?, 1), (0.0, 1)").run(-0))).toBe("ok");
    expect(request(1, "UPDATE t SET w = 2")).toBe("ok");
    commit(1);
    own.prepare("INSERT INTO t VALUES (?, 2), (0.0, 2)").run(-0);
    const rows = bench.rows("SELECT v, w FROM t");
    expect(rows[0]?.[0]).toBe(-0);
    expect(rows.slice(0, 2)).toEqual(rows.slice(2));
  },
);

test("an SQLite that can't tell the sign of a zero is refused one only in a column without a type", () => {
  const { bench, own, request, commit } = application("CREATE TABLE t (v, r REAL)");
  own.function("sqlite_compileoption_used", (_option) => 0);
  own.function("atan2", (_y, _x) => expect.unreachable());
  expect(request(1, () => own.prepare("INSERT INTO t VALUES (1.5, ?)").run(0))).toBe("ok");
  commit(1);
  expect(bench.rows("SELECT r FROM t").flat()).toEqual([0]);
  expect(request(2, "UPDATE t SET v = 0.0")).toContain("the type REAL");
});

test.each<[string, string, string]>([
  ["CREATE TABLE u (a)", T, "changed the schema"],
  ["PRAGMA user_version = 2", T, "the file's header"],
  ["CREATE TEMP TABLE u (a)", T, "TEMP table"],
  ["ATTACH ':memory:' AS other", T, "attached file"],
  ["UPDATE sqlite_sequence SET seq = 1", T, "lowered"],
  ["DELETE FROM sqlite_sequence", T, "lowered"],
  ["INSERT INTO sqlite_sequence VALUES ('c', 5)", CHILD, "sqlite_sequence"],
  ["INSERT INTO t (v) VALUES (CAST(x'ff' AS TEXT))", T, "not UTF-8"],
  [
    `INSERT INTO t (v) VALUES (zeroblob(${PART_CHARACTERS / 2}))`,
    T,
    "LIMIT_EXCEEDED: The request's changed rows have more than 16 MiB",
  ],
  ["ROLLBACK; BEGIN", T, "as by ROLLBACK"],
  ["INSERT INTO c (t) VALUES (9)", CHILD, "CONSTRAINT"],
  ["INSERT INTO t VALUES (1)", "CREATE TABLE t (a, b AS (a + 1) UNIQUE)", "generated column"],
  ...INDEXES.flatMap((schema): [string, string, string][] => [
    ["INSERT INTO s (v) VALUES (-1)", schema, "search index s"],
    ["INSERT INTO t VALUES (5, 1); INSERT INTO s (v) VALUES (-1)", schema, "search index s"],
  ]),
  ["INSERT INTO t VALUES (5, 'a'); UPDATE s SET v = 'a b'", indexed("fts5(v)"), "search index s"],
  ["INSERT INTO t VALUES (5, 'a'); UPDATE s SET v = 'a b'", indexed("fts4(v)"), "search index s"],
  ["UPDATE s SET v = 'b'", `${indexed("fts5(v)")} INSERT INTO t VALUES (5, 'a')`, "search index s"],
  [
    "INSERT INTO t VALUES (5, 'a'); INSERT INTO edit VALUES ('b')",
    `${indexed("fts5(v)")} CREATE VIEW edit AS SELECT v FROM t;
      CREATE TRIGGER e INSTEAD OF INSERT ON edit BEGIN UPDATE s SET v = new.v; END`,
    "The trigger e writes the search index s",
  ],
])("%s is refused", (statements, schema, why) => {
  expect(application(schema).request(1, statements)).toContain(why);
});

test.each([
  ["a swap of unique values", T, "UPDATE t SET v = id; UPDATE t SET v = iif(id = 1, 'b', 'a')"],
  [
    "a cascade that the request had undone",
    `${T} CREATE TABLE c (v REFERENCES t (v) ON UPDATE CASCADE); INSERT INTO c VALUES ('a')`,
    "UPDATE t SET v = 'x' WHERE id = 1; INSERT INTO t (v) VALUES ('a'); UPDATE c SET v = 'a'",
  ],
])("a call after %s is refused", (_name, schema, statements) => {
  const { request } = application(schema);
  expect([request(1, statements), request(1, "SELECT 1")]).toEqual([
    "ok",
    expect.stringContaining("could not be put back"),
  ]);
});

test.each([
  [`${T} CREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT RAISE(IGNORE); END`, "AFTER trigger g"],
  ["CREATE VIRTUAL TABLE g USING geopoly()", "virtual table g"],
  ["CREATE TABLE t (rowid, oid, _rowid_)", "hide all three names"],
  ["CREATE TABLE Ä (v); CREATE TABLE ä (v)", "Ä and ä differ only in their case"],
])("a file in which a write could go unnoticed takes no part: %s", (schema, why) => {
  const { bench, open } = application(schema);
  expect([open(1), ...partWarnings(bench.file)]).toEqual(Array(2).fill(expect.stringContaining(why)));
});

const KEYS = ["on", "off"] as const;

test.for(KEYS)("a handler can't commit, and a connection without foreign keys can't begin: keys %s", (foreignKeys) => {
  const { own, open, handle } = application(T, { foreignKeys });
  open(1);
  expect(() => handle(1, "DELETE FROM t; COMMIT")).toThrow("FOREIGN KEY");
  own.pragma("foreign_keys = OFF");
  expect(() => handle(1, "DELETE FROM t")).toThrow("nemcon needs PRAGMA foreign_keys = ON");
});

test.each<[string, (rows: string) => string, string]>([
  ["without the file's secret", (rows) => rows.replace("secret:", "secret:0"), "not read from this participant's file"],
  ["of another request", (rows) => rows.replace("start:", "start:0"), "ended its part"],
  ...["row:7:0:,i1", "row:0:0:", "row:0:0:,i1:,i1", "row:0:0:,x", "row:0:0:,t1", "index:0:", "collation:OWN:0:0"].map(
    (line): [string, (rows: string) => string, string] => [
      `with the line ${line}`,
      (rows) => `${rows};${line}`,
      "can't be read",
    ],
  ),
])("rows %s are refused", (_name, change, why) => {
  const { open, handle, close } = application(T);
  open(1);
  expect(close(1, change(handle(1, "DELETE FROM t")))).toContain(why);
});

test("an updated row fires its index's UPDATE trigger, also after a later call has got it back", () => {
  const schema = `${indexed("fts5(v)")} INSERT INTO t VALUES (1, 'a');
    CREATE TRIGGER u AFTER UPDATE ON t BEGIN UPDATE s SET v = upper(new.v) WHERE rowid = new.id; END`;
  const { bench, request, commit } = application(schema);
  expect([request(1, "UPDATE t SET v = 'b'"), request(1, "UPDATE t SET v = 'c'")]).toEqual(["ok", "ok"]);
  commit(1);
  expect(bench.rows("SELECT t.v, s.v FROM t, s")).toEqual([["c", "C"]]);
});

test.each([
  ["another value", /(?<=earlier-row:[^;]*,t)63/, "64"],
  ["another row", /(?<=earlier-row:0:1:,i)3:,i3/, "4:,i4"],
])("a call that has begun on %s than its branch's is refused", (_name, pattern, other) => {
  const { request, open, handle, close } = application(T);
  request(1, "INSERT INTO t (v) VALUES ('c')");
  open(1);
  expect(close(1, handle(1, "SELECT 1").replace(pattern, other))).toContain("could not be put back");
});

test.each([",ti1", ",i1x", ",xr1.0e+0", ",r1.0e+0x", ",xbb"])("the damaged value %s is refused", (value) => {
  const { open, handle, close } = application(T);
  open(1);
  expect(close(1, `${handle(1, "DELETE FROM t")};row:0:0:${value}`)).toContain("can't be read");
});

test.each([
  ["marks:,i1,i1", "can't be read"],
  ["marks:,t74,t74", "can't be read"],
  ["marks:,t75,i9", "sqlite_sequence"],
])("the damaged line %s is refused", (line, why) => {
  const { open, handle, close } = application(T);
  open(1);
  expect(close(1, handle(1, "SELECT 1").replace("marks:", line))).toContain(why);
});

test("rows without any secret are refused", () => {
  const { open, close } = application(T);
  open(1);
  expect(close(1, "")).toContain("not read from this participant's file");
});
