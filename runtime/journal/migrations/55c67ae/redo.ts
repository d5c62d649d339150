/**
 * Converts the redo of an SQLite branch from version 2 to version 7. Rows, marks and locks are the same bytes in both.
 * The signatures of tables are computed here for both versions, since neither may change with the participant's code.
 */

import type Database from "better-sqlite3";

import { Reader, UnreadableBytes, Writer } from "../../../base/packing/index.ts";
import { digest, earlierSignature, type ColumnInfo } from "./signature.ts";

const [EARLIER, LATER] = [2, 7];
/** The start time is not known. With the earliest one, other transactions wait for the branch as for any older one. */
const BEGAN = 1;
const NO_FLAGS = 0;
const NO_OWN_CHANGES = 0;

/** @param database with the users' tables @returns a function that throws UnreadableBytes */
export function redoConverter(database: Database.Database): (redo: Uint8Array) => Uint8Array {
  let signatures: ReadonlyMap<string, string> | null = null;
  const out = new Writer();
  return (redo) => {
    const from = new Reader(redo);
    const version = from.byte();
    if (version !== EARLIER) throw new UnreadableBytes(`it has redo of version ${version}, not ${EARLIER}`);
    const tables = from.list(() => ({ table: from.text(), signature: from.text() }));
    signatures ??= laterSignatures(database);
    out.byte(LATER).varint(BEGAN).byte(NO_FLAGS).varint(tables.length);
    // A table that was altered in another way keeps the earlier signature, which fits once that is undone.
    for (const { table, signature } of tables)
      out.text(table).text(signatures.get(`${table} ${signature}`) ?? signature);
    out.raw(redo.subarray(redo.length - from.left)).varint(NO_OWN_CHANGES);
    // No Buffer, as in all entries that are read: its JSON is another.
    return new Uint8Array(out.take());
  };
}

/** By a table's id and a signature of version 2 that it has, or had before columns were added: the one of version 7. */
function laterSignatures(database: Database.Database): ReadonlyMap<string, string> {
  const tables = database.prepare<[], { name: string; wr: number; strict: number }>(
    "SELECT name, wr, strict FROM pragma_table_list WHERE schema = 'main' AND type = 'table'",
  );
  const columnsOf = database.prepare<[string], ColumnInfo>("SELECT * FROM pragma_table_xinfo(?, 'main')");
  const keyIndexOf = database.prepare<[string]>("SELECT 1 FROM pragma_index_list(?, 'main') WHERE origin = 'pk'");
  const signatures = new Map<string, string>();
  for (const { name, wr, strict } of tables.all()) {
    const columns = columnsOf.all(name);
    // Only a key that is the rowid has no index.
    const isKeyRowid = wr === 0 && columns.some(({ pk }) => pk > 0) && keyIndexOf.get(name) === undefined;
    let later = `${wr}${strict}${Number(isKeyRowid)}`;
    for (const [at, { name: column, type, pk, hidden }] of columns.entries()) {
      if (hidden < 2) later += digest([column.toLowerCase(), type.toUpperCase(), pk], 5);
      const earlier = earlierSignature(columns.slice(0, at + 1), wr === 1, strict === 1);
      signatures.set(`${name.toLowerCase()} ${earlier}`, later);
    }
  }
  return signatures;
}
