/** Lock keys against SQLite's own comparison, and redo bytes against themselves. */

import SqliteDatabase from "better-sqlite3";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { valueKeyText, keysOf } from "../../../../participant/resources/sqlite/rows/keys.ts";
import { modes } from "../../../../participant/resources/sqlite/rows/locks.ts";
import { packRedo, type Redo, unpackRedo } from "../../../../participant/resources/sqlite/rows/redo.ts";
import { withoutForeignKeys } from "../../../../participant/resources/sqlite/prepare/bare-tables.ts";
import { tokensOf } from "../../../../participant/sql/tokens.ts";
import type { SqlValue } from "../../../../runtime/base/values/index.ts";
import { showResult } from "../../resources/sqlite/plain.ts";

const text = fc.oneof(
  fc.constantFrom("a", "A", "a ", "A  ", "a\0", "a\0b", "A\0c", "a\0bc", "ä", "Ä", "", " ", "\0", "\0 ", "K", "\u212A"),
  fc.string({ unit: "grapheme" }),
);
const value: fc.Arbitrary<SqlValue> = fc.oneof(
  fc.constantFrom<SqlValue>(
    1n,
    1,
    1.5,
    0n,
    0,
    -0,
    2n ** 53n + 1n,
    2 ** 53,
    2n ** 63n - 1n,
    2 ** 63,
    -(2n ** 63n),
    -(2 ** 63),
  ),
  fc.constantFrom<SqlValue>(Infinity, -Infinity, 1e300, "1", "i1", "t1"),
  fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
  fc.double({ noNaN: true }),
  text,
  fc.uint8Array({ maxLength: 4 }),
);

test.each(["BINARY", "NOCASE", "RTRIM"] as const)(
  "two values have one key exactly where SQLite finds them equal: %s",
  async (collation) => {
    const db = new SqliteDatabase(":memory:");
    const equal = db.prepare<[SqlValue, SqlValue], number>(`SELECT ? = ? COLLATE ${collation}`).pluck();
    const near = fc.oneof(
      fc.tuple(value, value),
      value.map((one): [SqlValue, SqlValue] => [one, one]),
      text.map((one): [SqlValue, SqlValue] => [one, one.toUpperCase()]),
      text.map((one): [SqlValue, SqlValue] => [one, `${one} `]),
      fc.integer().map((one): [SqlValue, SqlValue] => [BigInt(one), one]),
    );
    await fc.assert(
      fc.property(near, ([a, b]) => {
        expect(valueKeyText(a, collation) === valueKeyText(b, collation)).toBe(equal.get(a, b) === 1);
      }),
      { numRuns: 2000 },
    );
    db.close();
  },
);

test("keys of several values are apart where any of them is", async () => {
  await fc.assert(
    fc.property(
      fc.array(value, { minLength: 1, maxLength: 3 }),
      fc.array(value, { minLength: 1, maxLength: 3 }),
      (a, b) => {
        const each =
          a.length === b.length && a.every((one, at) => valueKeyText(one, "BINARY") === valueKeyText(b[at]!, "BINARY"));
        expect(keysOf(a, []) === keysOf(b, [])).toBe(each);
      },
    ),
  );
});

const image = fc.option(fc.array(fc.oneof(value, fc.constant(null)), { minLength: 1, maxLength: 4 }), { nil: null });
const redo: fc.Arbitrary<Redo> = fc.record({
  began: fc.nat(),
  rank: fc.nat(2),
  votedAtOnce: fc.boolean(),
  signatures: fc.constant(
    new Map([
      ["t", "[…]"],
      ["ü", "x"],
    ]),
  ),
  rows: fc.array(
    fc.record({
      table: fc.constantFrom("t", "ü"),
      key: fc.array(value, { minLength: 1, maxLength: 2 }),
      before: image,
      after: image,
    }),
  ),
  highValues: fc
    .dictionary(fc.string(), fc.bigInt({ min: 0n, max: 2n ** 63n - 1n }))
    .map((highValues) => new Map(Object.entries(highValues))),
  locks: fc.array(fc.record({ resource: text, mode: fc.constantFrom(...modes) })),
  own: fc.array(
    fc.oneof(
      fc.record({
        table: fc.constant("messages" as const),
        message: fc.record({ topic: text, key: text, body: text, delayMs: fc.nat() }),
      }),
      fc.record({
        table: fc.constant("cursors" as const),
        key: fc.record({ topic: text, consumer: text, lane: fc.nat() }),
        values: fc.option(fc.record({ position: fc.nat(), failures: fc.nat() }), { nil: null }),
      }),
    ),
  ),
});

test("redo comes back as it was packed", async () => {
  await fc.assert(
    fc.property(redo, (given) => {
      const back = unpackRedo(packRedo(given, given.locks, given, [], given.rank));
      expect(back.rank).toBe(given.rank);
      expect([...back.signatures]).toEqual([...given.signatures]);
      expect([...back.highValues]).toEqual([...given.highValues]);
      expect(back).toMatchObject({ locks: given.locks, began: given.began, votedAtOnce: given.votedAtOnce });
      expect(showResult(back.rows)).toBe(showResult(given.rows));
    }),
  );
});

test("redo cut short, or of another version, is unreadable", () => {
  const bytes = packRedo(
    {
      signatures: new Map([["t", "s"]]),
      rows: [{ table: "t", key: [1n], before: null, after: ["x"] }],
      highValues: new Map([["t", 3n]]),
    },
    [{ resource: "r", mode: "own" }],
    { began: 5, votedAtOnce: true },
  );
  for (let length = 0; length < bytes.length; length += 1)
    expect(() => unpackRedo(bytes.subarray(0, length))).toThrow(/wanted|past|items in/);
  expect(() => unpackRedo(Buffer.concat([Buffer.from([10]), bytes.subarray(1)]))).toThrow(/format 10.*newer/);
  expect(() => unpackRedo(Buffer.concat([Buffer.from([6]), bytes.subarray(1)]))).toThrow(/version 6/);
});

test.each([
  ["a INTEGER REFERENCES p", "a INTEGER"],
  ["a CONSTRAINT f REFERENCES p (x) ON DELETE SET NULL ON UPDATE NO ACTION NOT NULL", "a CONSTRAINT f NOT NULL"],
  ["a REFERENCES p MATCH FULL NOT DEFERRABLE INITIALLY IMMEDIATE UNIQUE", "a UNIQUE"],
  [
    "a, CONSTRAINT f FOREIGN KEY (a) REFERENCES p(x) DEFERRABLE INITIALLY DEFERRED, UNIQUE (a)",
    "a , CONSTRAINT f CHECK (1) , UNIQUE ( a )",
  ],
  ["a REFERENCES p ON DELETE CASCADE DEFAULT 'REFERENCES'", "a DEFAULT 'REFERENCES'"],
])("a schema without its references: %s", (columns, without) => {
  const bare = withoutForeignKeys(tokensOf(`CREATE TABLE t(${columns})`));
  expect(bare).toBe(`CREATE TABLE t ( ${without} )`);
  const db = new SqliteDatabase(":memory:");
  db.exec(bare);
  expect(db.pragma("foreign_key_list(t)")).toEqual([]);
  db.close();
});

test.each(["[a, [b, [c", ":a(:b(:c("])("%s is never closed, and is read as one token", (text) => {
  expect(tokensOf(`SELECT ${text}`).map((token) => token.text)).toEqual(["SELECT", text]);
});
