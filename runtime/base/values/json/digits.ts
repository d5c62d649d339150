/**
 * Reads JSON without changing the value of a number. One that a double holds is a plain number, and is written again in its
 * shortest form, `1.50` as `1.5`. That must stay so, since such texts are in the hashes of keyed requests.
 */

/** Of ECMAScript 2026, which the compiler's library does not have yet. */
export const { rawJSON: rawJson } = JSON as typeof JSON & { readonly rawJSON: (text: string) => unknown };

/** An integer past 2^53, or a number that a double would round. JSON.stringify writes it with all its digits. */
export class LongNumber {
  readonly #digits: string;

  /** @param digits a number of JSON */
  constructor(digits: string) {
    this.#digits = digits;
  }

  /** Whether it is written with neither a point nor an exponent. */
  get isInteger(): boolean {
    return INTEGER.test(this.#digits);
  }

  /** Whether its writer had a double: it has an exponent, or is as C prints one with `%.17g`, or as JavaScript does. */
  get isDouble(): boolean {
    const digits = this.#digits;
    const double = Number(digits);
    return /e/i.test(digits) || digits === String(double) || normalOf(digits) === normalOf(double.toPrecision(17));
  }

  toString(): string {
    return this.#digits;
  }

  toJSON(): unknown {
    return rawJson(this.#digits);
  }
}

export type Json = null | boolean | number | LongNumber | string | readonly Json[] | { readonly [key: string]: Json };

const INTEGER = /^-?\d+$/;
/**
 * A double holds any 15 digits. A reviver makes parsing several times slower, so other texts go without one. Digits behind an
 * escaped quote and a colon are within a string, as the start time is in the state of a run.
 */
const MAY_BE_LONG = /\d(?<![\d.]\d|[^\\]\\":\d)[\d.]{15}|\d[eE][+-]?\d{3}/;

/** @throws SyntaxError */
export function parseJson(text: string): Json;
/** @param valueOf what stands for a long number @throws SyntaxError */
export function parseJson(text: string, valueOf: (long: LongNumber) => unknown): unknown;
export function parseJson(text: string, valueOf = (long: LongNumber): unknown => long): unknown {
  if (!MAY_BE_LONG.test(text)) return JSON.parse(text);
  return JSON.parse(text, (_key, item: unknown, { source = "" }: { readonly source?: string } = {}) =>
    typeof item === "number" && isLong(source, item) ? valueOf(new LongNumber(source)) : item,
  );
}

/** As JSON.stringify, and a bigint is written with its digits. @throws TypeError */
export function jsonOfProgram(value: unknown): string | undefined {
  try {
    return JSON.stringify(value);
  } catch {
    // A replacer makes every value several times slower.
    return JSON.stringify(value, (_key, item: unknown) => (typeof item === "bigint" ? rawJson(String(item)) : item));
  }
}

/**
 * JSON for a JavaScript program: a long integer is a bigint, unless JavaScript writes a number so.
 *
 * @param isAlways then too
 * @throws SyntaxError
 */
export function parseJsonForProgram(text: string, isAlways = false): unknown {
  return parseJson(text, (long) => {
    const digits = String(long);
    return long.isInteger && (isAlways || digits !== String(Number(digits))) ? BigInt(digits) : Number(digits);
  });
}

function isLong(source: string, double: number): boolean {
  if (INTEGER.test(source)) return !Number.isSafeInteger(double);
  return source !== String(double) && (!Number.isFinite(double) || normalOf(source) !== normalOf(String(double)));
}

/** The same text for all ways to write a number, without its sign. */
function normalOf(number: string): string {
  const [, whole = "", fraction = "", exponent = "0"] = /^-?(\d+)(?:\.(\d+))?(?:e(.+))?$/i.exec(number) ?? [];
  const digits = whole + fraction;
  const first = digits.search(/[1-9]/);
  if (first < 0) return "0";
  let end = digits.length;
  while (digits[end - 1] === "0") end -= 1;
  return `0.${digits.slice(first, end)}e${Number(exponent) + whole.length - first}`;
}
