/**
 * While an older SQLite, such as 3.40, searches a numeric column for the children of a row, it turns the row's own key from
 * digits into a number. Triggers then list 7 in place of '07', and the part would lose that row's change.
 */

import { refused } from "../../../sql/refusal.ts";
import { quoteName } from "../../../sql/tokens.ts";
import type { ChangedRow } from "../rows/footprint.ts";
import type { Rows } from "../rows/rows.ts";
import { columnAt, isNumeric, type Schema, type Table } from "../statements/schema.ts";

function hasNumericChild(schema: Schema, table: Table, column: number): boolean {
  return table.referencedBy.some(({ child, columns, parentColumns }) =>
    parentColumns.some(
      (name, part) =>
        columnAt(table, name) === column && isNumeric(schema.tables.get(child)?.columns[columns[part] ?? -1]),
    ),
  );
}

/** A listed number may stand for a text if it names no row, or if a committed text has its value. @throws Refusal */
export function checkListedKey(schema: Schema, { table, key, before, after }: ChangedRow, committed: Rows): void {
  for (const [part, at] of table.key.entries()) {
    const [value, column] = [key[part], table.columns[at]];
    if (typeof value !== "bigint" && typeof value !== "number") continue;
    if (column === undefined || isNumeric(column) || !hasNumericChild(schema, table, at)) continue;
    const name = quoteName(column.name);
    const twin = `SELECT 1 FROM main.${quoteName(table.name)} WHERE ${name} >= '' AND ${name} = CAST(? AS NUMERIC)`;
    if ((before === null && after === null) || committed.prepare(twin).get(value) !== undefined)
      throw refused(
        `The application's SQLite may have turned a text of ${table.name}.${column.name} into the number ${value}, because a numeric column refers to it. Give both columns of that foreign key the same type.`,
      );
  }
}
