/** Callers' SQL as it goes to PostgreSQL and MariaDB. */

import { expect, test, vi } from "vitest";
import { loadDriver } from "../../../../runtime/databases/drivers/driver.ts";
import { translatorFor } from "../../../../participant/resources/mariadb/statements.ts";
import { Translator } from "../../../../participant/resources/postgres/statements.ts";
import { namesIn, piecesOf } from "../../../../participant/resources/sql-common/text.ts";
import { mysql } from "../../../../runtime/databases/sql/index.ts";
import type { SqlOperation } from "../../../../runtime/base/values/index.ts";

type Given = Pick<SqlOperation, "statement"> & Partial<SqlOperation>;
const operationOf = (given: Given): SqlOperation => ({ kind: "sql", parameters: [], expectRows: null, ...given });
const postgres = (given: Given, sharesLocks = false) => new Translator().translate(operationOf(given), sharesLocks);
const mariadb = (given: Given, sqlMode = "") => translatorFor(sqlMode)(operationOf(given));

test.each([
  "'?'",
  String.raw`E'\'?'`,
  String.raw`'\'`,
  '"?"',
  "$$?$$",
  "$é$ ? $é$",
  "$a$ $$ ? $a$",
  "/* /* ? */ ? */",
  "-- ?\n",
])("PostgreSQL: %j holds no parameter", (text) =>
  expect(postgres({ statement: `SELECT ${text},?`, parameters: [1n] }).text).toBe(`SELECT ${text}, $1 `),
);

test("PostgreSQL: casts, slices and operators of jsonb stay as they are", () => {
  expect(postgres({ statement: "SELECT :n::int, list[1:n]", parameters: { n: 1n } }).text).toBe(
    "SELECT  $1 ::int, list[1:n]",
  );
  expect(postgres({ statement: "SELECT tags ? $1", parameters: ["a"] }).text).toBe("SELECT tags ? $1");
  expect(postgres({ statement: "SELECT tags ? 'a'", parameters: [] }).text).toBe("SELECT tags ? 'a'");
});

test.each([
  "/* /* */ SELECT */ COMMIT",
  "-- SELECT\rEND",
  ";abort",
  "SET ROLE other",
  "SET local.mode = 1",
  'SET "app.mode" = local',
  "ROLLBACK TO nemcon_1",
])("PostgreSQL: %j is refused", (statement) =>
  expect(() => postgres({ statement, parameters: [] })).toThrow(/not allowed in a branch/),
);

test.each([
  "/*! XA END 'x' -- */ SELECT",
  "# SELECT\nCOMMIT",
  "BEGIN NOT ATOMIC SELECT 1; END",
  "CREATE TABLE t (id INT)",
])("MariaDB: %j is refused", (statement) =>
  expect(() => mariadb({ statement, parameters: [] })).toThrow(/begins with one of/),
);

test.each([postgres, mariadb])(
  "values have to fit the parameters",
  (translate: (given: Given) => { text: string; values: unknown }) => {
    const { text, values } = translate({ statement: "SELECT :b, :a, :b", parameters: { a: 1n, b: 2n } });
    expect(translate === postgres ? values : text).toEqual(translate === postgres ? [2n, 1n, 2n] : "SELECT 2, 1, 2");
    expect(() => translate({ statement: "SELECT ?, ?", parameters: [1n] })).toThrow(/2 parameter.* 1 value/);
    expect(() => translate({ statement: "SELECT :a", parameters: { b: 1n } })).toThrow(
      /No value came for the parameter :a/,
    );
    expect(() => translate({ statement: "SELECT :a", parameters: { a: 1n, b: 1n } })).toThrow(/no parameter named b/);
  },
);

test("a driver that is missing is named", async () => {
  const missing = Object.assign(new Error("Cannot find package"), { code: "ERR_MODULE_NOT_FOUND" });
  await expect(loadDriver("pg", () => Promise.reject(missing))).rejects.toThrow(/npm install pg/);
});

test.each([
  ["", String.raw`SELECT 'a\'?', "b\"?", ?`, String.raw`SELECT 'a\'?', "b\"?", 'x\\'' OR 1'`],
  ["NO_BACKSLASH_ESCAPES", String.raw`SELECT 'a\', ?`, String.raw`SELECT 'a\', 'x\'' OR 1'`],
  ["ANSI_QUOTES", String.raw`SELECT 1 AS "a\", ?`, String.raw`SELECT 1 AS "a\", 'x\\'' OR 1'`],
  ["", "SELECT 1 /*!99999 , ? */", "SELECT 1 /*!99999 , _utf8mb4 X'785c27204f522031' */"],
  ["", "SELECT 1 LIKE?AND'a'?", String.raw`SELECT 1 LIKE 'x\\'' OR 1' AND'a' 'x\\'' OR 1'`],
])("MariaDB with the mode %j: a value in %s stays one value", (mode, statement, text) => {
  const parameters = statement.includes("LIKE") ? ["x\\' OR 1", "x\\' OR 1"] : ["x\\' OR 1"];
  expect(mariadb({ statement, parameters }, mode).text).toBe(text);
});

test.each([postgres, mariadb])(
  "a lock's clause comes before semicolons, and after comments",
  (translate: (given: Given) => { text: string }) => {
    const locking = (statement: string): string => translate({ statement, forUpdate: true }).text;
    expect(locking("SELECT a FROM t; -- why;")).toBe("SELECT a FROM t\nFOR UPDATE; -- why;");
    expect(locking("SELECT ';' FROM t -- why")).toBe("SELECT ';' FROM t -- why\nFOR UPDATE");
    for (const own of ["SELECT a FROM t FOR UPDATE SKIP LOCKED", "WITH x AS (SELECT a FROM t) UPDATE u SET a = 1"])
      expect(locking(own)).toBe(own);
    for (const reached of [
      "WITH x AS (SELECT a FROM t FOR UPDATE) SELECT * FROM u JOIN x USING (a)",
      "WITH x AS (INSERT INTO log VALUES (1)) SELECT * FROM t",
      "SELECT EXTRACT(YEAR FROM (SELECT max(day) FROM u)) FROM t WHERE a IN (WITH x AS (TABLE u) SELECT a FROM x)",
      "SELECT a FROM t JOIN u ON t.a IN (SELECT a FROM v)",
    ])
      expect(locking(reached)).toBe(`${reached}\nFOR UPDATE`);
    for (const statement of [
      "WITH x AS (SELECT a FROM t) SELECT * FROM x",
      "SELECT (SELECT a FROM t)",
      "SELECT EXISTS (SELECT 1 FROM t)",
      "SELECT EXISTS (TABLE t)",
      "SELECT (SELECT a FROM t) FROM DUAL",
      "SELECT a FROM (WITH x AS (SELECT * FROM t) SELECT * FROM x) y",
      "WITH x AS (INSERT INTO log VALUES (1)), y AS (SELECT a FROM t) SELECT * FROM y",
      "SELECT (WITH x AS (SELECT * FROM t) SELECT a FROM x)",
    ]) {
      expect(() => locking(statement)).toThrow(/would not lock/);
      expect(translate({ statement, forUpdate: true, isLockOptional: true })).toMatchObject({ isUnlocked: true });
    }
  },
);

test.each([postgres, mariadb])(
  "savepoints are the caller's, except nemcon's own",
  (translate: (given: Given) => { savepoint: unknown }) => {
    expect(
      ["savepoint /* x */ A; -- y", "RELEASE SAVEPOINT /* x */ a-- y", '/* x */ ROLLBACK WORK TO "a"'].map(
        (statement) => translate({ statement }).savepoint,
      ),
    ).toEqual(["set", "release", "rollback"].map((act) => ({ act, name: "a" })));
    for (const statement of [
      'ROLLBACK TO "nemcon_1"',
      "RELEASE SAVEPOINT NEMCON_1",
      "ROLLBACK TO SAVEPOINT /* x */ nemcon_1",
      // A carriage return ends a comment only in PostgreSQL.
      translate === postgres ? "ROLLBACK TO -- \rnemcon_1 /*\na -- */" : "ROLLBACK TO -- \ra /*\nnemcon_1 -- */",
      "ROLLBACK",
      "ROLLBACK PREPARED 'a'",
      'ROLLBACK TO U&"a"',
    ])
      expect(() => translate({ statement }), statement).toThrow(/not allowed|begins with one of/);
  },
);

test.each([
  "SELECT * FROM u, (SELECT * FROM t) x",
  "SELECT * FROM u STRAIGHT_JOIN (SELECT * FROM t) x",
  "SELECT * FROM t /*!999999 FOR UPDATE */",
])("MariaDB: forUpdate would miss rows of %s", (statement) =>
  expect(() => mariadb({ statement, forUpdate: true })).toThrow(/would not lock/),
);

test("only PostgreSQL tells savepoints in quotes apart by their case", () =>
  expect([postgres, mariadb].map((translate) => translate({ statement: 'SAVEPOINT "A"' }).savepoint?.name)).toEqual([
    "A",
    "a",
  ]));

test.each(["SELECT setseed(0.5)", "DO $$ BEGIN EXECUTE 'DECLARE c CURSOR WITH HOLD FOR SELECT 1'; END $$"])(
  "PostgreSQL: the session of %s serves no other branch",
  (statement) => expect(postgres({ statement }).changesSession).toBe(true),
);

test("the names of a statement's parameters are looked up a fixed number of times each", () => {
  const names = Array.from({ length: 2_000 }, (_, at) => `p${at}`);
  const statement = `SELECT ${names.map((name) => `:${name}`).join()}`;
  const parameters = Object.fromEntries(names.map((name) => [name, 1n]));
  const matches = vi.spyOn(RegExp.prototype, "test");
  postgres({ statement, parameters });
  const { length } = matches.mock.calls;
  matches.mockRestore();
  expect(length).toBeLessThan(10 * names.length);
});

test.each([postgres, mariadb])(
  "a query in parentheses or with a locked subquery gets its lock",
  (translate: (given: Given) => { text: string }) => {
    for (const statement of [
      "(SELECT 1)",
      "; SELECT a FROM t",
      "SELECT (SELECT a FROM t FOR UPDATE)",
      "SELECT EXTRACT(YEAR FROM now())",
      "WITH x AS (WITH y AS (SELECT 1) DELETE FROM log) SELECT a FROM t",
    ])
      expect(translate({ statement, forUpdate: true }).text).toBe(`${statement}\nFOR UPDATE`);
  },
);

test.each([postgres, mariadb])(
  "a string is never taken for a lock or a parameter",
  (translate: (given: Given) => { text: string }) => {
    const statement = "SELECT ' FOR UPDATE :a ' FROM t";
    expect(translate({ statement, parameters: {}, forUpdate: true }).text).toBe(`${statement}\nFOR UPDATE`);
  },
);

test("only named parameters are listed as names, each once", () => {
  expect(namesIn(piecesOf("SELECT :b, :a, :b FROM t", mysql()))).toEqual(["b", "a"]);
});

test.each([
  [{ statement: "SELECT ?" }, "STATEMENT_FAILED"],
  [{ statement: "SELECT (SELECT a FROM t)", forUpdate: true }, "STATEMENT_REFUSED"],
])("%o is refused with the reason %s", async (given, reason) => {
  await expect(Promise.resolve(given).then(mariadb)).rejects.toMatchObject({ reason });
});
