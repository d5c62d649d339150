/** Refuses options that the library does not have: with `idempotencyKey` for `key`, a request would have no key. */

import { NemconError, suggestion } from "../../runtime/base/errors/index.ts";
import { checkOptionValue } from "./option-values.ts";

/** What other libraries call the options. */
const otherNames: ReadonlyMap<string, string> = new Map([
  ["idempotencyKey", "key"],
  ["params", "parameters"],
  ["values", "parameters"],
  ["ca", "authority"],
  ["cert", "certificate"],
  ["retries", "attempts"],
]);

/**
 * @param owner what takes the options, such as `submit`
 * @param known the compiler keeps it complete
 * @param hint what to say if no name is close
 * @returns a function that throws INVALID_REQUEST for another name or a wrong value
 */
export function optionNames<Options extends object>(
  owner: string,
  known: Readonly<Record<keyof Options, true>>,
  hint: string = `It has ${Object.keys(known).join(", ")}.`,
): (options: Options | undefined) => void {
  return (options) => {
    if (options !== undefined && typeof options !== "object")
      throw new NemconError("INVALID_REQUEST", `${owner} takes an object, and not a ${typeof options}. ${hint}`);
    for (const name in options) {
      if (!Object.hasOwn(known, name)) {
        const meant = suggestion(otherNames.get(name) ?? name, Object.keys(known));
        const advice = meant === null ? hint : `Did you mean ${meant}?`;
        throw new NemconError("INVALID_REQUEST", `${owner} has no option ${name}. ${advice}`);
      }
      checkOptionValue(name, options[name]);
    }
  };
}
