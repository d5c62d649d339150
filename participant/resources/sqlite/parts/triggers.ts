/**
 * The permanent triggers of a file with parts. Each table's triggers pass the keys of a written row to one view. Within a
 * part, that view lists the keys. For any other writer it counts the write, and refuses it while a prepared part holds the
 * table. Each new connection has to parse these triggers, so they name no further columns.
 */

import { quoteName, quoteText } from "../../../sql/tokens.ts";
import { countingSql, outlivingColumns } from "../outside/guard-triggers.ts";
import { failureOfTriggers } from "../outside/trigger-trial.ts";
import { valuesHeld } from "../rows/held.ts";
import { keyNames } from "../rows/rows.ts";
import { defaultSql, type Table, type UniqueIndex } from "../statements/schema.ts";

/** The count of outside writes to all tables is that of the table with this name. */
export const ALL_TABLES = "";

const IN_PART = "EXISTS(SELECT 1 FROM nemcon_part_open)";
const REFUSAL =
  "Refused by nemcon: a prepared transaction holds this table. The statement changed nothing: run it again in a moment. " +
  "If that does not help, see what the transaction waits for: nemcon operator in-doubt. " +
  "If no participant serves this file, as where it is a copy: nemcon operator unguard FILE";

/** The columns of `nemcon_part_keys` for a row's old or new key. */
export function keyColumns(side: "old" | "new", width: number): string[] {
  return Array.from({ length: width }, (_, at) => `${side}${at}`);
}

const knownReasons = new WeakMap<Table, string | null>();

/** Why a part may not write to this table; null: it may. */
export function whyUnwritable(table: Table): string | null {
  if (!knownReasons.has(table)) knownReasons.set(table, table.refusal ?? whyUnlisted(table));
  return knownReasons.get(table) ?? null;
}

/** Why the table can't have the triggers of `listingTriggers`; null: it can. */
function whyUnlisted(table: Table): string | null {
  const unique = valuesHeld(table);
  if (unique.length === 0) return null;
  const loss = "so a part can't find the rows that REPLACE deletes";
  if (unique.some(({ inputs }) => inputs.some((at) => table.columns[at]?.generated)))
    return `A unique key of ${table.name} has a generated column, ${loss}. Put the column's expression into a unique index instead.`;
  const failure = failureOfTriggers(
    table,
    partTables(keyNames(table).length).values(),
    listingTriggers(table, 0).values(),
  );
  return failure === null ? null : `A trigger can't search the unique keys of ${table.name} (${failure}), ${loss}.`;
}

/** The tables and the view, by name. @param width the most columns of a key */
export function partTables(width: number): Map<string, string> {
  const columns = ["number", ...keyColumns("old", width), ...keyColumns("new", width)];
  return new Map([
    // The row of an open part breaks its deferred key, so that a handler's COMMIT fails.
    [
      "nemcon_part_open",
      `CREATE TABLE nemcon_part_open (id INTEGER PRIMARY KEY, broken INTEGER REFERENCES nemcon_part_open (id) DEFERRABLE INITIALLY DEFERRED, has_keys INTEGER CONSTRAINT "nemcon needs PRAGMA foreign_keys = ON" CHECK (has_keys), start TEXT, versions TEXT)`,
    ],
    // It has no constraint, to which the conflict clause of the application's statement would apply.
    ["nemcon_part_keys", `CREATE TABLE nemcon_part_keys (${columns.map((name) => `${name} BLOB`).join(", ")})`],
    ["nemcon_part_sql", "CREATE TABLE nemcon_part_sql (number INTEGER PRIMARY KEY, space TEXT, query TEXT)"],
    ["nemcon_part_write", `CREATE VIEW nemcon_part_write AS SELECT * FROM nemcon_part_keys`],
  ]);
}

/** By name. @param tables in the order of their numbers */
export function partTriggers(tables: readonly Table[], width: number): Map<string, string> {
  const passed = ["number", ...keyColumns("old", width), ...keyColumns("new", width)].map((name) => `new.${name}`);
  const onWrite = "INSTEAD OF INSERT ON nemcon_part_write WHEN";
  return new Map([
    triggerOf("list", `${onWrite} ${IN_PART}`, [`INSERT INTO nemcon_part_keys VALUES(${passed.join()})`]),
    triggerOf("count", `${onWrite} NOT ${IN_PART}`, [
      `SELECT RAISE(ABORT,${quoteText(REFUSAL)}) FROM nemcon_held h CROSS JOIN nemcon_part_sql t WHERE t.number=new.number AND t.space=h.space`,
      countingSql(ALL_TABLES),
    ]),
    ...tables.flatMap((table, number) => [
      ...writeTriggers(table, number, width),
      ...(whyUnwritable(table) === null ? listingTriggers(table, number) : []),
    ]),
  ]);
}

function triggerOf(suffix: string, head: string, body: readonly string[]): [name: string, sql: string] {
  const name = `nemcon_guard_part_${suffix}`;
  return [name, `CREATE TRIGGER ${name} ${head} BEGIN ${body.join(";")};END`];
}

/** The triggers that pass the keys of each written row, by name. */
export function writeTriggers(table: Table, number: number, width: number): Map<string, string> {
  const on = `ON ${quoteName(table.name)}`;
  const key = keyNames(table).map(quoteName);
  const keyArguments = (row: string | null): string =>
    Array.from({ length: width }, (_, at) => (row !== null && at < key.length ? `${row}.${key[at]}` : "NULL")).join();
  const write = (old: string | null, next: string | null): string[] => [
    `INSERT INTO nemcon_part_write VALUES(${number},${keyArguments(old)},${keyArguments(next)})`,
  ];
  return new Map([
    triggerOf(`${number}i`, `AFTER INSERT ${on}`, write(null, "new")),
    triggerOf(`${number}u`, `AFTER UPDATE ${on}`, write("old", "new")),
    triggerOf(`${number}d`, `AFTER DELETE ${on}`, write("old", null)),
  ]);
}

/** Without recursive_triggers, the rows that REPLACE deletes fire no trigger. So these list each row that is in the way. */
function listingTriggers(table: Table, number: number): Map<string, string> {
  const unique = valuesHeld(table);
  const on = `ON ${quoteName(table.name)}`;
  const key = keyNames(table).map(quoteName);
  const listing = unique.map((index) => {
    const found = key.map((name) =>
      outlivingColumns(
        table,
        `(SELECT r.${name} FROM ${quoteName(table.name)} r WHERE ${isInWay(table, index)})`,
        index.isPartialOrExpression ? index.inputs : [],
      ),
    );
    return `INSERT INTO nemcon_part_keys(number,${keyColumns("old", key.length).join()}) VALUES(${number},${found.join()})`;
  });
  const inputs = [...new Set(unique.flatMap((index) => index.inputs.map((at) => columnName(table, at))))];
  return new Map([
    ...(unique.length > 0 ? [triggerOf(`${number}ri`, `BEFORE INSERT ${on} WHEN ${IN_PART}`, listing)] : []),
    ...(inputs.length > 0
      ? [triggerOf(`${number}ru`, `BEFORE UPDATE OF ${inputs.join()} ${on} WHEN ${IN_PART}`, listing)]
      : []),
  ]);
}

function columnName({ columns }: Table, at: number): string {
  return quoteName(columns[at]?.name ?? "");
}

/** The condition that the row `r` has the new row's entry in a unique index. */
function isInWay(table: Table, { inputs, terms, columns, collations, condition }: UniqueIndex): string {
  const valueAt = (at: number): string => {
    const { notNull = false, default: otherwise = null } = table.columns[at] ?? {};
    const given = `new.${columnName(table, at)}`;
    // REPLACE puts the default in place of a forbidden NULL.
    return notNull && otherwise !== null ? `coalesce(${given},${defaultSql(otherwise)})` : given;
  };
  const newRow = inputs.map((at) => `${valueAt(at)} AS ${columnName(table, at)}`).join() || "1";
  const equalities = terms.map((term, part) => {
    const at = columns[part] ?? -1;
    const sides = at < 0 ? `${term}=(SELECT ${term} FROM (SELECT ${newRow}))` : `r.${term}=${valueAt(at)}`;
    return `${sides} COLLATE ${collations[part]}`;
  });
  return [...equalities, ...(condition === "1" ? [] : [condition])].join(" AND ");
}
