/**
 * The work connection reads the user's triggers with calls added. The file keeps them as they were written.
 *
 * - A trigger reports the values of its searches, so that only those rows are locked.
 * - Its INSERTs go past the rowids of other branches.
 * - Without the setting `recursiveTriggers`, it fires again for all rows but the one that it is running for.
 */

import type Database from "better-sqlite3";
import type { SqlValue } from "../../../../runtime/base/values/index.ts";
import { keyNames } from "../rows/rows.ts";
import { keysOf } from "../rows/keys.ts";
import { BranchSize } from "../rows/size.ts";
import type { Schema, Table } from "../statements/schema.ts";
import type { Recursion } from "../statements/settings.ts";
import type { Search } from "../statements/conditions.ts";
import { withRowids } from "../statements/numbering.ts";
import { planTrigger, searchesOf, type SearchPlans } from "../statements/searches.ts";
import { parseTrigger, type Trigger } from "../statements/triggers.ts";
import { isSymbol, isWord, quoteName, sqlOf, type Token } from "../../../sql/tokens.ts";

export class UserTriggers {
  private readonly db: Database.Database;
  /** The texts that this connection reads in place of the file's, by those. */
  private readonly texts = new Map<string, string>();
  /** The table of each of those triggers, by its number in the calls. */
  private readonly tables: Table[] = [];
  /** Triggers with their rows, the innermost last. */
  private readonly running: string[] = [];
  /** By their number in the calls. */
  private readonly plans: SearchPlans[] = [];
  private size = new BranchSize();
  /** What the triggers of the last statement have searched. */
  searches: Search[] = [];
  recursion: Recursion = "other-rows";

  /** @param db has `recursive_triggers` on */
  constructor(db: Database.Database, schema: Schema) {
    this.db = db;
    for (const table of schema.tables.values())
      for (const trigger of table.refusal === null ? table.triggers : []) {
        const planned = planTrigger(trigger, schema);
        const numbered = parseTrigger(trigger.name, table.name, withRowids(trigger.sql, trigger.body, schema));
        const reports = { condition: this.reportOf(planned?.condition), body: this.reportOf(planned?.body) };
        this.texts.set(trigger.sql, withCalls(numbered, table, this.tables.length, reports));
        this.tables.push(table);
      }
    const options = { safeIntegers: true, varargs: true };
    db.function("nemcon_is_running", options, (...call: unknown[]) =>
      Number(this.recursion === "other-rows" && this.running.includes(this.idOf(call))),
    );
    db.function("nemcon_enter", options, (...call: unknown[]) => this.running.push(this.idOf(call)));
    db.function("nemcon_leave", () => Number(this.running.pop() !== undefined));
    db.function("nemcon_search", options, (number: unknown, ...values: unknown[]) => {
      const searches = searchesOf(this.plans[Number(number)]?.plans ?? [], values as SqlValue[]);
      this.size.addSearches(searches.length);
      this.searches.push(...searches);
      return 0;
    });
  }

  /** An expression that reports these searches, and is false. */
  private reportOf(planned: SearchPlans | undefined): string {
    if (planned === undefined || planned.plans.length === 0) return "0";
    const values = planned.references.map(({ qualifier, text }) => `${qualifier}.${text}`);
    return `nemcon_search(${[this.plans.push(planned) - 1, ...values].join()})`;
  }

  private idOf([trigger, ...key]: readonly unknown[]): string {
    return `${String(trigger)} ${keysOf(key as SqlValue[], this.tables[Number(trigger)]?.keyCollations ?? [])}`;
  }

  /** Writes the texts to `sqlite_schema`, in a transaction that is rolled back after the schema was read (hidden-triggers.ts). */
  rewrite(): void {
    const update = this.db.prepare("UPDATE main.sqlite_schema SET sql = ? WHERE type = 'trigger' AND sql = ?");
    for (const [written, text] of this.texts) update.run(text, written);
  }

  /** Before each statement. @param recursion null: it fires no triggers */
  begin(recursion: Recursion | null, size: BranchSize): void {
    this.size = size;
    // A statement that failed did not leave the triggers that it was in.
    this.running.length = 0;
    this.searches = [];
    if (recursion === null || recursion === this.recursion) return;
    // This makes SQLite compile every statement again.
    this.db.pragma(`recursive_triggers = ${recursion === "off" ? "OFF" : "ON"}`);
    this.recursion = recursion;
  }
}

function withCalls(
  { event, isAfter, head, condition, body }: Trigger,
  table: Table,
  number: number,
  reports: Record<"condition" | "body", string>,
): string {
  const isInsert = event === "INSERT";
  const call = (name: string, row: "OLD" | "NEW"): string =>
    `${name}(${[number, ...keyNames(table).map((column) => `${row}.${quoteName(column)}`)].join(", ")})`;
  // Before an insert, the row has no key yet.
  const isRunning = isInsert && !isAfter ? "0" : call("nemcon_is_running", isInsert ? "NEW" : "OLD");
  // The body finds the row under its new key only after the change.
  const enter = call("nemcon_enter", isInsert || (isAfter && event === "UPDATE") ? "NEW" : "OLD");
  return `${sqlOf(head)} WHEN CASE WHEN ${isRunning} THEN 0 WHEN ${reports.condition} THEN 0 ELSE (${sqlOf(condition) || "1"}) END
    BEGIN SELECT ${enter}, ${reports.body}; ${leavingAtIgnore(body)} SELECT nemcon_leave(); END`;
}

/** RAISE(IGNORE) ends the trigger without an error, before its last statement. */
function leavingAtIgnore(body: readonly Token[]): string {
  const texts = body.map((token) => token.text);
  for (const [at, token] of body.entries()) {
    if (!isWord(token, "RAISE") || !isSymbol(body[at + 1], "(") || !isWord(body[at + 2], "IGNORE")) continue;
    texts[at] = "CASE WHEN nemcon_leave() THEN RAISE";
    texts[at + 3] = ") END";
  }
  return texts.join(" ");
}
