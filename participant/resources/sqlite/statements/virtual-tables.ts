/**
 * Virtual tables: where they keep their data, and which triggers maintain one as a search index. Such index triggers do
 * not run while a branch is tried out. They run when its images are applied, so the redo needs nothing of the index.
 */

import SqliteDatabase from "better-sqlite3";
import { isWord, namesIn, quoteName, ROWID_NAMES, tokensOf } from "../../../sql/tokens.ts";
import { isUncomputable } from "./failure.ts";
import { programsOf } from "./programs.ts";
import { statementFiring, type Trigger } from "./triggers.ts";

export interface VirtualTable {
  readonly name: string;
  readonly id: string;
  readonly sql: string;
  /** In lower case. */
  readonly module: string;
}

/** How a table's search indexes follow its rows. */
export interface Indexing {
  readonly triggers: readonly Trigger[];
  /** The columns whose update no trigger would pass on, by position. Such an update is applied as a delete and an insert. */
  readonly unfollowed: readonly number[];
  /** The ids of the indexes. */
  readonly indexes: ReadonlySet<string>;
  /** Whether an entry may depend on its row's rowid. */
  readonly namesRowid: boolean;
}

interface IndexedColumn {
  readonly name: string;
  readonly generated: boolean;
}

const INDEX_MODULES = new Set(["fts3", "fts4", "fts5", "rtree", "rtree_i32", "geopoly"]);
/** Their values would differ between the trial before the vote and the commit. */
const VOLATILE_FUNCTIONS = new Set(["random", "randomblob", "changes", "total_changes"]);
const JSON_TABLES = ["json_each", "json_tree"];
/** sqlite-vec's own tables. Its users often name tables of their own after the virtual one. */
const VEC_STORAGE = /^(info|chunks|rowids|auxiliary|(vector_chunks|metadatachunks|metadatatext)\d+)$/;

export function parseVirtualTable(name: string, sql: string): VirtualTable {
  const tokens = tokensOf(sql);
  const module = tokens[tokens.findIndex((token) => isWord(token, "USING")) + 1]?.value ?? "";
  return { name, id: name.toLowerCase(), sql, module: module.toLowerCase() };
}

/**
 * Whether an extension that nemcon lacks may keep this virtual table's data in that table. SQLite can't tell without the
 * extension, and a trigger on such a table makes the whole schema unreadable for connections that have the extension.
 */
export function mayStoreIn({ id, module }: VirtualTable, table: string): boolean {
  return table.startsWith(`${id}_`) && (module !== "vec0" || VEC_STORAGE.test(table.slice(id.length + 1)));
}

/** @returns null: no trigger of the table is an index trigger, or an index would miss inserts or deletes */
export function indexingOf(
  columns: readonly IndexedColumn[],
  triggers: readonly Trigger[],
  virtualTables: readonly VirtualTable[],
): Indexing | null {
  const writes = triggers.flatMap((trigger) =>
    indexesWrittenBy(trigger, columns, virtualTables).map((index) => ({ index, trigger })),
  );
  const unfollowed = new Set<number>();
  for (const writers of Map.groupBy(writes, ({ index }) => index).values()) {
    const on = (event: string): Trigger[] =>
      writers.map(({ trigger }) => trigger).filter((each) => each.event === event);
    if (on("INSERT").length === 0 || on("DELETE").length === 0) return null;
    const named = namesIn(on("INSERT").flatMap(({ tokens }) => tokens));
    const isNamed = ({ name }: IndexedColumn): boolean => named.has(name.toLowerCase());
    const namesGenerated = columns.some((column) => column.generated && isNamed(column));
    for (const [at, column] of columns.entries()) {
      const isFollowed = on("UPDATE").some((update) => update.columns?.includes(column.name.toLowerCase()) ?? true);
      if (!isFollowed && (namesGenerated || isNamed(column))) unfollowed.add(at);
    }
  }
  if (writes.length === 0) return null;
  return {
    triggers: [...new Set(writes.map(({ trigger }) => trigger))],
    unfollowed: [...unfollowed],
    indexes: new Set(writes.map(({ index }) => index.id)),
    namesRowid: writes.some(({ trigger }) => !namesIn(trigger.tokens).isDisjointFrom(ROWID_NAMES)),
  };
}

/**
 * Compiles the trigger in an empty database that has only its table and the indexes that it names.
 *
 * @returns none unless its program writes only search indexes, from nothing but the old and the new row
 */
function indexesWrittenBy(
  trigger: Trigger,
  columns: readonly IndexedColumn[],
  virtualTables: readonly VirtualTable[],
): VirtualTable[] {
  const names = namesIn(trigger.body);
  const indexes = virtualTables.filter(({ id, module }) => names.has(id) && INDEX_MODULES.has(module));
  if (indexes.length === 0) return [];
  const db = new SqliteDatabase(":memory:");
  try {
    const table = quoteName(trigger.tableName);
    const quoted = columns.map(({ name }) => quoteName(name));
    for (const sql of [`CREATE TABLE ${table} (${quoted.join()})`, ...indexes.map((each) => each.sql), trigger.sql])
      db.exec(sql);
    const roots = new Map(db.prepare<[], [number, string]>("SELECT rootpage, name FROM sqlite_schema").raw().all());
    const [, program] = programsOf(
      db,
      statementFiring(
        trigger,
        columns.map(({ name }) => name),
      ),
      roots,
    );
    if (program === undefined || program.scanned.size + program.written.size > 0 || program.mayHalt) return [];
    if (!program.functions.isDisjointFrom(VOLATILE_FUNCTIONS)) return [];
    const addressOf = (name: string): string =>
      [...(programsOf(db, `SELECT * FROM ${quoteName(name)}`, roots)[0]?.openedVirtual ?? [])].join();
    const readable = new Set([...program.writtenVirtual, ...JSON_TABLES.map(addressOf)]);
    if (!program.openedVirtual.isSubsetOf(readable)) return [];
    return indexes.filter(({ name }) => program.writtenVirtual.has(addressOf(name)));
  } catch (error) {
    // It needs another table, or a function or tokenizer of the application.
    if (isUncomputable(error)) return [];
    throw error;
  } finally {
    db.close();
  }
}
