/** Finds the settings that a statement of PostgreSQL changes. */

import { isSymbol, isWord, listAt, nameOf, type Token } from "./tokens.ts";

/** A constant's text, the index of a parameter, or null for what an expression computes. */
type Argument = string | number | null;

/** A change as the text has it, before the parameters are known. */
export interface WrittenSetting {
  readonly name: Argument;
  readonly isLocal: Argument;
  readonly isReset: boolean;
}

export interface SettingChange {
  /** In lower case; null: an expression computes it. */
  readonly name: string | null;
  /** Whether it ends with the transaction; null: an expression computes that. */
  readonly isLocal: boolean | null;
  /** Whether the setting gets its default again. */
  readonly isReset: boolean;
}

/** Further calls of set_config in one statement count as computed, since each nested one costs a pass over the text. */
const MOST_CALLS = 256;

const ALIASES = new Map([
  ["time", "timezone"],
  ["schema", "search_path"],
  ["names", "client_encoding"],
  ["session", "session_authorization"],
  ["authorization", "session_authorization"],
  ["xml", "xmloption"],
]);

/** @param tokens of one statement, which may be in the body of a function */
export function settingsIn(tokens: readonly Token[]): WrittenSetting[] {
  let callsLeft = MOST_CALLS;
  return tokens.flatMap((token, at): WrittenSetting[] => {
    const next = tokens[at + 1];
    if (isSymbol(next, "(") && nameOf(token) === "set_config" && !isWord(tokens[0], "CREATE")) {
      callsLeft -= 1;
      const [name = null, , isLocal = null] = callsLeft < 0 ? [] : listAt(tokens, at + 2).items.map(argumentOf);
      return [{ name, isLocal, isReset: false }];
    }
    if (!isWord(token, "SET", "RESET")) return [];
    const isLocal = isWord(next, "LOCAL") && !isSymbol(tokens[at + 2], "=");
    if (!isLocal && (at > 0 || isWord(next, "CONSTRAINTS"))) return [];
    const name = nameAt(tokens, isLocal || isWord(next, "SESSION") ? at + 2 : at + 1);
    const isReset = token.value === "RESET" || isWord(tokens.at(-1), "DEFAULT", ...(name === "role" ? ["NONE"] : []));
    return [{ name, isLocal: String(isLocal), isReset }];
  });
}

/** @param values the statement's parameters */
export function settingChanges(written: readonly WrittenSetting[], values: readonly unknown[] = []): SettingChange[] {
  const textOf = (given: Argument): string | null => (typeof given === "number" ? String(values[given]) : given);
  return written.map((setting) => {
    const [name, isLocal] = [textOf(setting.name), textOf(setting.isLocal)];
    return {
      // Names are written into statements.
      name: name !== null && /^[\w$]+(\.[\w$]+)*$/.test(name) ? name.toLowerCase() : null,
      isLocal: isLocal === null ? null : /^(t|y|on|1)/i.test(isLocal),
      isReset: setting.isReset,
    };
  });
}

/** Such a setting changes how fast a statement runs, or whether it fails, and never its result. */
export function isHarmlessSetting(name: string): boolean {
  return /_(timeout|mem|cost)$|^(enable_|jit_)|^(jit|application_name|synchronous_commit|client_min_messages)$/.test(
    name,
  );
}

function nameAt(tokens: readonly Token[], from: number): string {
  let to = from + 1;
  while (isSymbol(tokens[to], ".")) to += 2;
  const name = tokens
    .slice(from, to)
    .map((token) => nameOf(token) ?? token.text)
    .join("");
  return ALIASES.get(name) ?? name;
}

function argumentOf([first, ...rest]: readonly Token[]): Argument {
  const isCast = rest.length === 2 && isSymbol(rest[0], "::");
  if (first === undefined || (rest.length > 0 && !isCast)) return null;
  if (first.kind === "parameter" && first.text.startsWith("$")) return Number(first.text.slice(1)) - 1;
  return first.kind === "string" || isWord(first, "TRUE", "FALSE") ? first.value : null;
}
