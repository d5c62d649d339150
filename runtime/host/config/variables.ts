/** `${VARIABLE}` in the values of a file. It is replaced after parsing, so a variable's text is never read as YAML. */

import { fromText } from "./environment.ts";
import type { Key } from "./keys.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

const REFERENCE = /\$\$\{|\$\{([A-Za-z_]\w*)(?::-([^}]*))?\}/g;

/** The variables that a value names. */
export function variablesIn(written: unknown): string[] {
  if (typeof written !== "string") return Array.isArray(written) ? written.flatMap(variablesIn) : [];
  return [...written.matchAll(REFERENCE)].flatMap(([, name]) => name ?? []);
}

/**
 * What a value of a file means, with its variables and its unit.
 *
 * @param key undefined: it is a text
 * @param onUnset gets a message for each variable that is not set
 */
export function meaningOf(
  written: unknown,
  key: Pick<Key, "name" | "kind"> | undefined,
  environment: Environment,
  onUnset: (message: string) => void,
): unknown {
  if (Array.isArray(written)) return written.map((item) => meaningOf(item, undefined, environment, onUnset));
  if (typeof written !== "string") return written;
  const text = written.replaceAll(REFERENCE, (whole, name?: string, otherwise?: string) => {
    if (name === undefined) return "${";
    const value = Object.hasOwn(environment, name) ? environment[name] : undefined;
    if (otherwise !== undefined) return value || otherwise;
    if (value === undefined) onUnset(`the variable ${name} is not set; for the text ${whole} itself, write $${whole}`);
    return value ?? whole;
  });
  // YAML has its own form for lists, which a variable can't use. Templates put numbers into quotes.
  const isConverted = text !== written || key?.kind === "number";
  return key !== undefined && isConverted ? fromText(key, text) : text;
}
