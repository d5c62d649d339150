/** The SQL that an application runs before and after a request, in one transaction that it then rolls back. */

import { PART_CHARACTERS, type PartScript } from "../../../../runtime/base/values/index.ts";
import { quoteName, quoteText } from "../../../sql/tokens.ts";
import { writeCountKey } from "../outside/guard-triggers.ts";
import { tableOf } from "../rows/images.ts";
import { changedAt, type Changes, type RowChange } from "../rows/redo.ts";
import { hasKeySql, type Image } from "../rows/rows.ts";
import type { Table } from "../statements/schema.ts";
import { HEADING, type PartCapture } from "./capture.ts";
import { FLUSH_INDEXES } from "./indexes.ts";
import { ALL_TABLES, writeTriggers } from "./triggers.ts";
import { literalOf, withKnownFunctions } from "./values.ts";

export const WRITE_COUNT = `SELECT coalesce((SELECT value FROM main.nemcon_meta WHERE key = ${quoteText(writeCountKey(ALL_TABLES))}), '0')`;

/** Rows above the limit are not sent, so that the refusal reaches every HTTP client. */
const BODY = `SELECT '{"rows":"' || iif(length(lines) > ${PART_CHARACTERS}, 'large', lines) || '"}' FROM (SELECT group_concat(line, ';') AS lines FROM (`;
const READ_OUT = `SELECT ${quoteText(BODY)} || ${withKnownFunctions("group_concat(query, ' UNION ALL ')")} || '))' FROM nemcon_part_sql WHERE number IN (SELECT ${HEADING} UNION SELECT number FROM nemcon_part_keys)`;

/** A row whose id an UPDATE has raised is put back by an INSERT, which would raise the table's high value too. */
const SAVE_HIGH_VALUES =
  "UPDATE nemcon_part_open SET versions = (SELECT json_group_object(name, seq) FROM sqlite_sequence)";
const RESTORE_HIGH_VALUES =
  "UPDATE sqlite_sequence SET seq = coalesce((SELECT value FROM nemcon_part_open, json_each(versions) WHERE key = name), 0)";

/**
 * @param request tells this request's rows from those of others
 * @param earlier what the branch has changed so far
 * @param needsKeys whether a connection with foreign keys off is refused
 */
export function scriptOf(capture: PartCapture, request: string, earlier: Changes, needsKeys: boolean): PartScript {
  const flush = capture.indexes.length > 0 ? FLUSH_INDEXES : [];
  const hasEarlier = earlier.rows.length + earlier.highValues.size > 0;
  return {
    first: [
      // A write comes first, so that even a deferred transaction waits by its busy timeout. The guards of an aborted branch
      // may still be in the file, and need not stop a transaction that never commits.
      "DELETE FROM nemcon_held",
      `INSERT INTO nemcon_part_open (id, has_keys, start) SELECT 1, ${needsKeys ? "foreign_keys" : 1}, 'start:${request}:' || (${WRITE_COUNT}) || ':' || ${capture.highValuesSql} FROM pragma_foreign_keys`,
      ...(hasEarlier ? [...replayEarlierRowsSql(capture, earlier), ...flush] : []),
      `UPDATE nemcon_part_open SET broken = -1, versions = ${capture.versionsSql}`,
    ],
    last: [...flush, READ_OUT],
    searchIndexes: capture.indexes.map(({ id }) => id),
  };
}

/** Gives a later call the rows of the earlier ones. Cascades can't be turned off, so the result is read out as well. */
function replayEarlierRowsSql(capture: PartCapture, { rows, highValues, signatures }: Changes): string[] {
  const { schema, tables } = capture;
  const changed = tables.filter(({ id }) => signatures.has(id));
  // The rows already have what these triggers did. The rollback restores the dropped triggers.
  const triggers = changed.flatMap((table) => table.triggers);
  // SQLite fires the newest trigger first, and after OR FAIL no further one. So nemcon's triggers are created again too.
  const own = changed
    .filter((table) => table.triggers.some(({ isAfter }) => isAfter))
    .flatMap((table) => [...writeTriggers(table, tables.indexOf(table), capture.width)]);
  const [deletes, updates, inserts]: [string[], string[], string[]] = [[], [], []];
  for (const row of rows) {
    const table = tableOf(schema, row);
    if (row.after === null) deletes.push(`DELETE FROM ${quoteName(table.name)} WHERE ${hasKeyOf(table, row)}`);
    else if (row.before === null) inserts.push(insertOf(table, row, row.after));
    else
      updates.push(
        `${quoteName(table.name)} SET ${assignmentsOf(table, row.before, row.after)} WHERE ${hasKeyOf(table, row)}`,
      );
  }
  const others = `SELECT 'row' AS line FROM nemcon_part_keys WHERE number NOT IN (${changed.map((table) => tables.indexOf(table)).join()})`;
  const lines = [others, ...changed.map((table) => capture.rowsQuery(table, "unsigned"))].join(" UNION ALL ");
  return [
    ...triggers.map(({ name }) => `DROP TRIGGER main.${quoteName(name)}`),
    "PRAGMA defer_foreign_keys = ON",
    // A child leaves its parent before that is deleted, and an update may need a unique value that a later row frees.
    ...updates.map((update) => `UPDATE OR IGNORE ${update}`),
    ...deletes,
    ...(rows.length - inserts.length > 1 ? updates.toReversed().map((update) => `UPDATE OR IGNORE ${update}`) : []),
    ...(changed.some(({ autoincrement }) => autoincrement)
      ? [SAVE_HIGH_VALUES, ...inserts, RESTORE_HIGH_VALUES]
      : inserts),
    ...[...highValues].flatMap(([name, highValue]) => [
      `INSERT INTO sqlite_sequence SELECT ${quoteText(name)}, 0 WHERE ${quoteText(name)} NOT IN (SELECT name FROM sqlite_sequence)`,
      `UPDATE sqlite_sequence SET seq = ${highValue} WHERE name = ${quoteText(name)} AND CAST(seq AS INTEGER) < ${highValue}`,
    ]),
    "PRAGMA defer_foreign_keys = OFF",
    ...triggers.map(({ sql }) => sql),
    ...own.flatMap(([name, sql]) => [`DROP TRIGGER main.${name}`, sql]),
    `UPDATE nemcon_part_open SET start = start || coalesce((SELECT group_concat(';earlier-' || line, '') FROM (${lines})), '')`,
  ];
}

function hasKeyOf(table: Table, { key }: RowChange): string {
  return hasKeySql(table, key.map(literalOf));
}

function storedNames({ stored, columns }: Table): string[] {
  return stored.map((at) => quoteName(columns[at]?.name ?? ""));
}

function assignmentsOf(table: Table, before: Image, after: Image): string {
  const names = storedNames(table);
  return changedAt(before, after)
    .map((at) => `${names[at]} = ${literalOf(after[at] ?? null)}`)
    .join();
}

function insertOf(table: Table, { key }: RowChange, after: Image): string {
  const hidden = table.rowidColumn === null ? table.rowid : null;
  const names = hidden === null ? storedNames(table) : [hidden, ...storedNames(table)];
  const values = hidden === null ? after : [...key, ...after];
  return `INSERT OR IGNORE INTO ${quoteName(table.name)} (${names.join()}) VALUES (${values.map(literalOf).join()})`;
}
