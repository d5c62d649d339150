/** Work on different rows does not conflict, work on the same rows does, and what is not understood locks its table. */

import { afterAll, afterEach, expect, test } from "vitest";
import { MOST_SLICES } from "../../../../../participant/resources/sqlite/rows/locks.ts";
import { Bench, describeAnswer, id, redoOf, resultsOf, sql, voteOf } from "../bench.ts";
import { openBench } from "../open-bench.ts";

const bench = new Bench(`CREATE TABLE person (id INTEGER PRIMARY KEY, mail TEXT UNIQUE, n INTEGER);
  CREATE TABLE sale (id INTEGER PRIMARY KEY, person INTEGER REFERENCES person, day INTEGER, at DATETIME, n INTEGER);
  CREATE TABLE item (id INTEGER PRIMARY KEY, sale INTEGER REFERENCES sale ON DELETE CASCADE, n INTEGER);
  CREATE INDEX of_person ON sale (person); CREATE UNIQUE INDEX one_a_day ON sale (day) WHERE day > 0;
  CREATE TABLE tag (name TEXT PRIMARY KEY, n INTEGER); CREATE TABLE reply (id INTEGER PRIMARY KEY, up INTEGER REFERENCES reply);
  CREATE TABLE page (id INTEGER PRIMARY KEY, body TEXT, edits INTEGER); CREATE UNIQUE INDEX bodies ON page (lower(body));
  CREATE TABLE audit (page INTEGER); CREATE VIEW sales AS SELECT * FROM sale;
  CREATE TRIGGER edited AFTER UPDATE ON page BEGIN
    UPDATE page SET edits = edits + 1 WHERE id = NEW.id; INSERT INTO audit VALUES (NEW.id); END;
  INSERT INTO person VALUES (1, '1', 0), (2, '2', 0); INSERT INTO page VALUES (1, 'a', 0), (2, 'b', 0);
  INSERT INTO sale VALUES (1, 1, 15, '2027-01-15', 0), (2, 2, 25, '2027-02-15', 0); INSERT INTO item VALUES (1, 1, 0), (2, 2, 0)`);
afterEach(() => bench.abort(id(1), id(2)));
afterAll(() => bench.close());

const SALE = "UPDATE sale SET n = 1 WHERE id = #";
const ITEM = "UPDATE item SET n = 1 WHERE id = #";
const PERSON = "UPDATE person SET n = 1 WHERE id = #";

/** Runs each statement as a call of its own, with this number in place of `#`. */
function work(transaction: number, statements: string, number = transaction): string {
  const answers = statements
    .split("; ")
    .map((text) => bench.work(id(transaction), 1, sql(text.replaceAll("#", String(number)))));
  return answers.map(describeAnswer).find((answer) => answer !== "ok") ?? "ok";
}

test.each([
  ["SELECT * FROM `main`.`sale` WHERE (`main`.`sale`.`id` = # AND 1=1) LIMIT 1 OFFSET 0", SALE],
  [
    'SELECT DISTINCT "d"."i" FROM (SELECT "S"."id" AS "i" FROM "sale" "S" WHERE (("S"."id" IN (#, 1#)))) "d" ORDER BY 1',
    SALE,
  ],
  ["SELECT * FROM sale WHERE id = '#'", SALE],
  ["SELECT * FROM sale WHERE rowid > # - 1 AND rowid BETWEEN # AND #.5", SALE],
  ["SELECT * FROM person WHERE mail = #", PERSON],
  ["SELECT count(*) FROM sale WHERE person = # GROUP BY day HAVING 1 OR 0", "INSERT INTO sale (person) VALUES (#)"],
  ["SELECT * FROM sale WHERE day BETWEEN #0 AND #9 AND n IS DISTINCT FROM 5", SALE],
  ["SELECT * FROM sale WHERE at >= '2027-0#-01' AND '2027-0#-28' > at", SALE],
  ["SELECT EXISTS (SELECT 1 FROM sale AS s, json_each('[1]') WHERE person = #)", SALE],
  ["SELECT * FROM sale s LEFT OUTER JOIN item i ON i.sale = s.id WHERE s.id = #", ITEM],
  [
    "SELECT * FROM person p CROSS JOIN sale s INNER JOIN item i ON i.sale = s.id AND p.id = s.person WHERE i.id = #",
    PERSON,
  ],
  ["SELECT * FROM item i, sale s WHERE i.sale = s.id AND person = #", ITEM],
  [
    "SELECT (SELECT json_group_array(n) FROM (SELECT * FROM item i WHERE i.sale = s.id LIMIT 5)) FROM sale s WHERE id = #",
    ITEM,
  ],
  ["UPDATE OR ABORT item SET n = 2 FROM sale WHERE sale.id = item.sale AND sale.id = # RETURNING 1", SALE],
  ["INSERT INTO tag SELECT id, n FROM sale WHERE person = # ON CONFLICT DO UPDATE SET n = 1 OR 0", SALE],
  ["INSERT OR IGNORE INTO person (mail) VALUES ('#')", PERSON],
  ["REPLACE INTO sale (id, n) VALUES (#, 1)", "INSERT INTO item (sale) VALUES (#)"],
  ["INSERT OR IGNORE INTO item (sale) VALUES (#)", "DELETE FROM sale WHERE id = #"],
  ["UPDATE sale SET day = #0 WHERE id = #", "INSERT INTO sale (day) VALUES (#0)"],
  ["UPDATE page SET edits = 5 WHERE id = #", "UPDATE page SET edits = 6 WHERE id = #"],
])("%s keeps away only the changes of its own rows", (search, change) => {
  expect([work(1, search), work(2, change)]).toEqual(["ok", "ok"]);
  expect(work(2, change, 1)).toMatch(/^CONFLICT/);
});

test.each([
  "INSERT INTO sale (person) VALUES (1); INSERT INTO item (sale) VALUES (last_insert_rowid()); DELETE FROM item WHERE sale = 9",
  "INSERT INTO item VALUES (NULL, 1, 0), (NULL, 1, 1)",
  "INSERT INTO item (sale, n) SELECT 1 AS sale, 0 AS n UNION ALL SELECT 1 AS sale, (1) WHERE true ON CONFLICT DO NOTHING",
  "INSERT INTO reply DEFAULT VALUES RETURNING id",
  "INSERT INTO main.reply AS r (up) VALUES (NULL), (NULL)",
  "INSERT INTO tag VALUES ('#', 0) ON CONFLICT (name) DO UPDATE SET n = n + 1",
  "REPLACE INTO tag (name) VALUES ('#'); DELETE FROM tag WHERE name = '#'",
])("two branches get rowids of their own: %s", (statements) => {
  expect([work(1, statements), work(2, statements)]).toEqual(["ok", "ok"]);
});

test.each([
  "SELECT * FROM sale WHERE id = 1 OR day = 15",
  "SELECT * FROM sale WHERE day IS NULL",
  "SELECT * FROM sale WHERE id = '1.0'",
  "SELECT * FROM sale WHERE id IN (1) IS FALSE",
  "SELECT * FROM sale WHERE day BETWEEN 30 AND 40 IS FALSE",
  "SELECT * FROM sale WHERE CASE WHEN 1 AND id = 1 AND 1 THEN 0 ELSE 1 END",
  "SELECT * FROM sale WHERE (SELECT 1 FROM item WHERE 1 AND id = 1)",
  "SELECT * FROM sale, sales WHERE sale.id = 1",
  "SELECT * FROM sale, 'sale' s WHERE sale.id = 1",
  "SELECT * FROM sale, (sale s JOIN item) WHERE sale.id = 1",
  "SELECT * FROM sale a, sale b WHERE a.id = 1",
  "SELECT * FROM sale WHERE id = 1 AND (1, 1, 1, 1, 1) IN sale",
  "SELECT * FROM sale LEFT JOIN item ON sale.id = 1",
  "SELECT * FROM item RIGHT JOIN sale ON sale.id = 1",
  "SELECT * FROM sale JOIN item USING (n) WHERE n = 7",
  "SELECT * FROM sale s JOIN person p ON s.id = p.mail WHERE p.id = 1",
  "SELECT * FROM sale s JOIN person p ON s.id > p.id WHERE p.id = 1",
  "SELECT * FROM sale, (SELECT 1 AS rowid) WHERE rowid = 1",
  "SELECT (SELECT s.n FROM sale s, (SELECT 2 AS id) p WHERE s.id = p.id) FROM person p WHERE p.id = 1",
  "WITH item AS (SELECT 2 AS id, 2 AS n) SELECT * FROM item JOIN sale ON sale.id = item.n WHERE item.id = 2",
  "SELECT json('{' || n) FROM sale WHERE person = 1",
  "UPDATE OR IGNORE sale SET day = 25 WHERE id = 1",
])("%s locks the whole table", (search) => {
  work(1, search);
  expect(work(2, SALE)).toMatch(/^CONFLICT: the table sale /);
});

test("a conflict names the columns of the search, and none of its values", () => {
  work(1, "SELECT * FROM sale WHERE person = 2 AND day > 20");
  expect(work(2, SALE)).toMatch(/^CONFLICT: the part of sale that was searched by person, day is locked/);
});

test("a value that a row had only within a call stays locked", () => {
  bench.work(id(1), 1, sql(...["x", "y"].map((mail) => `UPDATE person SET mail = '${mail}' WHERE id = 1`)));
  expect(work(2, "INSERT INTO person (mail) VALUES ('x')")).toMatch(/^CONFLICT/);
});

test("the unique value of a row that a call has inserted and deleted stays locked", () => {
  bench.work(id(1), 1, sql("INSERT INTO tag VALUES ('x', 7)", "DELETE FROM tag WHERE n = 7"));
  expect(work(2, "INSERT INTO tag VALUES ('x', 0)")).toMatch(/^CONFLICT/);
});

test.each(["REPLACE INTO owner VALUES (1, 'x')", "UPDATE OR REPLACE owner SET id = 1 WHERE id = 2"])(
  "a parent that is replaced without recursive triggers gets no new child: %s",
  (replace) => {
    const unseen = openBench(
      `CREATE TABLE owner (id INTEGER PRIMARY KEY, name); INSERT INTO owner VALUES (1, 'a'), (2, 'b');
      CREATE TABLE pet (owner INTEGER REFERENCES owner ON DELETE CASCADE);
      CREATE TRIGGER added AFTER INSERT ON owner BEGIN SELECT 1; END;
      CREATE TRIGGER changed AFTER UPDATE ON owner BEGIN SELECT 1; END`,
      { recursiveTriggers: "off" },
    );
    expect(voteOf(unseen.work(id(1), 1, sql(replace)))).toBe("ok");
    expect(voteOf(unseen.work(id(2), 1, sql("INSERT INTO pet VALUES (1)")))).toBe("CONFLICT");
  },
);

test.each([
  ["person = 2", "ok"],
  ["person > 1", "ok"],
  ["person >= 1", "CONFLICT"],
  ["day = 2", "CONFLICT"],
])("beside a search for an update by person = 1, one by %s gives %s", (condition, answer) => {
  const search = (where: string) => [{ ...sql(`SELECT * FROM sale WHERE ${where}`)[0]!, forUpdate: true }];
  for (const [first, second] of [
    ["person = 1", condition],
    [condition, "person = 1"],
  ] as const) {
    bench.work(id(1), 1, search(first));
    expect(voteOf(bench.work(id(2), 1, search(second)))).toBe(answer);
    bench.abort(id(1), id(2));
  }
});

test("forUpdate locks what its own statement reads, and neither parents nor the reads of other statements", () => {
  const call = (number: number) => [
    ...sql("SELECT * FROM person WHERE id = 1"),
    ...sql(`SELECT * FROM sale WHERE id = ${number}`, "INSERT OR IGNORE INTO item (sale) VALUES (1)").map(
      (operation) => ({ ...operation, forUpdate: true }),
    ),
  ];
  expect([1, 2].map((number) => describeAnswer(bench.work(id(number), 1, call(number))))).toEqual(["ok", "ok"]);
  expect(work(2, "SELECT * FROM sale WHERE id = 1")).toMatch(/^CONFLICT/);
});

test("a branch with very many changes locks their whole table", () => {
  work(1, `WITH n AS (SELECT 1 UNION ALL SELECT 1 FROM n LIMIT ${MOST_SLICES + 1}) INSERT INTO audit SELECT 1 FROM n`);
  expect(work(2, "SELECT * FROM audit WHERE page = 2")).toMatch(/^CONFLICT/);
});

test("a search and a change beside it come back after a restart", () => {
  const search = bench.prepareHolding(id(1), sql("SELECT n FROM sale WHERE person = 1"));
  const redo = { [id(1)]: redoOf(search), [id(2)]: redoOf(bench.prepare(id(2), sql(SALE.replace("#", "2")))) };
  expect(resultsOf(search)[0]?.rows).toEqual([[0n]]);
  expect(Object.values(redo).map(([version]) => version)).toEqual([9, 9]);
  bench.restart(redo);
  expect(work(3, SALE, 1)).toMatch(/^CONFLICT/);
});
