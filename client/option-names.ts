/**
 * Warns of options that the library does not have: with `idempotencyKey` for `key`, a request would silently have no key.
 * It is no error, since programs may pass objects that have further fields.
 */

import { suggestion } from "../runtime/errors/index.ts";

/** What other libraries call the options. */
const otherNames: ReadonlyMap<string, string> = new Map([
  ["idempotencyKey", "key"],
  ["params", "parameters"],
  ["values", "parameters"],
  ["retries", "attempts"],
]);
/** An object with data for names must not fill the log, or the memory. */
const MOST_WARNINGS = 16;

/**
 * @param owner what takes the options, such as `submit`
 * @param known the compiler keeps it complete
 * @returns a function that warns once of each other name
 */
export function optionNames<Options extends object>(
  owner: string,
  known: Readonly<Record<keyof Options, true>>,
): (options: Options) => void {
  const names = Object.keys(known);
  const warned = new Set<string>();
  return (options) => {
    for (const name in options) {
      if (Object.hasOwn(known, name) || warned.has(name) || warned.size === MOST_WARNINGS) continue;
      warned.add(name);
      const meant = suggestion(otherNames.get(name) ?? name, names);
      const hint = meant === null ? `It has ${names.join(", ")}.` : `Did you mean ${meant}?`;
      process.emitWarning(`${owner} has no option ${name}, and ignores it. ${hint}`, {
        type: "NemconWarning",
        code: "NEMCON_UNKNOWN_OPTION",
      });
    }
  };
}
