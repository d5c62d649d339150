/** The bytes of a log's row, and which of them a follower refuses. */

import { crc32 } from "node:zlib";
import { expect, test } from "vitest";
import { BodyWriter, readBody, type Change } from "../../../../runtime/journal/shared/body.ts";

function bodyOf(changes: readonly Change[], writer = new BodyWriter()): Buffer {
  for (const change of changes) writer.add(change);
  return writer.take();
}

function checked(hex: string): Buffer {
  const body = Buffer.from(`${hex}00000000`, "hex");
  body.writeUInt32LE(crc32(body.subarray(0, -4)), body.length - 4);
  return body;
}

const creating = (sql: string): Buffer => bodyOf([{ kind: "create", name: "x", sql }]);

test("changes are stored in format 1, and each body can be read without the one before", () => {
  const changes: Change[] = [
    { kind: "create", name: "i", sql: "CREATE INDEX nemcon_it ON t" },
    { kind: "put", table: "t", cells: [null, -2n, 0.5, Buffer.of(7)] },
    { kind: "remove", table: "t", cells: [1n] },
  ];
  const writer = new BodyWriter();
  const body = bodyOf(changes, writer);
  expect(body.toString("hex")).toBe(
    "010001691b43524541544520494e444558206e656d636f6e5f6974204f4e207401017402040001feffffffffffffff02000000000000e03f0301070301010100000000000000601f50f5",
  );
  expect(readBody(bodyOf(changes, writer), "")).toEqual(changes);
});

test("a body without changes is empty", () => {
  expect([bodyOf([]).length, readBody(Buffer.alloc(0), "")]).toEqual([0, []]);
});

test.each([
  ["a wrong checksum", () => Buffer.from("0100000000", "hex")],
  ["less than a checksum", () => Buffer.of(1)],
  [
    "an unknown kind of change",
    () => checked(`0109${creating("CREATE TABLE nemcon_t (a)").toString("hex").slice(4, -8)}`),
  ],
  ["an unknown last change", () => checked("0109")],
  ["an unknown type of value", () => checked("0102010900")],
  ["an unknown last value", () => checked("01020109")],
  ["a table that is not nemcon's", () => creating("CREATE TABLE other (a)")],
  ["a table that a query fills", () => creating("CREATE TABLE nemcon_t AS SELECT 1")],
  ["another statement", () => creating("VACUUM -- CREATE TABLE nemcon_t (a)")],
])("a body with %s is damaged", (_, body) => {
  expect(() => readBody(body(), "")).toThrow(expect.objectContaining({ reason: "JOURNAL_DAMAGED" }));
});

test("a body in a later format is refused as newer, and not as damaged", () => {
  expect(() => readBody(checked("03"), "")).toThrow(expect.objectContaining({ reason: "JOURNAL_FORMAT" }));
});
