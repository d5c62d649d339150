/** A page of a user's table that can't be read: what needs it is refused, and everything else goes on. */

import { openSync, readFileSync, writeSync, closeSync } from "node:fs";
import { afterEach, expect, test } from "vitest";
import { Bench, id, redoOf, sql, type Sql, voteOf } from "./bench.ts";

const PAGE_BYTES = 4096;
let bench: Bench | null = null;
afterEach(() => {
  bench?.close();
  bench = null;
});

/** Two hundred rows of a page each. */
function rows(ways?: ConstructorParameters<typeof Bench>[1]): Bench {
  const at = new Bench(
    `CREATE TABLE item(id INTEGER PRIMARY KEY, name TEXT, body TEXT);
     WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 200)
     INSERT INTO item SELECT i, 'name-' || i || '.', hex(zeroblob(1800)) FROM n`,
    ways,
  );
  bench = at;
  return at;
}

/** Overwrites the head of the page with row 100, or of another one. */
function damage(at: Bench, find = (bytes: Buffer): number => bytes.indexOf("name-100.")): void {
  at.journal.pragma("wal_checkpoint(TRUNCATE)");
  const place = find(readFileSync(at.file));
  const file = openSync(at.file, "r+");
  writeSync(file, Buffer.alloc(64, 0xff), 0, 64, place - (place % PAGE_BYTES));
  closeSync(file);
}

test.each<[what: string, statement: Sql]>([
  ["a row by its key", "SELECT name FROM item WHERE id = 100"],
  ["an update of it", "UPDATE item SET name = 'x' WHERE id = 100"],
  ["its removal", "DELETE FROM item WHERE id = 100"],
  ["a scan", "SELECT count(name) FROM item WHERE name <> ''"],
  ["an update of all", "UPDATE item SET name = 'x'"],
])("%s is refused, and the next row is served", (_what, statement) => {
  for (const ways of ["cheapest", "alone"] as const) {
    const at = rows(ways);
    damage(at);
    at.restart();
    expect(voteOf(at.prepare(id(1), sql(statement)))).toBe("RESOURCE_FAILED");
    expect(at.work(id(2), 1, sql(statement))).toMatchObject({ ok: false, reason: "RESOURCE_FAILED" });
    at.abort(id(2));
    expect(voteOf(at.prepare(id(3), sql("UPDATE item SET name = 'whole' WHERE id = 7")))).toBe("yes");
    at.commit(id(3));
    expect(at.rows("SELECT name FROM item WHERE id = 7")).toEqual([["whole"]]);
    at.close();
    bench = null;
  }
});

test("a prepared branch whose page is damaged since can't follow its commit, and holds up nobody", () => {
  const at = rows();
  const redo = redoOf(at.prepare(id(1), sql("UPDATE item SET name = 'late' WHERE id = 100")));
  damage(at);
  at.restart({ [id(1)]: redo });
  expect(at.commit(id(1))).toMatchObject([
    { kind: "applied", outcome: "damaged", detail: expect.stringMatching(/page that can't be read/) },
  ]);
  expect(voteOf(at.prepare(id(2), sql("UPDATE item SET name = 'whole' WHERE id = 7")))).toBe("yes");
  expect(at.commit(id(2))).toEqual([{ kind: "applied", outcome: "ok" }]);
});

test("an index page that only the commit reads ends the process once, and not at each start", () => {
  const at = rows();
  at.journal.exec("CREATE INDEX by_name ON item(name, body)");
  damage(at, (bytes) => bytes.lastIndexOf("name-100."));
  at.restart();
  const redo = redoOf(at.prepare(id(1), sql("UPDATE item SET name = 'late' WHERE id = 100")));
  expect(() => at.commit(id(1))).toThrow(/malformed/);
  at.journal.exec("ROLLBACK");
  at.restart({ [id(1)]: redo });
  expect(at.commit(id(1))).toMatchObject([
    { kind: "applied", outcome: "damaged", detail: expect.stringMatching(/page that can't be read/) },
  ]);
  expect(voteOf(at.prepare(id(2), sql("UPDATE item SET body = 'whole' WHERE id = 7")))).toBe("yes");
});

test("an outside write that brings a damaged page to light raises an alarm that blames no writer", () => {
  const at = rows();
  const redo = redoOf(at.prepare(id(1), sql("UPDATE item SET name = 'late' WHERE id = 100")));
  damage(at);
  at.restart({ [id(1)]: redo });
  at.outside("UPDATE item SET name = 'outside' WHERE id = 8");
  expect(voteOf(at.prepare(id(2), sql("UPDATE item SET name = 'whole' WHERE id = 7")))).toBe("yes");
  expect(at.alarms).toMatchObject([{ detail: expect.stringMatching(/^What .* page that can't be read \(.*\)\.$/) }]);
});

test("a working branch whose page is found damaged is told so, and can't go on", () => {
  const at = rows();
  at.work(id(1), 1, sql("UPDATE item SET name = 'late' WHERE id = 100"));
  damage(at);
  at.outside("UPDATE item SET name = 'other' WHERE id = 7");
  const answer = at.work(id(1), 2, sql("SELECT name FROM item WHERE id = 7"));
  expect(answer).toMatchObject({ reason: "RESOURCE_FAILED", usable: false });
});
