/**
 * Refuses values of the library's options that can't be honoured, for programs that no compiler has checked. An option
 * has the same kind of value in every call. Digits in a text, as from an environment variable, count as their number.
 */

import { checkFunction, invalidArgument } from "../../runtime/base/errors/index.ts";
import { LONGEST_TIMER_MS } from "../../runtime/base/timers/index.ts";

type Check = (value: unknown, what: string) => void;

function expecting(expected: string, isValid: (value: unknown) => boolean): Check {
  return (value, what) => {
    if (!isValid(value)) throw invalidArgument(what, expected, value);
  };
}

const positive = expecting("a number above 0", (value) => Number(value) > 0);
const count = expecting("a number that is not negative", (value) => Number(value) >= 0);
const wholeNumber = expecting("a whole number", (value) => Number.isInteger(Number(value)) && Number(value) >= 0);
const text = expecting("a text", (value) => typeof value === "string");
const list = expecting("a list of participants' names", Array.isArray);
const name = expecting("a participant's name", (value) => typeof value === "string" && value !== "");
const names: Check = (value, what) => {
  list(value, what);
  for (const [at, each] of (value as readonly unknown[]).entries()) name(each, `${what}[${at}]`);
};
// A text such as "false" would count as true.
const flag = expecting("true or false", (value) => typeof value !== "string" || /^(true|1|)$/i.test(value));
const timeout = expecting(
  `a number of milliseconds from 1 to ${LONGEST_TIMER_MS}`,
  (value) => typeof value === "number" && value > 0 && value <= LONGEST_TIMER_MS,
);

/** The other options are checked where they are used. */
const checks: ReadonlyMap<string, Check> = new Map(
  Object.entries({
    defaultTimeoutMs: timeout,
    inFlight: positive,
    keepMs: positive,
    ratio: count,
    reserve: count,
    attempts: count,
    atOnce: count,
    lanes: count,
    most: count,
    rows: wholeNumber,
    protocol: text,
    initiator: text,
    tickets: names,
    shared: names,
    retryConflicts: flag,
    forUpdate: flag,
    bigint: flag,
    last: flag,
    probe: flag,
    onFailure: checkFunction,
    onNotice: checkFunction,
  }),
);

/** @throws NemconError INVALID_REQUEST */
export function checkOptionValue(option: string, value: unknown): void {
  if (value !== undefined && value !== null) checks.get(option)?.(value, `The option ${option}`);
}
