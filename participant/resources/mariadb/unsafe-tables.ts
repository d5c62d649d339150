/** Refuses a statement before it writes a table whose engine can't roll back, such as MyISAM, also through stored code. */

import {
  factsOf,
  isSymbol,
  isWord,
  mysql,
  nameOf,
  type Dialect,
  type Token,
} from "../../../runtime/databases/sql/index.ts";
import type { SqlOperation } from "../../../runtime/base/values/index.ts";
import { Refusal } from "../../sql/refusal.ts";
import { statement, type RunStatements } from "../sql-common/server.ts";
import { quotedName } from "./quoting.ts";

/** What a statement does with a table, a view or a routine, whose name is in lower case. */
type Use = `${"write" | "read" | "procedure" | "function"} ${string}`;

const TABLES = `SELECT LOWER(table_name), COALESCE(engine NOT IN ('InnoDB', 'SEQUENCE'), 0), table_name
  FROM information_schema.tables WHERE table_schema = DATABASE()`;
/**
 * Each has a kind, a name, a text, which is empty without the right to read it, and unless it is a view the sql_mode under
 * which it was written. A routine may declare that it only reads.
 */
const STORED_CODE = [
  `SELECT 'trigger', LOWER(event_object_table), COALESCE(action_statement, ''), sql_mode
    FROM information_schema.triggers WHERE event_object_schema = DATABASE()`,
  "SELECT 'view', LOWER(table_name), COALESCE(view_definition, '') FROM information_schema.views WHERE table_schema = DATABASE()",
  `SELECT LOWER(routine_type), LOWER(routine_name),
      COALESCE(routine_definition, IF(sql_data_access IN ('NO SQL', 'READS SQL DATA'), 'DO 0', '')), sql_mode
    FROM information_schema.routines WHERE routine_schema = DATABASE()`,
];
const GRANTS = "TRIGGER and SHOW VIEW on the database, and SELECT on mysql.proc, or in MySQL SHOW_ROUTINE";
/** A table may get another engine or a trigger at any time. */
const LOOK_AGAIN_MS = 10_000;

export class UnsafeTables {
  /** Why each use is refused; null: it is not. */
  private refusals = new Map<Use, string | null>();
  private hasAny = false;
  private lookedMs = Number.NEGATIVE_INFINITY;
  private looking: Promise<void> | null = null;

  async look(run: RunStatements, dialect: Dialect): Promise<void> {
    this.refusals = await refusalsIn(run, dialect);
    this.hasAny = this.refusals.values().some((each) => each !== null);
    this.lookedMs = performance.now();
  }

  /** @returns null: the statements may run now. The promise rejects with a Refusal if they must not */
  check(operations: readonly SqlOperation[], dialect: Dialect, run: RunStatements): Promise<void> | null {
    const uses = operations.flatMap(({ statement: text }) => usesOf(text, dialect, this.hasAny));
    const isRecent = performance.now() - this.lookedMs < LOOK_AGAIN_MS;
    // A new table or procedure is looked for at once. Most other unknown names are columns and built-in functions.
    const mayBeNew = (use: Use): boolean => use.startsWith("write ") || (this.hasAny && use.startsWith("procedure "));
    const isSafe = (use: Use): boolean => (this.refusals.has(use) ? this.refusals.get(use) === null : !mayBeNew(use));
    if (uses.every((use) => isRecent && isSafe(use))) return null;
    // Also before a refusal, so that its remedy works at once. If the look fails, the last one counts.
    this.looking ??= this.look(run, dialect)
      .catch(() => undefined)
      .finally(() => (this.looking = null));
    return this.looking.then(() => uses.filter((use) => !isSafe(use)).forEach((use) => this.refuseIfUnsafe(use)));
  }

  private refuseIfUnsafe(use: Use): void {
    const why = this.refusals.get(use) ?? null;
    if (why !== null) throw new Refusal("STATEMENT_REFUSED", why);
    // A name of another database is not looked for at each statement.
    this.refusals.set(use, null);
  }
}

/** The tables and views, in lower case, a write to which may reach a table that is not InnoDB's. */
export async function unsafeTargetsIn(run: RunStatements, dialect: Dialect): Promise<string[]> {
  const refused = [...(await refusalsIn(run, dialect))].filter(
    ([use, why]) => why !== null && use.startsWith("write "),
  );
  return refused.map(([use]) => use.slice("write ".length)).toSorted();
}

/** @returns why each use of the database's tables and stored code is refused; null: it is not */
async function refusalsIn(run: RunStatements, dialect: Dialect): Promise<Map<Use, string | null>> {
  const { rows } = await run(statement(TABLES));
  const refusals = new Map<Use, string | null>(rows.map(([name]) => [`write ${String(name)}`, null]));
  const unsafe = rows.filter(([, isUnsafe]) => Number(isUnsafe) === 1).map(([name]) => String(name));
  if (unsafe.length === 0) return refusals;
  const spellings = new Map(rows.map(([name, , spelling]) => [String(name), quotedName(String(spelling))]));
  const remedyFor = (table: string): string => `Run ALTER TABLE ${spellings.get(table)} ENGINE = InnoDB`;
  for (const table of unsafe)
    refusals.set(
      `write ${table}`,
      `The table ${table} is not InnoDB's, so no rollback would undo a write. ${remedyFor(table)}.`,
    );
  const mayWrite = `may write the table ${unsafe[0]}, which is not InnoDB's, and no rollback would undo that. ${unsafe.slice(0, 5).map(remedyFor).join(". ")}`;
  const steps: (readonly [from: Use, to: Use, subject: string])[] = [];
  for (const query of STORED_CODE)
    for (const [kind = "", name = "", text = "", mode] of (await run(statement(query))).rows.map((row) =>
      row.map(String),
    )) {
      const subject = kind === "trigger" ? `A trigger of ${name}` : `The ${kind} ${name}`;
      const own: Use = kind === "procedure" || kind === "function" ? `${kind} ${name}` : `write ${name}`;
      const written = mode === undefined ? dialect : mysql(mode);
      const tokens = written.tokensOf(text);
      if (text === "")
        refusals.set(own, `${subject} ${mayWrite}, or grant what the participant may not read yet: ${GRANTS}.`);
      else if (tokens.some((token, at) => isWord(token, "EXECUTE") && !isSymbol(tokens[at - 1], ".")))
        refusals.set(own, `${subject} builds a statement that ${mayWrite}.`);
      else if (!refusals.has(own)) refusals.set(own, null);
      // In Oracle's mode a procedure is called by its name alone.
      const bare = mode?.includes("ORACLE") === true ? tokens.map((token): Use => `procedure ${nameOf(token)}`) : [];
      for (const use of [...usesOfCode(tokens, written), ...bare]) {
        steps.push([own, use, subject]);
        if (kind === "view") steps.push([`read ${name}`, use, subject]);
        if (kind === "view" && use.startsWith("read "))
          steps.push([own, `write ${use.slice("read ".length)}`, subject]);
      }
    }
  const stepsTo = Map.groupBy(steps, ([, to]) => to);
  // The iteration also visits the entries that it adds.
  const reached = new Map([...refusals].filter(([, why]) => why !== null));
  for (const [use, why] of reached)
    for (const [from, , subject] of stepsTo.get(use) ?? [])
      if (!reached.has(from)) reached.set(from, `${subject} uses ${use.slice(use.indexOf(" ") + 1)}. ${why}`);
  return new Map([...refusals, ...reached]);
}

/** @param withReads whether each name counts as a view that it may read */
function usesOf(text: string, dialect: Dialect, withReads: boolean): Use[] {
  const { writes, calls, names, verb } = factsOf(text, dialect);
  return [
    ...writes.map((name): Use => `write ${name}`),
    ...calls.filter((name) => !writes.includes(name)).map((name): Use => `function ${name}`),
    ...(verb === "CALL" ? proceduresIn(dialect.tokensOf(text)) : []),
    ...(withReads ? [...names].map((name): Use => `read ${name}`) : []),
  ];
}

/** The reader of SQL does not take a compound statement apart, so it gets the text from each verb that writes to the next semicolon. */
function usesOfCode(tokens: readonly Token[], dialect: Dialect): Set<Use> {
  const textOf = (some: readonly Token[]): string => some.map(({ text }) => text).join(" ");
  const writing = tokens.flatMap((token, at) => {
    const isVerb = isWord(token, "INSERT", "REPLACE", "UPDATE", "DELETE") && !isWord(tokens[at - 1], "FOR", "KEY");
    if (!isVerb) return [];
    const end = tokens.findIndex((each, later) => later > at && isSymbol(each, ";"));
    return usesOf(textOf(tokens.slice(at, end === -1 ? undefined : end)), dialect, false);
  });
  const others = usesOf(textOf(tokens), dialect, true).filter((use) => !use.startsWith("write "));
  return new Set([...writing, ...others, ...proceduresIn(tokens)]);
}

function proceduresIn(tokens: readonly Token[]): Use[] {
  return tokens.flatMap((token, at): Use[] => {
    const name = isWord(token, "CALL") ? tokens[at + (isSymbol(tokens[at + 2], ".") ? 3 : 1)] : undefined;
    return name === undefined ? [] : [`procedure ${nameOf(name)}`];
  });
}
