/** A caller's savepoints in a branch. */

import { Refusal } from "../sqlite/index.ts";
import type { SqlPiece } from "./sql-text.ts";

export interface SavepointAct {
  readonly act: "set" | "release" | "roll-back";
  /** In lower case, without quotes. */
  readonly name: string;
}

const NAME = String.raw`(?<name>"[^"]+"|\x60[^\x60]+\x60|[\w$\u0080-\uffff]+)`;
const forms: readonly (readonly [SavepointAct["act"], RegExp])[] = (
  [
    ["set", String.raw`SAVEPOINT`],
    ["release", String.raw`RELEASE(?:\s+SAVEPOINT)?`],
    ["roll-back", String.raw`ROLLBACK(?:\s+(?:WORK|TRANSACTION))?\s+TO(?:\s+SAVEPOINT)?`],
  ] as const
).map(([act, words]) => [act, new RegExp(String.raw`^${words}\s+${NAME}\s*(?:$|;|-- |/\*[^!M])`, "i")]);

/** What the statement does with a savepoint; null: it is another statement, or the savepoint is one of nemcon's. */
export function savepointIn(sql: string, [first]: readonly SqlPiece[]): SavepointAct | null {
  if (first === undefined || !/^(SAVEPOINT|RELEASE|ROLLBACK)$/i.test(first.text)) return null;
  for (const [act, form] of forms) {
    const name = form.exec(sql.slice(first.start))?.groups?.["name"]?.replaceAll(/["`]/g, "").toLowerCase();
    if (name !== undefined) return name.startsWith("nemcon_") ? null : { act, name };
  }
  return null;
}

/** Messages, locks and consumers' positions are not in the database, so a rollback to a savepoint would leave them. */
export class Savepoints {
  /** By name: how many such changes the branch had when it was set. A name that is set again keeps the lower number. */
  private readonly set = new Map<string, number>();

  /** @param changes how many the branch has before this call, and with it @throws Refusal */
  check(acts: readonly SavepointAct[], changes: { readonly before: number; readonly after: number }): void {
    for (const { act, name } of acts) {
      const since = this.set.get(name);
      if (act === "set") this.set.set(name, since ?? changes.before);
      else if (act === "roll-back" && (since ?? changes.after) !== changes.after)
        throw new Refusal(
          "STATEMENT_REFUSED",
          `ROLLBACK TO ${name} would not undo the messages, locks or consumers' positions that came after that savepoint. Send them before it, or after its end.`,
        );
    }
  }
}
