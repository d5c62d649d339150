/**
 * Rewrites a journal in today's format, in one transaction: a kill leaves the earlier journal or the new one.
 *
 * The new rows follow the last earlier one, as if retention had carried everything forward. So the witness and the
 * positions that peers have seen stay true, and no second file has to change with the database.
 */

import type Database from "better-sqlite3";

import type { Entry } from "../../engine/index.ts";
import { RowWriter } from "../codec.ts";
import { createTables, MetaWriter, withNextStart, type Meta } from "../meta.ts";
import { rowsOf, type LastRow } from "../verify.ts";

/** @param end the last row of the journal, which was proven complete */
export function rewriteJournal(
  database: Database.Database,
  { meta, end }: { readonly meta: Meta; readonly end: LastRow },
  entriesOf: (body: Uint8Array) => Entry[],
): void {
  // An incarnation of its own, which begins at the earlier journal's end: peers would otherwise count the new rows as
  // earlier ones, and accept an older copy. A node that never started has no rows, and perhaps no witness yet.
  const started = meta.incarnation === 0 ? meta : withNextStart(meta, end.sequence, 1);
  const rewrite = database.transaction(() => {
    createTables(database);
    const insert = database.prepare("INSERT INTO nemcon_journal (sequence, body) VALUES (?, ?)");
    const remove = database.prepare("DELETE FROM nemcon_journal WHERE sequence = ?");
    const writer = new RowWriter();
    let { sequence, chain } = end;
    for (const row of rowsOf(database)) {
      if (row.sequence > end.sequence) break;
      sequence += 1;
      writer.begin({ sequence, incarnation: started.incarnation, chain });
      for (const entry of entriesOf(row.body)) writer.add(entry);
      const { body, checksum } = writer.finish();
      remove.run(row.sequence);
      insert.run(sequence, body);
      chain = checksum;
    }
    new MetaWriter(database).write({ ...started, anchor: { sequence: end.sequence + 1, chain: end.chain } });
  });
  rewrite.immediate();
}
