/** Values and errors between SQLite and Prisma. They are stored and reported as by Prisma's own adapters for SQLite. */

import type { Parameter, SqlValue } from "../../../../runtime/base/values/index.ts";
import { propertyOf } from "../../properties.ts";
import type { SqliteResult } from "../../routes/sqlite/statement.ts";

export type TimestampFormat = "iso8601" | "unixepoch-ms";

/** The numbers of Prisma's `ColumnType`. */
const types = {
  int32: 0,
  int64: 1,
  float: 2,
  double: 3,
  numeric: 4,
  boolean: 5,
  text: 7,
  date: 8,
  time: 9,
  dateTime: 10,
  json: 11,
  bytes: 13,
  someNumber: 128,
} as const;
type ColumnType = (typeof types)[keyof typeof types];

export interface PrismaRows {
  readonly columnNames: string[];
  readonly columnTypes: ColumnType[];
  readonly rows: unknown[][];
}

const DECLARED: readonly (readonly [RegExp, ColumnType])[] = [
  [/^((TINY|SMALL|MEDIUM)?INT|INT2|INTEGER|SERIAL)$/i, types.int32],
  [/^(BIGINT|INT8|UNSIGNED BIG INT)$/i, types.int64],
  [/^FLOAT$/i, types.float],
  [/^(REAL|NUMERIC|DOUBLE( PRECISION)?)$/i, types.double],
  [/^DECIMAL$/i, types.numeric],
  [/^BOOLEAN$/i, types.boolean],
  [/^DATE$/i, types.date],
  [/^TIME$/i, types.time],
  [/^(DATETIME|TIMESTAMP)$/i, types.dateTime],
  [/^JSONB$/i, types.json],
  [/^BLOB$/i, types.bytes],
];

export function prismaParameter(value: unknown, scalarType: string | undefined, format: TimestampFormat): Parameter {
  if (value === null) return null;
  if (scalarType === "datetime" || value instanceof Date) {
    const date = new Date(value as string | Date);
    return format === "iso8601" ? `${date.toISOString().slice(0, -1)}+00:00` : BigInt(date.getTime());
  }
  if (typeof value !== "string" && typeof value !== "number") return value as Parameter;
  if (scalarType === "bytes") return Buffer.from(String(value), "base64");
  if ((scalarType === "int" || scalarType === "bigint") && /^-?\d+$/.test(String(value))) return BigInt(value);
  return scalarType === "float" || scalarType === "decimal" ? Number(value) : value;
}

export function prismaRows({ columns, rows }: SqliteResult): PrismaRows {
  const columnTypes = columns.map(
    ({ type }, at) =>
      DECLARED.find(([names]) => names.test(type ?? ""))?.[1] ??
      typeOfValue(rows.find((row) => row[at] !== null)?.[at]),
  );
  return {
    columnNames: columns.map(({ name }) => name),
    columnTypes,
    rows: rows.map((row) => row.map((value, at) => prismaValue(value, columnTypes[at]))),
  };
}

function typeOfValue(value: SqlValue | undefined): ColumnType {
  if (typeof value === "object") return types.bytes;
  return typeof value === "bigint" ? types.int64 : typeof value === "number" ? types.someNumber : types.text;
}

function prismaValue(value: SqlValue, type: ColumnType | undefined): unknown {
  if (typeof value === "string" || value === null) return value;
  if (typeof value === "object") return Buffer.from(value);
  const number = Number(value);
  if (type === types.dateTime) return new Date(number).toISOString();
  if (typeof value === "bigint" && !Number.isSafeInteger(number)) return String(value);
  return type === types.int32 || type === types.int64 ? Math.trunc(number) : number;
}

/** Prisma knows an adapter's error by its name, and makes codes such as P2002 of its cause. */
export function prismaError(thrown: unknown): unknown {
  if (propertyOf(thrown, "name") !== "SqliteError") return thrown;
  const { code, message } = thrown as Error & { readonly code: string };
  const cause = { originalCode: code, originalMessage: message, ...kindOf(code, message) };
  return Object.assign(new Error(message, { cause }), { name: "DriverAdapterError" });
}

/** SQLite names tables and columns only in its message. */
function kindOf(code: string, message: string): object {
  const subject = /(?:: |column named )(.*)/.exec(message)?.[1] ?? "";
  const constraint = { fields: subject.split(", ").map((column) => column.replace(/.*\./, "")) };
  if (/_(UNIQUE|PRIMARYKEY)$/.test(code))
    return { kind: "UniqueConstraintViolation", constraint, table: /^([^,]*)\./.exec(subject)?.[1] };
  if (code.endsWith("_NOTNULL")) return { kind: "NullConstraintViolation", constraint };
  if (/_(FOREIGNKEY|TRIGGER)$/.test(code))
    return { kind: "ForeignKeyConstraintViolation", constraint: { foreignKey: {} } };
  if (message.startsWith("no such table")) return { kind: "TableDoesNotExist", table: subject };
  if (/no (such column|column named)/.test(message)) return { kind: "ColumnNotFound", column: subject };
  return { kind: "sqlite", extendedCode: 1, message };
}
