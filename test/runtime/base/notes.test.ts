/** Packing 5: what it adds arrives, and a reader of packing 4 still gets what it got. */

import { expect, test } from "vitest";
import { UnreadableBytes } from "../../../runtime/base/packing/index.ts";
import {
  decimal,
  inNameOrder,
  nativeReplyIn,
  nativeResult,
  packResults,
  packWork,
  toSqlOperation,
  unpackResults,
  unpackWork,
  type Parameters,
} from "../../../runtime/base/values/index.ts";

const workOf = (parameters: Parameters, forUpdate = false): Buffer =>
  packWork([toSqlOperation({ sql: "?", parameters, forUpdate })]);

test("booleans, typed values and whether a lock is required arrive", () => {
  const sql = toSqlOperation({
    sql: "?",
    parameters: [1, true, [false, [null, 1.5]], { a: 1 }, decimal("-1.50"), new Date(0)],
    forUpdate: true,
  });
  const work = [
    { kind: "call", name: "f", arguments: { b: false, a: 0n } },
    { ...sql, isLockOptional: true },
    sql,
  ] as const;
  expect(unpackWork(packWork(work)).operations).toEqual(work);
});

test.each([
  [
    [true, false],
    [1, 0],
  ],
  [
    { b: true, a: 7 },
    { b: 1, a: 7 },
  ],
])("%j is %j to an earlier release, and the same request under a key", (booleans, numbers) => {
  const [now, earlier] = [workOf(booleans), workOf(numbers)];
  expect(now.subarray(0, earlier.length)).toEqual(earlier);
  expect(Buffer.from(inNameOrder(now))).toEqual(Buffer.from(inNameOrder(earlier)));
});

test("the bytes of packing 5 stay as they are", () => {
  const [statement, notes] = [
    ["000100013f010003", "010100000000000000", "0803010900", "0503312e35"],
    ["01020100", "02020100"],
  ];
  expect(workOf([true, [false], decimal("1.5")], true).toString("hex")).toBe([...statement, ...notes].join(""));
});

test("types and missing locks follow the results, and a note of a later version is skipped", () => {
  const plain = { rowsAffected: 1, columns: ["n"], rows: [[1n]] };
  const results = [plain, { ...plain, types: ["int8"], unlocked: true }] as const;
  const [now, earlier] = [packResults(results), packResults([plain, plain])];
  expect(now.subarray(0, earlier.length)).toEqual(earlier);
  expect(unpackResults(Buffer.concat([now, Buffer.of(99, 1, 0)]))).toEqual(results);
});

test("a text that is not of its type is never written into a statement", () => {
  for (const type of ["decimal", "timestamp"] as const) {
    const parameters = [{ type, text: "1' OR 1" }];
    expect(() => unpackWork(packWork([{ kind: "sql", statement: "?", parameters, expectRows: null }]))).toThrow(
      UnreadableBytes,
    );
  }
});

const circle: Record<string, unknown> = {};
circle["self"] = circle;

test.each([[new Map()], [new Date(Number.NaN)], [decimal("1e3")], [[[[[[[[1]]]]]]]], [circle], [Promise.resolve()]])(
  "parameter %# has no meaning in SQL, and is refused by its number",
  (value) => expect(() => workOf([1, value])).toThrow(/^Parameter 2 of/),
);

test("a bigint in an object is written with its digits", () => {
  expect(workOf([{ id: 9_007_199_254_740_993n }]).toString()).toContain('{"id":9007199254740993}');
});

test("packing 7: a native statement is an ordinary one with a note, and the bytes of its reply stay", () => {
  const work = [{ ...toSqlOperation({ sql: "?" }), native: "execute" }] as const;
  expect(packWork(work)).toEqual(Buffer.concat([workOf([]), Buffer.of(5, 1, 2)]));
  expect(unpackWork(packWork(work)).operations).toEqual(work);
  const reply = { head: { database: "postgres", fields: [], tag: "" }, rows: [["a", null]] } as const;
  const bytes = Buffer.from(',{"database":"postgres","fields":[],"tag":""}\u0001\u0002\u0003\u0001a\0');
  expect(nativeResult(reply)).toEqual({ rowsAffected: 1, columns: ["nemcon.reply.1"], rows: [[bytes]] });
  expect(nativeReplyIn(nativeResult(reply))).toEqual(reply);
  expect(nativeReplyIn({ columns: ["ordinary"], rows: [[bytes]] })).toBeNull();
});
