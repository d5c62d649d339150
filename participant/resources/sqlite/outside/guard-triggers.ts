/**
 * Triggers by which SQLite refuses a write from outside nemcon to what a prepared branch holds. They run in the
 * application's own connection, in whatever language, so they are plain SQL and compare with the table `nemcon_held`
 * (held.ts). Further triggers count each table's outside writes, for read-set.ts.
 * nemcon's own connections read the schema without them (hidden-triggers.ts).
 */

import SqliteDatabase from "better-sqlite3";
import type Database from "better-sqlite3";
import { leavingSpace, neededSpace, rowSpace, valueSpace, valuesHeld } from "../rows/held.ts";
import { keyNames } from "../rows/rows.ts";
import { isParentIndex, searchCollation } from "../statements/parent-keys.ts";
import {
  type Collation,
  columnAt,
  type ForeignKey,
  containsTokens,
  isNumeric,
  type Schema,
  type Table,
} from "../statements/schema.ts";
import { isSymbol, nameOf, quoteName, quoteText, tokensOf } from "../../../sql/tokens.ts";
import { failureOfTriggers } from "./trigger-trial.ts";

/** What an application is told. SQLite takes no expression here before 3.47, so it names no row. */
function refusal(table: string): string {
  return (
    `Refused by nemcon: a prepared transaction holds this row of ${table}, a unique value of it, or a parent or child that it needs. ` +
    "The statement changed nothing: run it again in a moment. If that does not help, see what the transaction waits for: nemcon operator in-doubt. " +
    "If no participant serves this file, as where it is a copy: nemcon operator unguard FILE"
  );
}

const HELD = `CREATE TABLE nemcon_held (space TEXT NOT NULL, turn INTEGER NOT NULL, keys TEXT NOT NULL, PRIMARY KEY (space, turn)) STRICT, WITHOUT ROWID`;

/**
 * A table's count of outside writes is the row of `nemcon_meta` with this key, which the journal ignores. Schema tools
 * that were given a list of nemcon's tables would drop a further table.
 */
export function writeCountKey(table: string): string {
  return `writes ${table}`;
}

export function countingSql(table: string): string {
  return `INSERT INTO nemcon_meta VALUES (${quoteText(writeCountKey(table))}, 1) ON CONFLICT (key) DO UPDATE SET value = value + 1`;
}

/** A condition on `sqlite_schema`: nemcon's own triggers. */
export const GUARDS = "type = 'trigger' AND name LIKE 'nemcon\\_guard\\_%' ESCAPE '\\'";

/** The row of `nemcon_meta` that lists the tables which branches have used, as JSON. It outlasts a copy of such a table. */
const USED_TABLES = "used tables";

/**
 * Gives triggers to these tables and to all that branches have used before, and to no others. None is left of what was
 * renamed or rebuilt.
 *
 * @param db within a write transaction
 * @param ofParts further triggers, by name; null: the file takes no parts
 * @returns the tables that have triggers now
 */
export function installGuards(
  db: Database.Database,
  schema: Schema,
  needed: Iterable<string>,
  ofParts: ReadonlyMap<string, string> | null = null,
): Set<string> {
  const listed = db
    .prepare<[string], string>(
      "SELECT each.value FROM main.nemcon_meta AS meta, json_each(meta.value) AS each WHERE meta.key = ?",
    )
    .pluck()
    .all(USED_TABLES);
  const used = new Set([...listed, ...needed]);
  if (used.size > listed.length)
    db.prepare("REPLACE INTO main.nemcon_meta VALUES (?, ?)").run(USED_TABLES, JSON.stringify([...used]));
  const tables = [...used].flatMap((id) => schema.tables.get(id) ?? []);
  const wanted = new Map([...tables.flatMap((table) => [...triggersOf(schema, table)]), ...(ofParts ?? [])]);
  const found = guardsIn(db);
  const preceded = precededGuardsIn(db);
  const isKept = (name: string): boolean => wanted.get(name) === found.get(name) && !preceded.has(name);
  for (const name of found.keys()) if (!isKept(name)) db.exec(`DROP TRIGGER main.${quoteName(name)}`);
  if (ofParts === null) replacePartTables(db, new Map());
  if (!hasHeld(db)) db.exec(HELD);
  for (const [name, sql] of wanted) if (!isKept(name)) db.exec(sql);
  return used;
}

/** Leaves the file with exactly these of the tables and views that parts need. @param wanted their definitions, by name */
export function replacePartTables(db: Database.Database, wanted: ReadonlyMap<string, string>): void {
  const sql =
    "SELECT type, name, sql FROM main.sqlite_schema WHERE type IN ('table', 'view') AND name GLOB 'nemcon_part_*'";
  const found = db.prepare<[], Record<"type" | "name" | "sql", string>>(sql).all();
  if (found.length === wanted.size && found.every((each) => wanted.get(each.name) === each.sql)) return;
  for (const { type, name } of found) db.exec(`DROP ${type} main.${quoteName(name)}`);
  for (const definition of wanted.values()) db.exec(definition);
}

/** @returns how many triggers there were */
export function removeGuards(file: string, busyMs: number): number {
  return withFile(file, busyMs, (db) => {
    const found = guardsIn(db);
    for (const name of found.keys()) db.exec(`DROP TRIGGER main.${quoteName(name)}`);
    db.exec("DROP TABLE IF EXISTS main.nemcon_held");
    replacePartTables(db, new Map());
    return found.size;
  });
}

/** Whether the file has any of nemcon's triggers, or the table that they read. */
export function hasGuards(db: Database.Database): boolean {
  return hasHeld(db) || guardsIn(db).size > 0;
}

/** Runs a write transaction on a new connection. @throws SQLite's error where another program keeps the file locked */
export function withFile<Result>(file: string, busyMs: number, change: (db: Database.Database) => Result): Result {
  const db = new SqliteDatabase(file, { timeout: busyMs, fileMustExist: true });
  try {
    // Nobody is told anything on the strength of this transaction; the next forced write makes it durable too.
    db.pragma("synchronous = NORMAL");
    db.pragma("wal_autocheckpoint = 0");
    return db.transaction(() => change(db)).immediate();
  } finally {
    db.close();
  }
}

function guardsIn(db: Database.Database): Map<string, string> {
  const rows = db.prepare<[], { name: string; sql: string }>(
    `SELECT name, sql FROM main.sqlite_schema WHERE ${GUARDS}`,
  );
  return new Map(rows.all().map(({ name, sql }) => [name, sql]));
}

/**
 * nemcon's triggers that are older than one of the application's on their table. SQLite fires the newest first, and after
 * OR FAIL it keeps a row for which the older ones have not fired.
 */
function precededGuardsIn(db: Database.Database): Set<string> {
  const sql = `SELECT name FROM main.sqlite_schema AS guard JOIN (
      SELECT tbl_name AS owner, max(rowid) AS newest FROM main.sqlite_schema WHERE type = 'trigger' AND NOT (${GUARDS}) GROUP BY 1
    ) ON owner = tbl_name COLLATE NOCASE AND newest > guard.rowid WHERE ${GUARDS}`;
  return new Set(db.prepare<[], string>(sql).pluck().all());
}

export function hasHeld(db: Database.Database): boolean {
  return db.prepare("SELECT 1 FROM main.sqlite_schema WHERE name = 'nemcon_held'").get() !== undefined;
}

/** Whether the table's guards, once it has them, refuse a statement that takes a parent key from it. */
export function guardsAllParents(schema: Schema, table: Table): boolean {
  const isGuarded = triggersOf(schema, table).has(guardName("BEFORE", "DELETE", table));
  // `replacedParents` misses a REPLACE through such an index.
  return isGuarded && !table.unique.some(({ isPartialOrExpression }) => isPartialOrExpression);
}

function guardName(when: string, event: string, { id }: Table): string {
  return `nemcon_guard_${when}_${event}_${id}`.toLowerCase();
}

const knownTriggers = new WeakMap<Table, Map<string, string>>();

/** The triggers that a table needs, by name. */
function triggersOf(schema: Schema, table: Table): Map<string, string> {
  const known = knownTriggers.get(table);
  if (known !== undefined) return known;
  const triggers = new Map<string, string>();
  knownTriggers.set(table, triggers);
  // BEFORE, since a trigger of the application can keep later AFTER triggers from running.
  for (const event of ["INSERT", "UPDATE", "DELETE"]) {
    const name = `nemcon_guard_count_${event}_${table.id}`.toLowerCase();
    triggers.set(
      name,
      `CREATE TRIGGER ${quoteName(name)} BEFORE ${event} ON ${quoteName(table.name)} BEGIN ${countingSql(table.id)}; END`,
    );
  }
  const guards = table.isGuarded ? guardsOf(schema, table) : new Map<string, string>();
  // Without guards, an outside write to a prepared row is still detected.
  if (failureOfTriggers(table, [HELD], guards.values()) === null)
    for (const [name, sql] of guards) triggers.set(name, sql);
  return triggers;
}

/** The triggers that refuse writes, by name. */
function guardsOf(schema: Schema, table: Table): Map<string, string> {
  const triggers = new Map<string, string>();
  const add = (when: string, event: string, conditions: readonly string[]): void => {
    if (conditions.length === 0) return;
    const name = guardName(when, event, table);
    triggers.set(
      name,
      `CREATE TRIGGER ${quoteName(name)} ${when} ${event} ON ${quoteName(table.name)} WHEN ${outlivingColumns(table, conditions.join(" OR "))} BEGIN SELECT RAISE(ABORT, ${quoteText(refusal(table.name))}); END`,
    );
  };
  const [old, next] = [heldRow(table, "OLD"), heldRow(table, "NEW")];
  const comes = [...takenValues(table), ...leavingParents(schema, table)];
  const replaced = replacedParents(schema, table);
  add("BEFORE", "INSERT", replaced);
  // Only afterwards is a rowid known that SQLite chose.
  add("AFTER", "INSERT", [next, ...comes]);
  add("BEFORE", "UPDATE", [old, next, ...comes, ...replaced, ...neededKeys(schema, table, true)]);
  // Before an UPDATE, NEW may lack a generated value, or the default that replaces a NULL.
  if (table.stored.length < table.columns.length || containsTokens(table.tokens, "ON", "CONFLICT", "REPLACE"))
    add("AFTER", "UPDATE", comes);
  add("BEFORE", "DELETE", [old, ...neededKeys(schema, table, false)]);
  return triggers;
}

/**
 * SQLite refuses DROP COLUMN if a trigger is left with a name that it can't resolve. So the condition becomes a subquery
 * of one that has NULLs under the same names. SQLite resolves a name from the inside out, and tries the trigger's own OLD
 * and NEW at the innermost level: a NULL is found only once its column is gone, and equals nothing that is held.
 *
 * @param unqualified the columns that the condition names without a row, as an index's expression does
 */
export function outlivingColumns(table: Table, condition: string, unqualified: readonly number[] = []): string {
  const tokens = tokensOf(condition);
  const lone = unqualified.map((at) => `NULL AS ${quoteName(table.columns[at]?.name ?? "")}`);
  // These get a level of their own, since the rows further out have the same names.
  const inner = lone.length === 0 ? condition : `(SELECT (SELECT ${condition}) FROM (SELECT ${lone.join(", ")}))`;
  const rows = ["old", "new", "r"].flatMap((row) => {
    const named = tokens.filter((_, at) => isSymbol(tokens[at - 1], ".") && nameOf(tokens[at - 2]) === row);
    // A column of the primary key can't be dropped.
    const nulls = table.columns
      .filter(({ name }, at) => !table.primary.includes(at) && named.some(({ value }) => value === name))
      .map(({ name }) => `NULL AS ${quoteName(name)}`);
    return nulls.length === 0 ? [] : [`(SELECT ${nulls.join(", ")}) AS ${row}`];
  });
  return rows.length === 0 ? inner : `(SELECT (SELECT ${inner}) FROM ${rows.join(", ")})`;
}

/** A value of the row, and how it compares. */
interface Part {
  readonly sql: string;
  readonly collation: Collation;
}

function partsOf(
  table: Table,
  row: "OLD" | "NEW" | "r",
  columns: readonly number[],
  collations: readonly Collation[],
): Part[] {
  return columns.map((at, part) => ({
    sql: `${row}.${quoteName(table.columns[at]?.name ?? "")}`,
    collation: collations[part] ?? "BINARY",
  }));
}

function heldRow(table: Table, row: "OLD" | "NEW"): string {
  const parts = keyNames(table).map((name, at) => ({
    sql: `${row}.${quoteName(name)}`,
    collation: table.keyCollations[at] ?? "BINARY",
  }));
  return isHeld(rowSpace(table), parts, sameValue);
}

function takenValues(table: Table): string[] {
  return valuesHeld(table).map((index) =>
    isHeld(
      valueSpace(index),
      index.isPartialOrExpression ? [] : partsOf(table, "NEW", index.columns, index.collations),
      sameValue,
    ),
  );
}

/** The row refers to a parent that a prepared branch deletes, or gives another key. */
function leavingParents(schema: Schema, table: Table): string[] {
  return table.foreignKeys.flatMap((key) => {
    const parent = schema.tables.get(key.parent);
    if (parent === undefined || !referencesTo(parent).includes(key)) return [];
    const collations = collationsOf(key, parent);
    return [isHeld(leavingSpace(key), partsOf(table, "NEW", key.columns, collations), comparisonFor(schema, key))];
  });
}

/** The row is the parent of one that a prepared branch writes. */
function neededKeys(schema: Schema, table: Table, isUpdate: boolean): string[] {
  const conditions = referencesTo(table).map((key) => {
    const columns = key.parentColumns.map((name) => columnAt(table, name));
    const old = partsOf(table, "OLD", columns, collationsOf(key, table));
    const held = isHeld(neededSpace(key), old, comparisonFor(schema, key));
    if (!isUpdate) return held;
    const isChanged = columns.map((_, part) => differsInKey(table, key, part, "OLD"));
    return `((${isChanged.join(" OR ")}) AND ${held})`;
  });
  return [...new Set(conditions)];
}

/** The condition that a row and the new one differ in a column of a parent key, as that key's index compares them. */
function differsInKey(table: Table, key: ForeignKey, part: number, row: "OLD" | "r"): string {
  const column = table.columns[columnAt(table, key.parentColumns[part] ?? "")];
  const name = quoteName(column?.name ?? "");
  const collation = key.collations?.[part] ?? column?.collation;
  return `${row}.${name} IS NOT NEW.${name}${collation === column?.collation ? "" : ` COLLATE ${collation}`}`;
}

/**
 * REPLACE removes rows that have a unique value of the new one, and no trigger tells of them: one may be the parent of a
 * row that a prepared branch writes. An INSERT that would update such a row instead, or fail, is refused too: triggers
 * can't tell them apart. Indexes that are partial or on an expression are left out.
 */
function replacedParents(schema: Schema, table: Table): string[] {
  const name = (row: string, at: number): string => `${row}.${quoteName(table.columns[at]?.name ?? "")}`;
  const conditions = referencesTo(table).flatMap((key) => {
    const columns = key.parentColumns.map((parent) => columnAt(table, parent));
    const there = partsOf(table, "r", columns, collationsOf(key, table));
    const isOther = columns.map((_, part) => differsInKey(table, key, part, "r")).join(" OR ");
    return table.unique
      .filter((index) => !index.isPartialOrExpression && !isParentIndex(key, table, index))
      .map((index) => {
        const isSame = index.columns
          .map((at, part) => `${name("r", at)} = ${name("NEW", at)} COLLATE ${index.collations[part]}`)
          .join(" AND ");
        return `EXISTS (SELECT 1 FROM ${quoteName(table.name)} AS r WHERE ${isSame} AND (${isOther}) AND ${isHeld(neededSpace(key), there, comparisonFor(schema, key))})`;
      });
  });
  return [...new Set(conditions)];
}

/** Foreign keys to columns that the table has: SQLite takes others too, and a trigger that names them would fail each write. */
function referencesTo(table: Table): ForeignKey[] {
  return table.referencedBy.filter(
    ({ parentColumns }) => parentColumns.length > 0 && parentColumns.every((name) => columnAt(table, name) !== -1),
  );
}

function collationsOf(key: ForeignKey, parent: Table): Collation[] {
  return key.parentColumns.map((_, part) => searchCollation(key, parent, part));
}

/** @param parts none: whatever is held there holds everything */
function isHeld(space: string, parts: readonly Part[], same: (held: string, part: Part) => string): string {
  const [first, ...more] = parts;
  const equal =
    first === undefined
      ? []
      : more.length === 0
        ? [same("k.value", first)]
        : [`k.type = 'array' AND ${parts.map((part, at) => same(memberOf(at), part)).join(" AND ")}`];
  return `EXISTS (SELECT 1 FROM nemcon_held AS h, json_each(h.keys) AS k WHERE h.space = ${quoteText(space)} AND (${["k.type = 'true'", ...equal].join(" OR ")}))`;
}

/** Before 3.42, SQLite refuses json_extract in a trigger of a connection with `trusted_schema` off. */
function memberOf(at: number): string {
  return `(SELECT m.value FROM json_each(k.value) AS m WHERE m.key = ${at})`;
}

/** Both are as the column stores them, so no type is converted; JSON has blobs as text. */
function sameValue(held: string, { sql, collation }: Part): string {
  return `${held} = CASE typeof(${sql}) WHEN 'blob' THEN 'x' || hex(${sql}) ELSE ${sql} END COLLATE ${collation}`;
}

/** A foreign key's two columns may have two types: '4' refers to 4. */
function sameKey(held: string, part: Part): string {
  return `(${sameValue(held, part)} OR CAST(${held} AS TEXT) = CAST(${part.sql} AS TEXT) COLLATE ${part.collation})`;
}

/** A text refers to a number in any spelling: '04' to 4, and '4' to 4.0. Only a comparison with a number converts it. */
function sameNumber(held: string, part: Part): string {
  const spells = (text: string, number: string): string =>
    `typeof(${number}) IN ('integer', 'real') AND ${text} = CAST(${number} AS NUMERIC) COLLATE BINARY`;
  return `(${sameKey(held, part)} OR ${spells(held, part.sql)} OR ${spells(part.sql, held)})`;
}

function comparisonFor({ tables }: Schema, key: ForeignKey): typeof sameKey {
  const [parent, child] = [tables.get(key.parent), tables.get(key.child)];
  const converts = key.columns.some((at, part) => {
    const [from, to] = [child?.columns[at], parent?.columns[columnAt(parent, key.parentColumns[part] ?? "")]];
    // The real 3.0 refers to the text '3.0', and is held as 3.
    return to?.affinity === "text"
      ? from?.affinity === "real" || from?.affinity === "blob"
      : !isNumeric(from) && isNumeric(to);
  });
  return converts ? sameNumber : sameKey;
}
