/** Triggers that write to their own table: for their own row they run once, as on an ordinary connection. */

import SqliteDatabase from "better-sqlite3";
import { describe, expect, onTestFinished, test } from "vitest";
import { Bench, describeAnswer, id, sql, voteOf } from "../bench.ts";
import { contents } from "../plain.ts";

const tables = `CREATE TABLE log(what);
  CREATE TABLE t(id INTEGER PRIMARY KEY, v UNIQUE, n DEFAULT 0, begin); INSERT INTO t(v) VALUES ('a'), ('b'), ('c');
  CREATE TABLE w(k TEXT COLLATE NOCASE PRIMARY KEY, v, n DEFAULT 0) WITHOUT ROWID; INSERT INTO w(k) VALUES ('a'), ('b');`;
const count = "UPDATE t SET n = n + 1 WHERE id = NEW.id";
const work = [
  "UPDATE t SET v = 'x' WHERE id = 1",
  "UPDATE t SET v = v || '!'",
  "INSERT INTO t(v) VALUES ('d')",
  "UPDATE t SET id = 9 WHERE id = 3",
  "REPLACE INTO t(id, v) VALUES (7, 'b!')",
  "INSERT INTO t(id) VALUES (1) ON CONFLICT DO UPDATE SET v = 'y'",
  "UPDATE w SET v = 1",
];

const stamping = {
  "after an update": `CREATE TRIGGER s AFTER UPDATE ON t BEGIN ${count}; END`,
  "after an insert too": `CREATE TRIGGER s AFTER UPDATE ON t BEGIN ${count}; END; CREATE TRIGGER i AFTER INSERT ON t BEGIN ${count}; END`,
  "before an update": "CREATE TRIGGER s UPDATE ON t BEGIN UPDATE t SET n = n + 1 WHERE id = OLD.id; END",
  "with a condition that stays true": `CREATE TRIGGER s AFTER UPDATE ON t FOR EACH ROW WHEN NEW.begin IS OLD.begin BEGIN ${count}; END`,
  "with a condition that would end it later": `CREATE TRIGGER s AFTER UPDATE ON t WHEN NEW.n < 5 OR NEW.n = 7 BEGIN ${count}; END`,
  "two of them, in their order": `CREATE TRIGGER s AFTER UPDATE ON t BEGIN ${count}; END;
    CREATE TRIGGER r AFTER UPDATE ON t BEGIN UPDATE t SET n = n * 2 WHERE rowid = NEW.rowid; INSERT INTO log VALUES (NEW.n); END`,
  "by way of another table": `CREATE TRIGGER s AFTER UPDATE ON t BEGIN INSERT INTO log VALUES (NEW.id); END;
    CREATE TRIGGER l AFTER INSERT ON log BEGIN UPDATE t SET n = n + 1 WHERE id = NEW.what; END`,
  "by REPLACE":
    "CREATE TRIGGER s AFTER INSERT ON t BEGIN REPLACE INTO t(id, v, n) VALUES (NEW.id, NEW.v, NEW.n + 1); END",
  "under another spelling of its key":
    "CREATE TRIGGER s AFTER UPDATE ON w BEGIN UPDATE w SET k = upper(k), n = n + 1 WHERE k = NEW.k; END",
  "ended by RAISE(IGNORE), and fired again": `CREATE TRIGGER s AFTER UPDATE ON t BEGIN ${count}; SELECT RAISE(IGNORE); END;
    CREATE TRIGGER u AFTER UPDATE ON w BEGIN UPDATE t SET begin = NEW.k; END`,
  "with keywords as names, and comments": `CREATE TRIGGER IF NOT EXISTS main.after /* BEGIN SELECT */ AFTER UPDATE OF v, n, begin ON "t"
    WHEN CASE WHEN NEW.begin THEN 0 ELSE 1 END -- WHEN
    BEGIN ${count}; -- END
    END`,
};

function open(triggers: string): Bench {
  const bench = new Bench(tables + triggers);
  onTestFinished(() => bench.close());
  return bench;
}

describe.each(["one call", "a call for each statement"])("in %s", (calls) => {
  test.each(Object.entries(stamping))(
    "a trigger that stamps its own row does what it does in plain SQLite: %s",
    (_, triggers) => {
      const bench = open(triggers);
      for (const [at, statements] of (calls === "one call" ? [work] : work.map((each) => [each])).entries())
        expect(describeAnswer(bench.work(id(1), at + 1, sql(...statements)))).toBe("ok");
      bench.prepare(id(1), null);
      bench.commit(id(1));
      const plain = closing(new SqliteDatabase(":memory:").exec([tables, triggers, ...work].join(";")));
      const file = closing(new SqliteDatabase(bench.file, { readonly: true }));
      expect(contents(file)).toEqual(contents(plain));
      const written = "SELECT sql FROM sqlite_schema WHERE type = 'trigger' AND name NOT LIKE 'nemcon%'";
      expect(file.prepare(written).all()).toEqual(plain.prepare(written).all());
    },
  );
});

function closing(db: SqliteDatabase.Database): SqliteDatabase.Database {
  onTestFinished(() => void db.close());
  return db;
}

test("a trigger in which a statement failed fires for that row again", () => {
  const bench = open(
    `CREATE TRIGGER s AFTER UPDATE ON t BEGIN ${count}; SELECT RAISE(ABORT, 'no') WHERE NEW.v = 'no'; END`,
  );
  expect(voteOf(bench.prepare(id(1), sql("UPDATE t SET v = 'no' WHERE id = 1")))).toBe("CONSTRAINT");
  bench.run(id(2), sql("UPDATE t SET v = 'yes' WHERE id = 1"));
  expect(bench.rows("SELECT n FROM t WHERE id = 1")).toEqual([[1n]]);
});

test("a trigger that was added while the participant runs stamps once", () => {
  const bench = open("");
  bench.outside(stamping["after an update"]);
  for (const number of [1, 2]) bench.run(id(number), sql("UPDATE t SET begin = 1 WHERE id = 1"));
  expect(bench.rows("SELECT n FROM t WHERE id = 1")).toEqual([[2n]]);
});

test("a trigger fires itself for other rows, and for rows that REPLACE deletes", () => {
  const bench = open("CREATE TRIGGER d AFTER DELETE ON t BEGIN DELETE FROM t WHERE id = OLD.id + 1; END");
  bench.run(id(1), sql("REPLACE INTO t(id, v) VALUES (9, 'a')"));
  expect(bench.rows("SELECT id FROM t")).toEqual([[9n]]);
});

test("a wrong type in a STRICT table's ignored row fails a branch, as it fails the application's own connection", () => {
  const bench = new Bench("CREATE TABLE t (a REAL, b TEXT NOT NULL) STRICT");
  onTestFinished(() => bench.close());
  const insert = "INSERT OR IGNORE INTO t VALUES (x'', NULL)";
  expect(bench.outsideRun(insert, [])).toBeNull();
  expect(describeAnswer(bench.prepare(id(1), sql(insert)))).toMatch(/^STATEMENT_FAILED: cannot store BLOB/);
  expect(bench.outsideRun(insert, [])).toMatch(/^cannot store BLOB/);
  expect(voteOf(bench.prepare(id(2), sql(insert.replace("x''", "1"))))).toBe("read-only");
});
