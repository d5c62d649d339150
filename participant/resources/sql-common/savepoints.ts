/** A caller's savepoints in a branch. */

import { Refusal } from "../../sql/refusal.ts";
import type { SqlPiece } from "./text.ts";

export interface SavepointAct {
  readonly act: "set" | "release" | "roll-back";
  /** As the server compares it. */
  readonly name: string;
}

/** Spaces, and the comments that all servers end at the same place. A statement with another one is refused. */
const GAP = String.raw`(?:[ \t\n\r\f]|/\*(?!M?!)(?:(?!/\*|\*/)[^])*\*/|(?:--|#)[^\n\r]*(?=\r?\n|$))`;
const NAME = String.raw`(?<name>"(?:[^"]|"")+"|\x60(?:[^\x60]|\x60\x60)+\x60|[\w$\u0080-\uffff]+)`;
const forms: readonly (readonly [SavepointAct["act"], RegExp])[] = (
  [
    ["set", "SAVEPOINT"],
    ["release", "RELEASE(?: SAVEPOINT)?"],
    ["roll-back", "ROLLBACK(?: (?:WORK|TRANSACTION))? TO(?: SAVEPOINT)?"],
  ] as const
).map(([act, words]) => [act, new RegExp(`^${words.split(" ").join(`${GAP}+`)}${GAP}+${NAME}(?:${GAP}|;)*$`, "i")]);

/**
 * What the statement does with a savepoint; null: it is another statement, or the savepoint is one of nemcon's.
 *
 * @param keepsCase whether the server tells names in quotes apart by their case
 */
export function savepointIn(sql: string, [first]: readonly SqlPiece[], keepsCase: boolean): SavepointAct | null {
  if (first === undefined || !/^(SAVEPOINT|RELEASE|ROLLBACK)$/i.test(first.text)) return null;
  for (const [act, form] of forms) {
    const written = form.exec(sql.slice(first.start))?.groups?.["name"];
    if (written === undefined) continue;
    const isQuoted = /^["`]/.test(written);
    const name = isQuoted ? written.slice(1, -1) : written;
    if (/^nemcon_/i.test(name)) return null;
    if (!keepsCase) return { act, name: name.toLowerCase() };
    return { act, name: isQuoted ? name : name.replaceAll(/[A-Z]/g, (letter) => letter.toLowerCase()) };
  }
  return null;
}

/** A branch's savepoints, the latest last, each with how many changes to nemcon's own tables came before it. */
export type Savepoints = readonly { readonly name: string; readonly changes: number }[];

/**
 * Messages, locks and consumers' positions are not in the database, so a rollback to a savepoint would leave them.
 *
 * @param changes how many the branch has before this call, and with it
 * @returns the savepoints after the call, if it succeeds
 * @throws Refusal
 */
export function savepointsAfter(
  before: Savepoints,
  acts: readonly SavepointAct[],
  changes: { readonly before: number; readonly after: number },
): Savepoints {
  return acts.reduce((all, { act, name }) => {
    if (act === "set") return [...all, { name, changes: changes.before }];
    const at = all.findLastIndex((each) => each.name === name);
    // The server refuses a name that it does not know, unless it compares names more loosely than this.
    if (act === "release") return at < 0 ? all : all.slice(0, at);
    if (all.length === 0 || all[Math.max(0, at)]?.changes === changes.after) return at < 0 ? all : all.slice(0, at + 1);
    throw new Refusal(
      "STATEMENT_REFUSED",
      `ROLLBACK TO ${name} would not undo the messages, locks or consumers' positions that came after that savepoint. Send them before it, or after its end.`,
    );
  }, before);
}
