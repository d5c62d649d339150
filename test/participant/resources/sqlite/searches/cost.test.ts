/** A statement pays for what it uses, and not for its branch's length or the schema's size. The cost is counted in calls of SQLite. */

import SqliteDatabase from "better-sqlite3";
import { expect, test, vi } from "vitest";
import { ChangeIndex } from "../../../../../participant/resources/sqlite/rows/change-index.ts";
import { noChanges } from "../../../../../participant/resources/sqlite/rows/redo.ts";
import { conditionOn } from "../../../../../participant/resources/sqlite/statements/conditions.ts";
import { readSchema } from "../../../../../participant/resources/sqlite/statements/schema.ts";
import { packWork } from "../../../../../runtime/base/values/index.ts";
import { describeAnswer, id, sql, voteOf } from "../bench.ts";
import { openBench } from "../open-bench.ts";

const SCHEMA = `CREATE TABLE sale (id INTEGER PRIMARY KEY AUTOINCREMENT, n INTEGER, edits INTEGER DEFAULT 0);
  CREATE TABLE item (id INTEGER PRIMARY KEY, sale INTEGER REFERENCES sale ON DELETE CASCADE, n CHECK (n > 0), twice AS (n * 2));
  CREATE TABLE tag (name TEXT PRIMARY KEY, n);
  CREATE TRIGGER stamp AFTER UPDATE ON sale BEGIN UPDATE sale SET edits = edits + 1 WHERE id = NEW.id; END;
  CREATE TRIGGER sum AFTER UPDATE ON item BEGIN UPDATE sale SET n = NEW.n WHERE id = NEW.sale; END;`;
const UNUSED = Array.from(
  { length: 30 },
  (_, at) => `CREATE TABLE unused_${at} (id PRIMARY KEY, up REFERENCES unused_0);`,
);
const SALE = "INSERT INTO sale (n) VALUES (?1)";
const ITEM = "INSERT INTO item (sale, n) VALUES (?1, 1)";

function callsOfSqlite(run: () => void): number {
  const db = new SqliteDatabase(":memory:");
  const statement = Object.getPrototypeOf(db.prepare("SELECT 1")) as SqliteDatabase.Statement;
  const database = Object.getPrototypeOf(db.close()) as SqliteDatabase.Database;
  const spies = [
    ...(["run", "get", "all", "iterate"] as const).map((method) => vi.spyOn(statement, method)),
    ...(["prepare", "exec", "pragma"] as const).map((method) => vi.spyOn(database, method)),
  ];
  try {
    run();
    return spies.reduce((sum, { mock }) => sum + mock.calls.length, 0);
  } finally {
    for (const spy of spies) spy.mockRestore();
  }
}

test.each([
  ["parents and children", [[SALE], [ITEM]]],
  ["a trigger that stamps its row", [[SALE], ["UPDATE sale SET n = 0 WHERE id = ?1"]]],
  ["a trigger that changes the parent", [[SALE], [ITEM], ["UPDATE item SET n = 2 WHERE id = ?1"]]],
  ["a join", [[SALE], [ITEM], ["SELECT * FROM item JOIN sale ON sale.id = item.sale WHERE item.id = ?1"]]],
  ["a cascade", [[SALE], [ITEM], ["INSERT INTO tag VALUES (?1, 0)"], ["DELETE FROM sale WHERE id = ?1"]]],
  ["upserts", Array.from({ length: 2 }, () => ["INSERT INTO tag VALUES (?1, 0) ON CONFLICT DO UPDATE SET n = n + 1"])],
  ["savepoints, and calls with several statements", [["SAVEPOINT a"], [SALE, ITEM], ["RELEASE a"]]],
])("the 40th round in a large schema costs what the 5th costs in a small one: %s", (_, calls) => {
  const costOfRound = (schema: string, last: number): number => {
    const bench = openBench(schema);
    const round = (number: number): void => {
      for (const call of calls) {
        const operations = sql(...call.map((text) => [text, text.includes("?") ? [BigInt(number)] : []] as const));
        expect(describeAnswer(bench.work(id(1), 1, operations))).toBe("ok");
      }
    };
    for (let number = 1; number < last; number += 1) round(number);
    return callsOfSqlite(() => round(last));
  };
  expect(costOfRound(SCHEMA + UNUSED.join(""), 40)).toBe(costOfRound(SCHEMA, 5));
});

test("a statement that searches for each of its rows does not compare every search with every earlier row", () => {
  const db = new SqliteDatabase(":memory:").exec("CREATE TABLE t (n INTEGER)");
  const schema = readSchema(db);
  db.close();
  const table = schema.tables.get("t")!;
  const numbers = Array.from({ length: 200 }, (_, at) => BigInt(at));
  const rows = numbers.map((n) => ({ table: "t", key: [n], before: null, after: [n] }));
  const earlier = ChangeIndex.of(schema, { ...noChanges, rows }).in(table);
  const found = (sign: "=" | "<", bounds: readonly bigint[]): number =>
    earlier.foundBy(bounds.map((bound) => ({ table, conditions: conditionOn(table, 0, sign, [bound]) }))).length;
  const half = numbers.slice(0, 100);
  // An equality looks its rows up, and a range looks at all rows.
  expect([found("=", half), found("<", [5n, 10n]), found("<", half)]).toEqual([100, 10, 200]);
});

test("a waiting call runs again only when its lock is free", () => {
  const bench = openBench(SCHEMA);
  let runs = 0;
  const insert = "INSERT INTO tag VALUES ('a', 0)";
  bench.define({
    tag: {
      run: (branch) => {
        runs += 1;
        branch.sql(insert);
      },
    },
  });
  bench.work(id(1), 1, sql(insert));
  const request = { act: "work", item: 1, work: packWork([{ kind: "call", name: "tag", arguments: {} }]) } as const;
  const ask = () => voteOf(bench.resource.execute([{ transaction: id(2), request, mayWait: true, began: 0 }])[0]!);
  expect([ask(), ask(), ask(), runs]).toEqual(["blocked", "blocked", "blocked", 1]);
  bench.abort(id(1));
  expect([ask(), runs]).toEqual(["ok", 2]);
});
