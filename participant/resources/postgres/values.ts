/** Values to and from PostgreSQL, as node-postgres sends them. */

import type { ParameterValue, SqlValue } from "../../../runtime/base/values/index.ts";

/** Parameters are sent as text, or as bytes, and the server gives each the type that its place needs. */
export function parameterOf(value: ParameterValue): string | Buffer | null {
  if (value === null) return null;
  return value instanceof Uint8Array ? Buffer.from(value.buffer, value.byteOffset, value.length) : textOf(value);
}

function textOf(value: NonNullable<ParameterValue>): string {
  if (typeof value !== "object") return String(value);
  if (value instanceof Uint8Array) return `\\x${Buffer.from(value).toString("hex")}`;
  return value.type === "array" ? `{${value.items.map(itemOf).join()}}` : value.text;
}

function itemOf(item: ParameterValue): string {
  if (item === null) return "NULL";
  return typeof item === "object" && "items" in item ? textOf(item) : `"${textOf(item).replaceAll(/["\\]/g, "\\$&")}"`;
}

const types = { boolean: 16, bytea: 17, int8: 20, int2: 21, int4: 23, float4: 700, float8: 701 } as const;

/** Types without an exact counterpart, such as numeric and timestamp, stay text. */
export function valueOf(text: string | null, type: number): SqlValue {
  if (text === null) return null;
  switch (type) {
    case types.boolean:
      return text === "t" ? 1n : 0n;
    case types.bytea:
      return text.startsWith("\\x") ? Buffer.from(text.slice(2), "hex") : unescaped(text);
    case types.int2:
    case types.int4:
    case types.int8:
      return BigInt(text);
    case types.float4:
    case types.float8:
      return text === "NaN" ? text : Number(text);
    default:
      return text;
  }
}

/** Bytes under bytea_output = escape. */
function unescaped(text: string): Buffer {
  const letterOf = (_: string, code: string): string =>
    code === "\\" ? code : String.fromCodePoint(Number.parseInt(code, 8));
  return Buffer.from(text.replaceAll(/\\(\\|[0-7]{3})/g, letterOf), "latin1");
}
