/**
 * Values to and from MariaDB. Parameters are written into the statement, as the driver's `query` and the server's own
 * client do: bound by the server, 1.5 would be a floating-point number, and 0.99 times it 1.4849999999999999.
 */

import type { FieldInfo } from "mariadb";
import { wallClockOf, type ParameterValue, type SqlValue } from "../../../runtime/base/values/index.ts";
import { Refusal } from "../../sql/refusal.ts";

/** How a text is written. backslashes: they escape. quotes: they do not. hex: as bytes, which can end no comment either. */
export type Quoting = "backslashes" | "quotes" | "hex";

/** @throws Refusal */
export function literalOf(value: ParameterValue, quoting: Quoting, isItem = false): string {
  if (value === null) return "NULL";
  if (typeof value === "string") return textOf(value, quoting);
  if (typeof value === "number") {
    if (!Number.isFinite(value)) throw refused(`MariaDB and MySQL have no number ${value}.`);
    return Number.isSafeInteger(value) ? `${value}e0` : String(value);
  }
  if (typeof value !== "object") return String(value);
  if (value instanceof Uint8Array) return `_binary X'${Buffer.from(value).toString("hex")}'`;
  switch (value.type) {
    case "decimal":
      return value.text;
    case "json":
      return textOf(value.text, quoting);
    case "timestamp": {
      const clock = wallClockOf(value.text);
      if (clock === null) throw refused("MariaDB and MySQL have no dates before the year 1.");
      return `'${clock}'`;
    }
    case "array": {
      const items = value.items.map((item) => literalOf(item, quoting, true)).join();
      return isItem ? `(${items})` : items;
    }
    default:
      return value satisfies never;
  }
}

/** Whether a parameter may be GeoJSON, which the driver sends as a geometry. */
export function isGeoJson(value: ParameterValue): boolean {
  if (typeof value !== "object" || value === null || value instanceof Uint8Array || value.type !== "json") return false;
  return /"type"\s*:\s*"((Multi)?(Point|LineString|Polygon)|GeometryCollection)"/.test(value.text);
}

/** Without a reference system, as the driver's. MariaDB skips the comment, and MySQL would assume the globe. */
export function geometryOf(literal: string): string {
  return `ST_GeomFromGeoJSON(${literal} /*!80000 , 1, 0 */)`;
}

function textOf(text: string, quoting: Quoting): string {
  if (quoting === "hex") return `_utf8mb4 X'${Buffer.from(text).toString("hex")}'`;
  return `'${text.replaceAll(quoting === "quotes" ? /'/g : /['\\]/g, "$&$&")}'`;
}

function refused(detail: string): Refusal {
  return new Refusal("STATEMENT_FAILED", detail);
}

/** By the numbers of the protocol; where there are two, the second is for bytes. */
const typeNames: Readonly<Record<number, string>> = {
  0: "DECIMAL",
  1: "TINYINT",
  2: "SMALLINT",
  3: "INT",
  4: "FLOAT",
  5: "DOUBLE",
  6: "NULL",
  7: "TIMESTAMP",
  8: "BIGINT",
  9: "MEDIUMINT",
  10: "DATE",
  11: "TIME",
  12: "DATETIME",
  13: "YEAR",
  15: "VARCHAR VARBINARY",
  16: "BIT",
  242: "VECTOR",
  245: "JSON",
  246: "DECIMAL",
  249: "TEXT BLOB",
  250: "TEXT BLOB",
  251: "TEXT BLOB",
  252: "TEXT BLOB",
  253: "VARCHAR VARBINARY",
  254: "CHAR BINARY",
  255: "GEOMETRY",
};
const flags = { enum: 256, set: 2_048 } as const;
const BINARY = 63;

export function typeOf(field: FieldInfo): string {
  // Early versions of the driver do not have this method.
  const column: Partial<Pick<FieldInfo, "isDataTypeFormatJson">> & { readonly dataTypeFormat?: string } = field;
  // The first releases of the driver have a property in place of the method.
  if (column.isDataTypeFormatJson?.() ?? column.dataTypeFormat === "json") return "JSON";
  if ((field.flags & flags.set) !== 0) return "SET";
  if ((field.flags & flags.enum) !== 0) return "ENUM";
  const [text = "UNKNOWN", bytes = text] = typeNames[field.columnType]?.split(" ") ?? [];
  return field.collation.index === BINARY ? bytes : text;
}

/** Types without an exact counterpart, such as DECIMAL, DATETIME and unsigned integers of 64 bits, are text. */
export function valueOf(value: unknown, type: string | undefined): SqlValue {
  if (typeof value === "number" && (type === "FLOAT" || type === "DOUBLE")) return value;
  if (typeof value === "number" || typeof value === "boolean") return BigInt(value);
  if (typeof value === "bigint") return BigInt.asIntN(64, value) === value ? value : String(value);
  if (value === null || typeof value === "string" || value instanceof Uint8Array) return value;
  if (Array.isArray(value) && type === "SET") return value.join();
  // For a geometry that is NULL the driver gives an object with nothing but the column's type.
  return type === "GEOMETRY" && Object.keys(value as object).length === 1 ? null : JSON.stringify(value);
}
