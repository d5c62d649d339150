/** Asks the operator for a reason, and for a confirmation after the consequences were shown. */

import { createInterface } from "node:readline/promises";
import { usage } from "../../runtime/base/errors/index.ts";
import type { Shell } from "../shell.ts";

export interface Agreement {
  /** The word that the operator types to confirm. */
  readonly word: string;
  /**
   * The consequences, shown before the confirmation; null: none are shown, since the server will answer with an error.
   */
  readonly text: string | null;
  /** Tells a script what it has to confirm with --yes. */
  readonly unasked: string;
  /** null: the operator is asked for it on a terminal. */
  readonly reason: string | null;
  readonly yes: boolean;
}

/** Returns the reason, or null where the operator declined. @throws NemconError USAGE */
export async function agreed(
  shell: Shell,
  { word, text, unasked, reason: given, yes }: Agreement,
): Promise<string | null> {
  const { output } = shell;
  const isTerminal = process.stdin.isTTY && process.stderr.isTTY && !output.json;
  if (given !== null && given.trim() === "") throw usage("The reason is empty.");
  if (!isTerminal) {
    if (given === null) throw usage("Give a reason with --reason: it is kept with the record of this action.");
    if (!yes) throw usage(`${unasked} Confirm it with --yes, since there is no terminal to ask on.`);
    return given;
  }
  if (text !== null) output.note(text);
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  try {
    const { signal } = shell;
    const reason = given ?? (await terminal.question("Why do you do this? ", { signal })).trim();
    if (reason === "") return null;
    if (yes) return reason;
    return (await terminal.question(`Type ${word} to do it: `, { signal })).trim() === word ? reason : null;
  } finally {
    terminal.close();
  }
}
