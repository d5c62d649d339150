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
  if (isSame(result, resultIn(json))) return json;
  const isResult = result instanceof Result;
  const field = isResult ? lostField(result.rows, "result.rows") : lostField(result, "result");
  if (field === null)
    return `${SERIALIZED}"${serialize(result).toString("base64")}"${isResult ? ',"isResult":true' : ""}}`;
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

/** A field that is undefined counts as a missing one. */
function isSame(first: unknown, repeat: unknown): boolean {
  if (![isPlainList, isPlain].some((is) => is(first) && is(repeat))) return isDeepStrictEqual(first, repeat);
  return Object.entries(first as object).every(([name, value]) => isSame(value, Reflect.get(repeat as object, name)));
}

/** @returns the path of the first value that the serializer would change; null: it keeps all */
function lostField(value: unknown, path: string): string | null {
  if (isPlainList(value) || isPlain(value)) {
    const fields = Object.entries(value as object).values();
    return fields.map(([name, each]) => lostField(each, `${path}.${name}`)).find((each) => each !== null) ?? null;
  }
  try {
    return isDeepStrictEqual(value, deserialize(serialize(value))) ? null : path;
  } catch {
    // It has a function, or an object of the runtime.
    return path;
  }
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
