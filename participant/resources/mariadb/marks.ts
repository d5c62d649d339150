/** Deletes rows of `nemcon_marks` and `nemcon_tickets`. */

import { statement, type ServerStatement } from "../sql-common/server.ts";
import { hex } from "./own-branches.ts";

export interface OwnedRow {
  readonly owner: string;
  readonly id: string;
}

/** Row by row through the key: a scan of the table would wait for the marks of prepared branches. */
export function deletionOf(marks: readonly OwnedRow[], table = "nemcon_marks"): ServerStatement {
  const keys = marks.map(({ owner, id }) => `SELECT ${ascii(owner)} AS owner, ${ascii(id)} AS id`).join(" UNION ALL ");
  return statement(
    `DELETE marks FROM (${keys}) ended STRAIGHT_JOIN ${table} marks FORCE INDEX (PRIMARY) ON marks.owner = ended.owner AND marks.id = ended.id`,
  );
}

export function ascii(text: string): string {
  return `_ascii ${hex(text)} COLLATE ascii_bin`;
}
