/**
 * The result that is stored with an idempotency key (docs/use/keys.md). A repeat has to get what the first call got, so the
 * result is read back before the commit. It is JSON wherever that keeps it, which other languages and the console can read.
 */

import { isDeepStrictEqual } from "node:util";
import { deserialize, serialize } from "node:v8";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { parseJsonForProgram, Result } from "../../runtime/base/values/index.ts";

/** Begins a result in the form of V8's serializer, as base64. */
const SERIALIZED = '{"$nemcon":1,"v8":';

/** @param json the result as JSON @throws NemconError INVALID_REQUEST if a repeat would get something else */
export function storedForm(result: unknown, json: string): string {
  let field = differenceOf(result, resultIn(json), "result");
  if (field === null) return json;
  try {
    const text = `${SERIALIZED}"${serialize(result).toString("base64")}"${result instanceof Result ? ',"isResult":true' : ""}}`;
    field = differenceOf(result, resultIn(text), "result");
    if (field === null) return text;
  } catch {
    // It has a function or an object of the runtime, and the difference of its JSON is named.
  }
  throw new NemconError(
    "INVALID_REQUEST",
    `With a key the work's result is stored, and a repeat would get another ${field}. Return plain objects, arrays, dates, maps and bigints, and no instance of another class.`,
  );
}

export function resultIn(stored: string): unknown {
  const json = parseJsonForProgram(stored);
  if (!stored.startsWith(SERIALIZED)) return json;
  const { v8, isResult } = json as { readonly v8: string; readonly isResult?: true };
  const value: unknown = deserialize(Buffer.from(v8, "base64"));
  // Work that ends with a statement of its transaction returns that statement's result.
  return isResult ? Object.setPrototypeOf(value, Result.prototype) : value;
}

/** A field that is undefined counts as a missing one. @returns the path of the first difference; null: there is none */
function differenceOf(first: unknown, repeat: unknown, path: string): string | null {
  const isList = isPlainList(first) && isPlainList(repeat);
  if (!isList && !(isPlain(first) && isPlain(repeat))) return isDeepStrictEqual(first, repeat) ? null : path;
  for (const [name, value] of Object.entries(first as object)) {
    const field = differenceOf(value, Reflect.get(repeat as object, name), `${path}.${name}`);
    if (field !== null) return field;
  }
  return null;
}

/** Only the prototype of `Array` is itself an array, so an instance of a subclass is none. */
function isPlainList(value: unknown): boolean {
  return Array.isArray(value) && Array.isArray(Object.getPrototypeOf(value));
}

/** Under Jest, a test's `Object` is not that of Node. */
function isPlain(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}
