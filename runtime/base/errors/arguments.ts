/** Checks what programs pass that no compiler has checked, before anything is begun. */

import { NemconError } from "./error.ts";

/** @throws NemconError INVALID_REQUEST unless the value is text with at least one character */
export function checkName(value: unknown, what: string): void {
  if (typeof value !== "string" || value === "") throw invalidArgument(what, "a text that is not empty", value);
  // Half of a surrogate pair would arrive as another character.
  if (!value.isWellFormed()) throw invalidArgument(what, "valid Unicode", value);
}

/** @throws NemconError INVALID_REQUEST unless the value is a number of milliseconds, or left out */
export function checkTime(value: unknown, what: string): void {
  if (value !== undefined && !(typeof value === "number" && value >= 0 && value <= Number.MAX_SAFE_INTEGER))
    throw invalidArgument(what, "a number of milliseconds", value);
}

/** @throws NemconError INVALID_REQUEST unless the value is a function */
export function checkFunction(value: unknown, what: string): void {
  if (typeof value !== "function") throw invalidArgument(what, "a function", value);
}

/** @throws NemconError INVALID_REQUEST unless the value is an array */
export function checkArray(value: unknown, what: string): void {
  if (!Array.isArray(value)) throw invalidArgument(what, "an array", value);
}

export function invalidArgument(what: string, expected: string, value: unknown): NemconError {
  const other = value === null || typeof value === "number" ? String(value) : typeof value;
  const got = typeof value === "string" ? JSON.stringify(value) : other;
  return new NemconError("INVALID_REQUEST", `${what} must be ${expected}, and is ${got}.`);
}

/** A command was given invalid arguments. */
export function usage(message: string): NemconError {
  return new NemconError("USAGE", message);
}
