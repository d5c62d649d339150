/** Values as JSON, and how deep JSON may be nested. */

import { parseJson, type Json } from "./digits.ts";
import { limits, type ParameterValue, type SqlValue } from "../values.ts";

/** Programs that read JSON by recursion would run out of stack where it is nested without a limit. */
export function isTooDeep(json: string): boolean {
  if (json.length <= limits.jsonDepth) return false;
  let depth = 0;
  let inText = false;
  for (let at = 0; at < json.length; at += 1) {
    const letter = json[at];
    if (inText) {
      if (letter === "\\") at += 1;
      else inText = letter !== '"';
    } else if (letter === '"') inText = true;
    else if (letter === "[" || letter === "{") {
      depth += 1;
      if (depth > limits.jsonDepth) return true;
    } else if (letter === "]" || letter === "}") depth -= 1;
  }
  return false;
}

export const TOO_DEEP = `the JSON is nested more than ${limits.jsonDepth} deep`;

/** A value as JSON, without loss (runtime/api/json.ts). */
export function valueToJson(value: SqlValue): Json {
  if (value === null || typeof value === "string") return value;
  if (typeof value === "bigint") {
    const small = Number(value);
    return Number.isSafeInteger(small) ? small : { integer: value.toString() };
  }
  if (typeof value === "number") {
    if (Object.is(value, -0)) return { real: "-0" };
    if (!Number.isFinite(value)) return { real: String(value) };
    return Number.isInteger(value) ? { real: value } : value;
  }
  return { blob: Buffer.from(value).toString("base64") };
}

/** A parameter for a reader that knows what type it expects: decimals and timestamps are their texts. */
export function parameterToJson(value: ParameterValue): Json {
  if (typeof value === "boolean") return value;
  if (value === null || typeof value !== "object" || value instanceof Uint8Array) return valueToJson(value);
  if (value.type === "array") return value.items.map(parameterToJson);
  return value.type === "json" ? parseJson(value.text) : value.text;
}

/** A parameter for a database's JSON functions, which know no `{"integer":"…"}`. */
export function parameterToJsonText(value: ParameterValue): string {
  if (typeof value === "bigint") return String(value);
  const isArray = typeof value === "object" && value !== null && "items" in value;
  return isArray ? `[${value.items.map(parameterToJsonText).join(",")}]` : JSON.stringify(parameterToJson(value));
}
