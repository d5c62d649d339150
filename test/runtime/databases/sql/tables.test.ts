/** Which tables a statement reads, locks, writes and overwrites. */

import { expect, test } from "vitest";
import { factsOf } from "../../../../runtime/databases/sql/index.ts";
import { dialects, entries, LISTS } from "./entries.ts";

test.for(entries)("the tables of $sql", (entry) => {
  const facts = factsOf(entry.sql, dialects[entry.dialect ?? "postgres"]);
  for (const list of LISTS) expect(facts[list].toSorted(), list).toEqual(entry[list] ?? []);
  expect(facts.hasLockingClause).toBe(entry.locks !== undefined);
});

test.for([
  ["postgres", "SELECT FROM shop.order", { reads: ["order"] }],
  ["postgres", `SELECT 'FROM' a FROM "ORDER"`, { reads: ["order"] }],
  ["postgres", "SELECT FROM stock JOIN room ON a = ARRAY[b, c], booking", { reads: ["stock", "room", "booking"] }],
  ["postgres", "SELECT FROM room, (SELECT * FROM stock FOR UPDATE) s", { reads: ["room"], locks: ["stock"] }],
  ["postgres", "SELECT FROM stock s, room r FOR UPDATE OF s, r", { locks: ["stock", "room"] }],
  ["postgres", "SELECT lock, share, truncate, a FROM share", { reads: ["share"], locks: [], writes: [] }],
  ["postgres", "DO $$ BEGIN PERFORM 1 FROM stock; END $$", { reads: ["stock"] }],
  ["postgres", "DELETE FROM stock WHERE extract(year FROM day) = 1", { writes: ["stock"] }],
  ["postgres", "INSERT INTO stock VALUES (1) ON CONFLICT (id) DO UPDATE SET free = 1", { writes: ["stock"] }],
  ["postgres", "ALTER TABLE stock ADD FOREIGN KEY (a) REFERENCES room ON UPDATE CASCADE", { writes: [] }],
  ["postgres", "SHOW share", { writes: [] }],
  [
    "mysql",
    "SELECT truncate(a, 1), b INTO @kept FROM stock STRAIGHT_JOIN room",
    { reads: ["stock", "room"], writes: [] },
  ],
  ["mysql", "SELECT a FROM stock INTO @kept, @other", { reads: ["stock"], writes: [] }],
  ["mysql", "REPLACE stock VALUES (1)", { writes: ["stock"] }],
] as const)("in %s, keywords and names are told apart in %s", ([dialect, sql, facts]) => {
  expect(factsOf(sql, dialects[dialect])).toMatchObject(facts);
});

test.for([
  ["free = price * 2", true],
  ["free = abs($1)", true],
  ["free = excluded.free + 1", true],
  ["date = $1::date + 1", true],
  ["date = CAST($1 AS date) + 1", true],
  ["date = date($1)", true],
  ["stock = stock.price + 1", true],
  ["free = CASE WHEN id = 1 THEN -5 ELSE free END", true],
  ["free = CASE WHEN id = 1 THEN -5 ELSE stock.free END", true],
  ["sold = a IS DISTINCT FROM b, free = 1", true],
  ["free = CASE WHEN id = 1 THEN 5 ELSE free - 1 END", false],
  ["updated_at = stock.limit, free = 1", true],
  ["(free, version) = (free - 1, version + 1), updated_at = 'a'", false],
  ["sold = sold + 1, note = 'a'", true],
  ["sold = sold + 1, not_updated_at = 'a'", true],
  ["list[1] = other", false],
] as const)("PostgreSQL's SET %s overwrites: %s", ([assignments, overwrites]) => {
  const sql = `INSERT INTO stock VALUES (1) ON CONFLICT (id) DO UPDATE SET ${assignments}`;
  expect(factsOf(sql, dialects.postgres).overwrites).toEqual(overwrites ? ["stock"] : []);
});

test.for([
  ["mysql", "INSERT INTO stock VALUES (1) ON DUPLICATE KEY UPDATE free = VALUES(free) + 1"],
  ["mysql", "INSERT INTO stock VALUES (1) AS new ON DUPLICATE KEY UPDATE free = new.free + 1"],
  ["mysql", "INSERT INTO stock VALUES (1) ON DUPLICATE KEY UPDATE version = version + 1, free = 1"],
  ["mysql", "UPDATE stock SET stock.version = stock.version + 1, free = 1"],
  ["mysql", "UPDATE stock s SET s.free = s + 1"],
  [
    "postgres",
    "MERGE INTO stock USING room ON a WHEN MATCHED AND b THEN UPDATE SET free = free - 1 WHEN MATCHED THEN UPDATE SET free = 1",
  ],
] as const)("in %s, %s overwrites although it computes", ([dialect, sql]) => {
  expect(factsOf(sql, dialects[dialect]).overwrites).toEqual(["stock"]);
});
