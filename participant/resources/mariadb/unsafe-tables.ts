/** Refuses a statement before it writes a table whose engine can't roll back, such as MyISAM. */

import { factsOf, type Dialect } from "../../../runtime/sql/index.ts";
import type { SqlOperation } from "../../../runtime/values/index.ts";
import { Refusal } from "../../sql/refusal.ts";
import { statement, type RunStatements } from "../sql-common/server.ts";

const TABLES = `SELECT LOWER(table_name), COALESCE(engine NOT IN ('InnoDB', 'SEQUENCE'), 0)
  FROM information_schema.tables WHERE table_schema = DATABASE()`;
const TRIGGERS = `SELECT LOWER(event_object_table), action_statement
  FROM information_schema.triggers WHERE event_object_schema = DATABASE()`;
/** A trigger's body is a compound statement, which the reader of SQL does not take apart. */
const WRITTEN =
  /\b(?:INSERT|REPLACE|UPDATE|DELETE)\s+(?:(?:LOW_PRIORITY|DELAYED|IGNORE|QUICK|INTO|FROM)\s+)*(?:`?\w+`?\.)?(?:`([^`]+)`|([\w$]+))/gi;
/** A table may get another engine or a trigger at any time. */
const LOOK_AGAIN_MS = 10_000;

export class UnsafeTables {
  /** By the name of a table, in lower case: the one that can't roll back among those which a write to it changes; null: there is none. */
  private unsafeBy = new Map<string, string | null>();
  private lookedMs = Number.NEGATIVE_INFINITY;
  private looking: Promise<void> | null = null;

  async look(run: RunStatements): Promise<void> {
    const { rows } = await run(statement(TABLES));
    const unsafeBy = new Map(
      rows.map(([name, isUnsafe]) => [String(name), Number(isUnsafe) === 1 ? String(name) : null]),
    );
    const hasAny = unsafeBy.values().some((each) => each !== null);
    const triggers = hasAny ? (await run(statement(TRIGGERS))).rows : [];
    const writes = triggers.flatMap(([table, body]) =>
      [...String(body).matchAll(WRITTEN)].map(
        ([, quoted, bare = ""]) => [String(table), (quoted ?? bare).toLowerCase()] as const,
      ),
    );
    // A trigger may fire further ones.
    for (const _ of triggers)
      for (const [table, written] of writes) unsafeBy.set(table, unsafeBy.get(table) ?? unsafeBy.get(written) ?? null);
    [this.unsafeBy, this.lookedMs] = [unsafeBy, performance.now()];
  }

  /** @returns null: the statements may run now. The promise rejects with a Refusal if they must not */
  check(operations: readonly SqlOperation[], dialect: Dialect, run: RunStatements): Promise<void> | null {
    const written = operations.flatMap(({ statement: text }) => factsOf(text, dialect).writes);
    const isRecent = performance.now() - this.lookedMs < LOOK_AGAIN_MS;
    if (written.every((table) => isRecent && this.unsafeBy.get(table) === null)) return null;
    // Also before a refusal, so that its remedy works at once. If the look fails, the last one counts.
    this.looking ??= this.look(run)
      .catch(() => undefined)
      .finally(() => (this.looking = null));
    return this.looking.then(() => written.forEach((table) => this.refuseIfUnsafe(table)));
  }

  private refuseIfUnsafe(table: string): void {
    const unsafe = this.unsafeBy.get(table) ?? null;
    // A name of another database is not looked for at each statement.
    if (unsafe === null) return void this.unsafeBy.set(table, null);
    const subject = unsafe === table ? `The table ${table}` : `A trigger of ${table} writes the table ${unsafe}, which`;
    throw new Refusal(
      "STATEMENT_REFUSED",
      `${subject} is not InnoDB's, so no rollback would undo a write. Run ALTER TABLE ${unsafe} ENGINE = InnoDB.`,
    );
  }
}
