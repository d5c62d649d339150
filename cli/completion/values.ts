/** The values that completion offers for an option or an argument. */

import type { Argument, Command, Option } from "commander";

/** Types and not interfaces, so that they are JSON to the compiler. */
export type Candidate = { readonly word: string; readonly description: string };

/** Files and directories are left to the shell, which knows how to quote and expand them. */
export type Offer =
  | { readonly kind: "words"; readonly candidates: readonly Candidate[] }
  | { readonly kind: "files" | "directories" };

export const NOTHING: Offer = { kind: "words", candidates: [] };

/** By the name that the help gives a value, as in `--out <file>`. */
const paths: ReadonlyMap<string, Offer> = new Map([
  ["file", { kind: "files" }],
  ["database", { kind: "files" }],
  ["command", { kind: "files" }],
  ["directory", { kind: "directories" }],
]);

export function valuesOfArgument(argument: Argument): Offer {
  return argument.argChoices === undefined ? (paths.get(argument.name()) ?? NOTHING) : wordsOf(argument.argChoices);
}

/** @param typed the beginning of the value */
export async function valuesOfOption(command: Command, option: Option, typed: string): Promise<Offer> {
  const { argChoices, flags, description } = option;
  const choices = argChoices ?? (await choicesCheckedLater(command, option, typed));
  if (choices !== null) return wordsOf(choices);
  const path = paths.get(/[<[](\w+)/.exec(flags)?.[1] ?? "");
  // The flag of a configuration key is named after the key, and only its description says that it takes a file.
  const isFile = /\b(YAML|PEM|\.sql|A) file\b|participant's database$/.test(description);
  return isFile ? { kind: "files" } : (path ?? NOTHING);
}

/** Choices that commander does not know, since the command or a server checks them, with better messages. */
export async function choicesCheckedLater(
  command: Command,
  { long, description }: Option,
  typed: string,
): Promise<readonly string[] | null> {
  switch (`${command.name()} ${long}`) {
    case "submit --protocol":
    case "begin --protocol":
      return Object.keys((await import("../../protocols/index.ts")).protocols);
    case "compare --protocols":
      return nextInList((await import("../../lab/compare/contenders.ts")).contenderNames, typed);
    case "compare --faults":
      return nextInList((await import("../../lab/compare/faults.ts")).comparedFaultNames, typed);
    default: {
      const { keysOf, roles } = await import("../../runtime/host/config/index.ts");
      const keys = roles.flatMap((role) => keysOf(role));
      return keys.find((key) => key.flag === long && description.startsWith(key.description))?.choices ?? null;
    }
  }
}

/** For names with commas between them, or `all`. */
function nextInList(names: readonly string[], typed: string): readonly string[] {
  const earlier = typed.split(",").slice(0, -1);
  const lists = names.filter((name) => !earlier.includes(name)).map((name) => [...earlier, name].join(","));
  return [...lists, "all"];
}

function wordsOf(words: readonly string[]): Offer {
  return { kind: "words", candidates: words.map((word) => ({ word, description: "" })) };
}
