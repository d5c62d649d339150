/** A caller's savepoints in a branch. */

import { factsOf, type Dialect, type SavepointControl } from "../../../runtime/databases/sql/index.ts";
import { Refusal } from "../../sql/refusal.ts";

export interface SavepointAct {
  readonly act: SavepointControl["action"];
  /** As the server compares it. */
  readonly name: string;
}

/** What the statement does with a savepoint; null: it is another statement, or the savepoint is one of nemcon's. */
export function savepointIn(sql: string, dialect: Dialect): SavepointAct | null {
  const { action, name = null } = factsOf(sql, dialect).savepoint ?? {};
  return action === undefined || name === null || /^nemcon_/i.test(name) ? null : { act: action, name };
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
