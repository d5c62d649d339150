/**
 * Tables are changed by another program while a branch is prepared: what can be followed is applied, as if it had been
 * committed just before; what can't be is kept for a person; and no other transaction notices.
 */

import { readFileSync } from "node:fs";
import SqliteDatabase from "better-sqlite3";
import { afterEach, describe, expect, test } from "vitest";
import { createTables } from "../../../../../runtime/journal/meta.ts";
import { Bench, describeAnswer, id, redoOf, sql, voteOf, type Ways } from "../bench.ts";
import { contents, openPlain } from "../plain.ts";

let bench: Bench | null = null;
afterEach(() => {
  bench?.close();
  bench = null;
});

const schema = `CREATE TABLE p(id INTEGER PRIMARY KEY); INSERT INTO p VALUES (1), (2);
  CREATE TABLE log(what);
  CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT NOT NULL, v UNIQUE, n INTEGER, p REFERENCES p);
  INSERT INTO t VALUES (1, 'one', 'a', 1, 1), (2, 'two', 'b', 2, 1), (3, 'three', 'c', 3, 1)`;

const insert = "INSERT INTO t(id, name, v, n, p) VALUES (9, 'new', 'x', 5, 2)";
const update = "UPDATE t SET n = 5, v = 'y' WHERE id = 1";
const works = [
  insert,
  // Under an id that SQLite chooses.
  "INSERT INTO t(name, v, n) VALUES ('newer', 'z', 5)",
  update,
  "UPDATE t SET n = 5 WHERE id = 3",
  "DELETE FROM t WHERE id = 2",
];

/** As tools do it where ALTER TABLE can't. */
function anew(columns: string, kind = "", more = ""): string {
  const value = more === "" ? "" : ", 'given'";
  return `BEGIN; CREATE TABLE t2(${columns}) ${kind}; INSERT INTO t2(id, name, v, n, p${more}) SELECT id, name, v, n, p${value} FROM t; DROP TABLE t; ALTER TABLE t2 RENAME TO t; COMMIT`;
}

const followed = {
  "a column more": "ALTER TABLE t ADD COLUMN more TEXT",
  "a column more, with a default": "ALTER TABLE t ADD COLUMN more REAL NOT NULL DEFAULT 5",
  "two columns more, one after the other":
    "ALTER TABLE t ADD COLUMN a DEFAULT 'x'; ALTER TABLE t ADD COLUMN b DEFAULT -1",
  "columns more, in the middle": anew(
    "id INTEGER PRIMARY KEY, a TEXT DEFAULT (lower('A')), name TEXT NOT NULL, v UNIQUE, b NUMERIC DEFAULT '7', n INTEGER, p REFERENCES p, c DEFAULT x'00'",
  ),
  "columns in another order": anew("n INTEGER, v UNIQUE, name TEXT NOT NULL, id INTEGER PRIMARY KEY, p REFERENCES p"),
  "a generated column": "ALTER TABLE t ADD COLUMN twice AS (n * 2)",
  "a column less": "ALTER TABLE t DROP COLUMN n",
  "an index": "CREATE INDEX i ON t(n)",
  "a unique index": "CREATE UNIQUE INDEX i ON t(n, name)",
  "a trigger": "CREATE TRIGGER i AFTER INSERT ON t BEGIN INSERT INTO log VALUES (new.n); END",
  "a CHECK": anew("id INTEGER PRIMARY KEY, name TEXT NOT NULL, v UNIQUE, n INTEGER CHECK (n < 9), p REFERENCES p"),
} as const;

/** With what another transaction inserts afterwards. */
const kept = {
  "a renamed column": { script: "ALTER TABLE t RENAME COLUMN n TO m", other: "INSERT INTO t(name) VALUES ('other')" },
  "a renamed column, and one more": {
    script: "ALTER TABLE t RENAME COLUMN n TO m; ALTER TABLE t ADD COLUMN more",
    other: "INSERT INTO t(name) VALUES ('other')",
  },
  "a renamed column that needs a value": {
    script: "ALTER TABLE t RENAME COLUMN name TO title",
    other: "INSERT INTO t(title) VALUES ('other')",
  },
  "a renamed key": {
    script: "ALTER TABLE t RENAME COLUMN id TO number",
    other: "INSERT INTO t(name) VALUES ('other')",
  },
  "another type": {
    script: anew("id INTEGER PRIMARY KEY, name TEXT NOT NULL, v UNIQUE, n TEXT, p REFERENCES p"),
    other: "INSERT INTO t(name) VALUES ('other')",
  },
  "another key": {
    script: anew(
      "id INTEGER, name TEXT NOT NULL, v UNIQUE, n, p REFERENCES p, PRIMARY KEY (id, name)",
      "WITHOUT ROWID",
    ),
    other: "INSERT INTO t(id, name) VALUES (50, 'other')",
  },
  "a renamed table": { script: "ALTER TABLE t RENAME TO u", other: "INSERT INTO u(name) VALUES ('other')" },
  "a table that is gone": { script: "DROP TABLE t", other: "INSERT INTO log VALUES ('other')" },
} as const;

const lives = ["running", "started again"] as const;
const ok = { kind: "applied", outcome: "ok" };

/** A branch is prepared for each of the works, and `script` runs while the participant is there, or is not. */
function changed(script: string, prepared: readonly string[], life = "running", way: Ways = "cheapest"): Bench {
  const at = new Bench(schema, way);
  bench = at;
  const redo: Record<string, Uint8Array> = {};
  for (const [number, work] of prepared.entries()) redo[id(number)] = redoOf(at.prepare(id(number), sql(work)));
  if (life === "running") at.outside(script);
  else {
    at.resource.close();
    at.outside(script);
    at.restart(redo);
  }
  return at;
}

const ids = works.map((_, number) => id(number));
const [next, last] = [id(works.length), id(works.length + 1)];

describe.each(lives)("a participant that is %s", (life) => {
  describe.each(["cheapest", "alone"] as const)("prepared in the way %s", (way) => {
    test.each(Object.entries(followed))("%s: everything is applied", (what, script) => {
      const at = changed(script, works, life, way);
      // Where a trigger may look at it, no id is passed over.
      const other = `INSERT INTO t(id, name) VALUES (${what === "a trigger" ? 50 : "NULL"}, 'other')`;
      expect(describeAnswer(at.prepare(next, sql(other)))).toBe("yes");
      expect(at.commit(next, ...ids)).toEqual([next, ...ids].map(() => ok));
      expect(at.alarms).toEqual([]);
      const plain = openPlain([schema, ...works, "PRAGMA foreign_keys = OFF", script, other].join(";"));
      const file = new SqliteDatabase(at.file, { readonly: true });
      expect(contents(file)).toEqual(contents(plain));
      expect(file.pragma("integrity_check", { simple: true })).toBe("ok");
      file.close();
      plain.close();
    });

    test.each(Object.entries(kept))("%s: nothing is applied, and others go on", (_what, { script, other }) => {
      const at = changed(script, works, life, way);
      const count = (): unknown => at.rows(`SELECT count(*) FROM ${other.split(/[ (]/)[2]}`)[0]?.[0];
      const before = Number(count());
      expect(describeAnswer(at.prepare(next, sql(other)))).toBe("yes");
      expect(at.commit(...ids)).toMatchObject(ids.map(() => ({ kind: "applied", outcome: "damaged" })));
      expect(describeAnswer(at.prepare(last, sql(other.replaceAll("50", "51"))))).toBe("yes");
      expect(at.commit(next, last)).toEqual([ok, ok]);
      expect(Number(count())).toBe(before + 2);
      expect(at.alarms).toHaveLength(works.length);
      for (const each of ids) expect(at.resource.locks(each).length).toBeGreaterThan(0);
    });
  });
});

test.each([
  ["a changed table", "running", followed["a column more"]],
  ["a restart", "started again", ""],
])("branches from before and after %s that commit in one turn are each applied once", (_what, life, script) => {
  const at = changed(script, [insert], life);
  expect(describeAnswer(at.prepare(next, sql("INSERT INTO t(name) VALUES ('other')")))).toBe("yes");
  expect(at.commit(id(0), next)).toEqual([ok, ok]);
  expect(at.rows("SELECT name FROM t WHERE id > 3 ORDER BY name")).toEqual([["new"], ["other"]]);
  expect(at.alarms).toEqual([]);
});

test("a table that is put back as it was before the commit comes has lost nothing", () => {
  const at = changed(kept["a renamed column"].script, [insert]);
  at.prepare(next, sql("INSERT INTO t(name, m) VALUES ('other', 1)"));
  at.commit(next);
  expect(at.alarms[0]?.detail).toMatch(
    /the columns of the table t were changed.*undone before the transaction commits/,
  );
  at.outside("ALTER TABLE t RENAME COLUMN m TO n");
  expect(at.commit(id(0))).toEqual([ok]);
  expect(at.rows("SELECT name, v, n FROM t WHERE id = 9")).toEqual([["new", "x", 5n]]);
});

test("a new column that has to be given a value keeps back inserts alone", () => {
  const columns = "id INTEGER PRIMARY KEY, name TEXT NOT NULL, v UNIQUE, n INTEGER, p REFERENCES p, more TEXT NOT NULL";
  const at = changed(anew(columns, "", ", more"), [insert, update]);
  expect(at.commit(id(0), id(1))).toMatchObject([{ outcome: "damaged" }, { outcome: "ok" }]);
  expect(at.rows("SELECT n, more FROM t WHERE id = 1")).toEqual([[5n, "given"]]);
});

test("a new unique index is locked for what was prepared before it", () => {
  const at = changed("CREATE UNIQUE INDEX i ON t(n)", [insert]);
  expect(voteOf(at.prepare(next, sql("INSERT INTO t(name, n) VALUES ('other', 5)")))).toBe("CONFLICT");
  // The triggers that refuse are renewed with a vote.
  expect(voteOf(at.prepare(last, sql("INSERT INTO log VALUES (1)")))).toBe("yes");
  expect(() => at.outside("INSERT INTO t(name, n) VALUES ('outside', 5)")).toThrow(/^Refused by nemcon/);
  expect(at.commit(id(0))).toEqual([ok]);
});

test("a parent is locked for what was prepared before the foreign key", () => {
  const columns = "id INTEGER PRIMARY KEY, name TEXT NOT NULL, v UNIQUE, n INTEGER REFERENCES p, p REFERENCES p";
  const work = "INSERT INTO t(id, name, n) VALUES (9, 'new', 2)";
  const at = changed(`DELETE FROM t; ${anew(columns)}`, [work]);
  expect(voteOf(at.prepare(next, sql("DELETE FROM p WHERE id = 2")))).toBe("CONFLICT");
  expect(at.commit(id(0))).toEqual([ok]);
});

test("an open transaction goes on in a table that has a column more", () => {
  const at = new Bench(schema);
  bench = at;
  at.work(id(1), 1, sql(update));
  at.outside("ALTER TABLE t ADD COLUMN more DEFAULT 'x'");
  expect(voteOf(at.work(id(1), 2, sql("UPDATE t SET more = more || n WHERE id = 1")))).toBe("ok");
  at.prepare(id(1), null);
  at.commit(id(1));
  expect(at.rows("SELECT n, more FROM t WHERE id = 1")).toEqual([[5n, "x5"]]);
});

describe("DROP COLUMN of a column that the guards compare", () => {
  const people = `CREATE TABLE team(id INTEGER PRIMARY KEY, code, label, n); CREATE UNIQUE INDEX code ON team(code); CREATE UNIQUE INDEX label ON team(label);
    CREATE TABLE person(id INTEGER PRIMARY KEY, mail UNIQUE, nick, a, b, team REFERENCES team, code REFERENCES team(code));
    CREATE UNIQUE INDEX nick ON person(nick); CREATE UNIQUE INDEX ab ON person(a, b);
    INSERT INTO team(id, code, label) VALUES (1, 'a', 'A'), (2, 'b', 'B')`;
  const work = "INSERT INTO person VALUES (1, 'mail', 'nick', 1, 2, 1, 'a')";
  const drops = {
    "with a unique index": "DROP INDEX nick; ALTER TABLE person DROP COLUMN nick",
    "in a unique index of two": "DROP INDEX ab; ALTER TABLE person DROP COLUMN b",
    "with a foreign key": "ALTER TABLE person DROP COLUMN team",
    "with a unique index, of a parent": "DROP INDEX label; ALTER TABLE team DROP COLUMN label",
    "on both sides of a foreign key":
      "ALTER TABLE person DROP COLUMN code; DROP INDEX code; ALTER TABLE team DROP COLUMN code",
  };

  describe.each(lives)("at a participant that is %s", (life) => {
    test.each(Object.entries(drops))("%s: it runs, and the rest of a prepared branch stays guarded", (_, script) => {
      const at = (bench = new Bench(people));
      const redo = redoOf(at.prepare(id(1), sql(work)));
      if (life !== "running") at.resource.close();
      at.outside(`BEGIN; ${script}; COMMIT`);
      for (const held of ["INSERT INTO person(id, mail) VALUES (9, 'mail')", "DELETE FROM team WHERE id = 1"])
        expect(() => at.outside(held)).toThrow(/^Refused by nemcon/);
      const free =
        "INSERT INTO person(id, mail) VALUES (9, 'other'); UPDATE team SET n = 1; DELETE FROM team WHERE id = 2";
      at.outside(free);
      if (life !== "running") at.restart({ [id(1)]: redo });
      expect(at.commit(id(1))).toEqual([ok]);
      const plain = openPlain([people, work, script, free].join(";"));
      const file = new SqliteDatabase(at.file, { readonly: true });
      expect(contents(file)).toEqual(contents(plain));
      file.close();
      plain.close();
    });
  });

  test("a branch whose parent's column is gone is kept for a person", () => {
    const at = (bench = new Bench(people));
    at.prepare(id(1), sql(work));
    at.outside("DROP INDEX code; ALTER TABLE team DROP COLUMN code");
    expect(at.commit(id(1))).toMatchObject([{ outcome: "damaged" }]);
  });

  test("a guard in another text, as an earlier release wrote it, is replaced at the start", () => {
    const at = (bench = new Bench(people));
    at.run(id(1), sql("SELECT * FROM person"));
    at.outside(`DROP TRIGGER nemcon_guard_after_insert_person;
      CREATE TRIGGER nemcon_guard_after_insert_person AFTER INSERT ON person WHEN NEW.nick IN (SELECT keys FROM nemcon_held) BEGIN SELECT 1; END`);
    at.restart();
    expect(() => at.outside(drops["with a unique index"])).not.toThrow();
  });
});

test("the list of tables that examples/recipes/schema-tools.md gives for schema tools lacks none", () => {
  const at = (bench = new Bench(""));
  createTables(at.journal);
  const page = readFileSync(new URL("../../../../../examples/recipes/schema-tools.md", import.meta.url), "utf8");
  const tables = at.rows("SELECT name FROM sqlite_schema WHERE type = 'table' AND name LIKE 'nemcon%'").flat();
  expect(page.match(/(?<=")nemcon_[a-z]+(?=",)/g)).toEqual(expect.arrayContaining(tables));
});
