/** Values that would change on their way to MariaDB or back, if they were written or read like their neighbours. */

import { expect, test } from "vitest";
import { isGeoJson, literalOf, valueOf } from "../../../../participant/resources/mariadb/values.ts";

test("numbers are written without quotes, and a text as bytes only where it could end a comment", () => {
  const values = [5n, true, { type: "decimal", text: "1.10" }, "*/"] as const;
  expect(values.map((value) => literalOf(value, "quotes"))).toEqual(["5", "true", "1.10", "'*/'"]);
  expect(literalOf("*/", "hex")).toBe("_utf8mb4 X'2a2f'");
});

test("a date that the server does not have is refused", () => {
  expect(() => literalOf({ type: "timestamp", text: "-000001-01-01T00:00:00.000Z" }, "quotes")).toThrow(
    "before the year 1",
  );
});

test("only a parameter of JSON is taken for a geometry", () => {
  const text = '{"type":"Point"}';
  expect([isGeoJson({ type: "json", text }), isGeoJson(text)]).toEqual([true, false]);
});

test("a large integer stays one, and parsed JSON is taken neither for a set nor for a missing geometry", () => {
  expect([valueOf(2n ** 62n, "BIGINT"), valueOf([1], "JSON"), valueOf({ a: 1 }, "JSON")]).toEqual([
    2n ** 62n,
    "[1]",
    '{"a":1}',
  ]);
});
