/** Parameters as SQLite stores them, at a participant and on a service's own connection. */

import { parameterToJsonText } from "../json/values.ts";
import type { ParameterValue, SqlValue } from "../values.ts";

export function isSqliteValue(value: ParameterValue): value is SqlValue {
  return typeof value === "object" ? value === null || value instanceof Uint8Array : typeof value !== "boolean";
}

/** What SQLite makes of the same value in a statement's text; an array is JSON, for json_each. @throws the refusal */
export function toSqliteValue(value: ParameterValue, refusal: (why: string) => Error): SqlValue {
  if (isSqliteValue(value)) return value;
  if (typeof value === "boolean") return BigInt(value);
  switch (value.type) {
    case "array":
      return parameterToJsonText(value);
    case "json":
      return value.text;
    case "decimal": {
      const whole = value.text.includes(".") ? null : BigInt(value.text);
      return whole !== null && BigInt.asIntN(64, whole) === whole ? whole : Number(value.text);
    }
    case "timestamp":
      throw refusal(
        "SQLite has no type for dates. Send the text or the number that the column holds, such as date.toISOString().",
      );
    default:
      return value satisfies never;
  }
}
