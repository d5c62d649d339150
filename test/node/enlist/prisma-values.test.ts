/** Values and errors between SQLite and Prisma. The numbers are those of Prisma's `ColumnType`. */

import { expect, test } from "vitest";
import { prismaError, prismaParameter, prismaRows } from "../../../node/enlist/adapters/sqlite/prisma-values.ts";
import type { SqlValue } from "../../../runtime/base/values/index.ts";

const column = (type: string | null, ...values: SqlValue[]) =>
  prismaRows({
    columns: [{ name: "a", type }],
    rows: values.map((value) => [value]),
    changes: 0,
    lastInsertRowid: "0",
  });
const at = new Date(1_700_000_000_123);

test("a parameter is stored by its type in Prisma's schema", () => {
  for (const [value, type, stored] of [
    [null, "datetime", null],
    [at, undefined, "2023-11-14T22:13:20.123+00:00"],
    [at.toISOString(), "datetime", "2023-11-14T22:13:20.123+00:00"],
    ["AP8=", "bytes", Buffer.of(0, 255)],
    [Uint8Array.of(1), "bytes", Uint8Array.of(1)],
    [12, "int", 12n],
    ["-9007199254740993", "bigint", -9_007_199_254_740_993n],
    [1.5, "int", 1.5],
    ["7", "decimal", 7],
    ["0.5", "float", 0.5],
    ["7", "string", "7"],
  ] as const)
    expect(prismaParameter(value, type, "iso8601")).toEqual(stored);
  expect(prismaParameter(at, "datetime", "unixepoch-ms")).toBe(1_700_000_000_123n);
});

test("a column has its declared type only if the whole name is known", () => {
  const declared = {
    int: 0,
    TINYINT: 0,
    BIGINT: 1,
    FLOAT: 2,
    DOUBLE: 3,
    "DOUBLE PRECISION": 3,
    DECIMAL: 4,
    BOOLEAN: 5,
    DATE: 8,
    TIME: 9,
    DATETIME: 10,
    JSONB: 11,
    BLOB: 13,
  };
  for (const [name, type] of Object.entries(declared))
    expect(
      [name, `x${name}`, `${name}x`].flatMap((each) => column(each).columnTypes),
      name,
    ).toEqual([type, 7, 7]);
});

test("an expression has the type of its first value, and no integer loses digits", () => {
  for (const [declared, value, type, read] of [
    [null, 1n, 1, 1],
    [null, 2n ** 60n, 1, "1152921504606846976"],
    [null, 1.5, 128, 1.5],
    [null, "1", 7, "1"],
    [null, Uint8Array.of(1), 13, Buffer.of(1)],
    ["INT", 1.5, 0, 1],
    ["BIGINT", 1.5, 1, 1],
    ["DATETIME", 1_700_000_000_123n, 10, at.toISOString()],
  ] as const)
    expect(column(declared, null, value)).toEqual({ columnNames: ["a"], columnTypes: [type], rows: [[null], [read]] });
});

test("SQLite's errors get the kinds from which Prisma makes its codes, and others stay", () => {
  for (const [code, message, cause] of [
    [
      "SQLITE_CONSTRAINT_UNIQUE",
      "UNIQUE constraint failed: item.id, item.n",
      { kind: "UniqueConstraintViolation", constraint: { fields: ["id", "n"] }, table: "item" },
    ],
    [
      "SQLITE_CONSTRAINT_UNIQUE",
      "UNIQUE constraint failed: index 'i'",
      { kind: "UniqueConstraintViolation", constraint: { fields: ["index 'i'"] } },
    ],
    [
      "SQLITE_CONSTRAINT_NOTNULL",
      "NOT NULL constraint failed: item.n",
      { kind: "NullConstraintViolation", constraint: { fields: ["n"] } },
    ],
    [
      "SQLITE_CONSTRAINT_FOREIGNKEY",
      "FOREIGN KEY constraint failed",
      { kind: "ForeignKeyConstraintViolation", constraint: { foreignKey: {} } },
    ],
    ["SQLITE_ERROR", "no such table: item", { kind: "TableDoesNotExist", table: "item" }],
    ["SQLITE_ERROR", "table item has no column named size", { kind: "ColumnNotFound", column: "size" }],
    ["SQLITE_ERROR", "overflow", { kind: "sqlite", extendedCode: 1, message: "overflow" }],
  ] as const) {
    const error = prismaError({ name: "SqliteError", code, message }) as Error;
    expect([error.name, error.cause]).toEqual([
      "DriverAdapterError",
      { originalCode: code, originalMessage: message, ...cause },
    ]);
  }
  const own = new Error("own");
  expect(prismaError(own)).toBe(own);
});
