/** What the user's schema says: tables, keys, indexes, foreign keys and triggers of one schema version. */

import { createHash } from "node:crypto";
import type Database from "better-sqlite3";
import { isUncomputable } from "./failure.ts";
import { listAt } from "../../../../runtime/databases/sql/index.ts";
import {
  type Token,
  columnNameOf,
  isSymbol,
  isWord,
  namesIn,
  quoteName,
  quoteText,
  sqlOf,
  tokensOf,
} from "../../../sql/tokens.ts";
import { isPlannableIndex, isPlannableTable } from "./plannable.ts";
import { parseTrigger, type Trigger } from "./triggers.ts";
import { type Indexing, indexingOf, mayStoreIn, parseVirtualTable, type VirtualTable } from "./virtual-tables.ts";

export type Affinity = "integer" | "numeric" | "real" | "text" | "blob";
export type Collation = "BINARY" | "NOCASE" | "RTRIM";

export interface Column {
  readonly name: string;
  readonly affinity: Affinity;
  /** What comparisons with it use; null: one that only the application has. */
  readonly collation: Collation | null;
  readonly generated: boolean;
  readonly notNull: boolean;
  /** The type that a STRICT table checks, in upper case; null: it checks none. */
  readonly strictType: string | null;
  /** Its DEFAULT as written; null: none. */
  readonly default: string | null;
}

export interface UniqueIndex {
  readonly name: string;
  /** Positions among the table's columns. */
  readonly columns: readonly number[];
  readonly collations: readonly Collation[];
  /** Partial or on an expression: only SQLite can tell which values it has, so no row is looked up by it. */
  readonly isPartialOrExpression: boolean;
  /** The columns on which a row's entry depends. */
  readonly inputs: readonly number[];
  /** The indexed columns or expressions, as SQL. */
  readonly terms: readonly string[];
  /** Which rows it has, as SQL. */
  readonly condition: string;
}

export interface ForeignKey {
  readonly child: string;
  readonly columns: readonly number[];
  /** In lower case; may not exist. */
  readonly parent: string;
  readonly parentColumns: readonly string[];
  /** A key that names no parent columns compares by the primary key's collations, which may differ from the columns'. */
  readonly collations?: readonly Collation[];
}

export interface Table {
  /** As written, for SQL and for people. */
  readonly name: string;
  /** In lower case, for locks and look-ups. */
  readonly id: string;
  /** Generated ones included. */
  readonly columns: readonly Column[];
  /** Positions of the columns that are not generated: what an image holds. */
  readonly stored: readonly number[];
  /** How SQL calls the rowid: the INTEGER PRIMARY KEY column or a name that no column hides; null: WITHOUT ROWID. */
  readonly rowid: string | null;
  /** Position of the INTEGER PRIMARY KEY. */
  readonly rowidColumn: number | null;
  /** WITHOUT ROWID: positions and collations of the primary key; else empty. */
  readonly key: readonly number[];
  readonly keyCollations: readonly Collation[];
  /** The declared primary key's columns, in its order; empty where there is none. */
  readonly primary: readonly number[];
  readonly primaryCollations: readonly Collation[];
  readonly autoincrement: boolean;
  readonly strict: boolean;
  /** Whether a planned write handles each clause of its definition and of its indexes (plannable.ts). */
  readonly isPlannable: boolean;
  readonly unique: readonly UniqueIndex[];
  /** All its indexes, unique or not. */
  readonly indexes: readonly UniqueIndex[];
  /** The columns with which an index begins. */
  readonly leading: readonly number[];
  readonly foreignKeys: readonly ForeignKey[];
  /** Foreign keys of other tables, or its own, that refer to this one. */
  readonly referencedBy: readonly ForeignKey[];
  /** Its CREATE TABLE, as text and as tokens. */
  readonly definition: string;
  readonly tokens: readonly Token[];
  /** The user's triggers on it, without those of `indexing`. */
  readonly triggers: readonly Trigger[];
  /** null: no search index follows it. */
  readonly indexing: Indexing | null;
  /** Why no branch may write to it; null where all is well. */
  readonly refusal: string | null;
  /** Whether it gets triggers that refuse writes from outside (guard-triggers.ts). */
  readonly isGuarded: boolean;
  /** What images of its rows mean: the kind of table, and each stored column by its name, type and place in the key (`layoutOf`). */
  readonly signature: string;
  /** The columns as SQLite lists them. */
  readonly declared: readonly ColumnRow[];
}

export interface Schema {
  readonly version: number;
  readonly tables: ReadonlyMap<string, Table>;
  /** Root page of a table or an index to the table's id. */
  readonly roots: ReadonlyMap<number, string>;
  /** Whether the file has AUTOINCREMENT high values. */
  readonly hasSequences: boolean;
  /** Virtual tables, and the tables in which they keep their data. None of them is among `tables`. */
  readonly virtualTables: ReadonlySet<string>;
  /** The user's triggers on tables and views, by name. */
  readonly triggers: ReadonlyMap<string, Trigger>;
  /** The names of the triggers that keep search indexes. */
  readonly indexTriggers: readonly string[];
  /** Views and their triggers: what a statement reaches that names one. */
  readonly views: ReadonlyMap<string, readonly Token[]>;
  /** By id, why two tables or views can't be told apart. `tables` has only one of them, and refuses it. */
  readonly ambiguous: ReadonlyMap<string, string>;
}

/** A row of `sqlite_schema`. */
export interface SchemaEntry {
  readonly type: string;
  readonly name: string;
  readonly tbl_name: string;
  readonly rootpage: number | null;
  readonly sql: string | null;
}
interface ColumnRow {
  readonly name: string;
  readonly type: string;
  readonly notnull: number;
  readonly dflt_value: string | null;
  readonly pk: number;
  readonly hidden: number;
}
interface IndexRow {
  readonly name: string;
  readonly unique: number;
  readonly origin: string;
  readonly partial: number;
}
interface IndexColumnRow {
  readonly cid: number;
  readonly name: string | null;
  readonly coll: string;
  readonly key: number;
}
interface ForeignKeyRow {
  readonly id: number;
  readonly table: string;
  readonly from: string;
  readonly to: string | null;
}

/** Names that belong to nemcon's journal or to SQLite. */
export function isReserved(name: string): boolean {
  return /^(nemcon|sqlite)_/i.test(name);
}

/** nemcon's own triggers, which refuse writes from outside (guard-triggers.ts). */
function isGuard(trigger: string): boolean {
  return /^nemcon_guard_/i.test(trigger);
}

/** Whether the table has a rowid beside its declared primary key. */
export function hasHiddenRowid({ rowid, rowidColumn, primaryCollations }: Table): boolean {
  return rowid !== null && rowidColumn === null && primaryCollations.length > 0;
}

/** Whether the index is the key of a table WITHOUT ROWID, or holds the same rows equal. */
export function isRowKeyIndex(
  table: Table,
  { columns, collations }: Pick<UniqueIndex, "columns" | "collations">,
): boolean {
  const { rowid, key, keyCollations } = table;
  return rowid === null && columns.join() === key.join() && collations.join() === keyCollations.join();
}

export function firesInBranches({ indexTriggers }: Schema, trigger: string): boolean {
  return !isGuard(trigger) && !indexTriggers.includes(trigger);
}

/** Rows of a statement without parameters, integers as numbers whatever the connection's default. */
function all<Row>(db: Database.Database, sql: string): Row[] {
  return db.prepare<[], Row>(sql).safeIntegers(false).all();
}

const versions = new WeakMap<Database.Database, Database.Statement<[], number>>();

/** Changes with every change of the schema, by anyone. */
export function schemaVersion(db: Database.Database): number {
  const known = versions.get(db) ?? db.prepare<[], number>("PRAGMA main.schema_version").pluck().safeIntegers(false);
  versions.set(db, known);
  return known.get() ?? 0;
}

export function entriesOf(db: Database.Database): SchemaEntry[] {
  return all<SchemaEntry>(db, "SELECT type, name, tbl_name, rootpage, sql FROM main.sqlite_schema ORDER BY rowid");
}

/** Nothing is written. @param hasForeignKeys false: the tables are read as if they declared none */
export function readSchema(db: Database.Database, hasForeignKeys = true): Schema {
  // One snapshot, since another program may be migrating the file.
  if (!db.inTransaction) return db.transaction(() => readSchema(db, hasForeignKeys))();
  const version = schemaVersion(db);
  const entries = entriesOf(db);
  const listed = all<{ name: string; type: string; wr: number; strict: number }>(
    db,
    "SELECT name, type, wr, strict FROM pragma_table_list WHERE schema = 'main'",
  );
  const virtual = entries
    .filter(({ type, rootpage }) => type === "table" && !rootpage)
    .map(({ name, sql }) => parseVirtualTable(name, sql ?? ""));
  const modules = new Set(all<{ name: string }>(db, "PRAGMA module_list").map(({ name }) => name));
  const extensions = virtual.filter(({ module }) => !modules.has(module));
  const triggers = entries
    .filter(({ type, name }) => type === "trigger" && !isGuard(name))
    .map(({ name, tbl_name, sql }) => parseTrigger(name, tbl_name, sql ?? ""));
  const byTable = Map.groupBy(entries, ({ tbl_name }) => tbl_name.toLowerCase());
  const ambiguous = ambiguousAmong(listed.map(({ name }) => name));
  const bare = new Map<string, Table>();
  const virtualTables = new Set<string>();
  for (const { name, type, wr, strict } of listed) {
    const id = name.toLowerCase();
    if (type === "view" || isReserved(name)) continue;
    if (type !== "table" || extensions.some((each) => mayStoreIn(each, id))) virtualTables.add(id);
    else {
      const declared = { own: byTable.get(id) ?? [], triggers: triggers.filter(({ table }) => table === id), virtual };
      const read = readTable(db, name, wr === 1, strict === 1, declared);
      const [ofColumns = read.refusal] = ambiguousAmong(read.columns.map((column) => column.name)).values();
      const table = { ...read, refusal: ambiguous.get(id) ?? ofColumns };
      bare.set(id, hasForeignKeys ? table : { ...table, foreignKeys: [] });
    }
  }
  const roots = new Map<number, string>();
  for (const { rootpage, tbl_name } of entries) if (rootpage) roots.set(rootpage, tbl_name.toLowerCase());
  return {
    version,
    tables: withParents(bare),
    roots,
    hasSequences: entries.some(({ name }) => name === "sqlite_sequence"),
    virtualTables,
    ambiguous,
    triggers: new Map(triggers.map((trigger) => [trigger.name, trigger])),
    indexTriggers: [...bare.values()].flatMap(({ indexing }) => indexing?.triggers.map(({ name }) => name) ?? []),
    views: new Map(
      listed
        .filter(({ type }) => type === "view")
        .map(({ name }) => [
          name.toLowerCase(),
          entries
            .filter(({ tbl_name }) => tbl_name.toLowerCase() === name.toLowerCase())
            .flatMap(({ sql }) => tokensOf(sql ?? "")),
        ]),
    ),
  };
}

/** SQLite folds only the ASCII letters of a name. Stored ids fold all letters, so two names may have one id. */
function ambiguousAmong(names: readonly string[]): Map<string, string> {
  const twins = [...Map.groupBy(names, (name) => name.toLowerCase())].filter(([, same]) => same.length > 1);
  return new Map(
    twins.map(([id, same]) => [
      id,
      `The names ${same.toSorted().join(" and ")} differ only in their case, so nemcon can't tell them apart. Rename one.`,
    ]),
  );
}

/** What `sqlite_schema` says about a table. */
interface Declarations {
  readonly own: readonly SchemaEntry[];
  readonly triggers: readonly Trigger[];
  /** All virtual tables of the file. */
  readonly virtual: readonly VirtualTable[];
}

function readTable(
  db: Database.Database,
  name: string,
  withoutRowid: boolean,
  strict: boolean,
  { own, triggers, virtual }: Declarations,
): Table {
  const id = name.toLowerCase();
  const definition = own.find(({ type }) => type === "table")?.sql ?? "";
  const tokens = tokensOf(definition);
  const rows = all<ColumnRow>(db, `PRAGMA main.table_xinfo(${quoteName(name)})`);
  const declared = declaredCollations(tokens);
  const columns = rows.map((row, at) => ({
    name: row.name,
    collation: collationNamed(declared[at] ?? "BINARY"),
    affinity: affinityOf(row.type, strict),
    generated: row.hidden >= 2,
    // A key of a table WITHOUT ROWID holds no NULL, declared or not.
    notNull: row.notnull === 1 || (withoutRowid && row.pk > 0),
    strictType: strict && row.type.toUpperCase() !== "ANY" ? row.type.toUpperCase() : null,
    default: row.dflt_value,
  }));
  const listed = all<IndexRow>(db, `PRAGMA main.index_list(${quoteName(name)})`);
  const indexes = listed.filter((index) => index.unique === 1);
  const primary = rows.map((row, at) => ({ at, ...row })).filter((row) => row.pk > 0);
  const isAlias =
    !withoutRowid &&
    primary.length === 1 &&
    primary[0]?.type.toUpperCase() === "INTEGER" &&
    !indexes.some((index) => index.origin === "pk");
  const rowidColumn = isAlias ? (primary[0]?.at ?? null) : null;
  const names = new Set(columns.map((column) => column.name.toLowerCase()));
  const free = ["rowid", "_rowid_", "oid"].find((word) => !names.has(word));
  const rowid = withoutRowid ? null : rowidColumn === null ? (free ?? null) : (columns[rowidColumn]?.name ?? null);
  const read = indexes.map((index) => ({ origin: index.origin, ...readIndex(db, index, own, columns) }));
  const key = withoutRowid ? read.find((index) => index.origin === "pk") : undefined;
  const everyIndex = listed.map((index) => readIndex(db, index, own, columns).index);
  const foreign = readForeignKeys(db, id, name, columns);
  const refusal = whyRefused(name, rowid, withoutRowid, read, tokens, triggers);
  const indexing = indexingOf(columns, triggers, virtual);
  return {
    name,
    id,
    columns,
    stored: columns.flatMap((column, at) => (column.generated ? [] : [at])),
    rowid,
    rowidColumn,
    key: key?.index.columns ?? [],
    keyCollations: key?.index.collations ?? [],
    primary: primary.toSorted((a, b) => a.pk - b.pk).map(({ at }) => at),
    primaryCollations: read.find(({ origin, custom }) => origin === "pk" && custom === null)?.index.collations ?? [],
    autoincrement: tokens.some((token) => isWord(token, "AUTOINCREMENT")),
    strict,
    isPlannable:
      isPlannableTable(tokens) &&
      own.every(({ type, sql }) => type !== "index" || sql === null || isPlannableIndex(tokensOf(sql))),
    indexes: everyIndex,
    leading: everyIndex.flatMap((index) => index.columns.slice(0, 1)),
    unique: read.map(({ index }) => index),
    foreignKeys: foreign,
    referencedBy: [],
    definition,
    tokens,
    triggers: triggers.filter((trigger) => indexing?.triggers.includes(trigger) !== true),
    indexing,
    refusal: refusal ?? whyUncomputable(db, name),
    // A table that only the application can write may still be the parent of a branch's rows.
    isGuarded: (withoutRowid || rowid !== null) && read.every(({ custom }) => custom === null),
    signature: signatureOf(rows, [withoutRowid, strict, rowidColumn !== null]),
    declared: rows,
  };
}

/** Every redo has the signatures of its tables: 30 bits tell two columns apart. */
const COLUMN_LENGTH = 5;

function signatureOf(rows: readonly ColumnRow[], kind: readonly boolean[]): string {
  const columns = rows
    .filter(({ hidden }) => hidden < 2)
    .map(({ name, type, pk }) =>
      createHash("sha256")
        .update(JSON.stringify([name.toLowerCase(), type.toUpperCase(), pk]))
        .digest("base64")
        .slice(0, COLUMN_LENGTH),
    );
  return [kind.map(Number).join(""), ...columns].join("");
}

/** A signature's parts: `columns` are as many, and in the same order, as the values of an image. */
export function layoutOf(signature: string): { readonly kind: string; readonly columns: readonly string[] } {
  const columns = [];
  for (let at = 3; at < signature.length; at += COLUMN_LENGTH) columns.push(signature.slice(at, at + COLUMN_LENGTH));
  return { kind: signature.slice(0, 3), columns };
}

function whyRefused(
  name: string,
  rowid: string | null,
  withoutRowid: boolean,
  indexes: readonly { custom: string | null }[],
  tokens: readonly Token[],
  triggers: readonly Trigger[],
): string | null {
  if (rowid === null && !withoutRowid)
    return `Columns of ${name} hide all three names of its rowid, so its rows can't be named. Rename one of rowid, _rowid_ and oid.`;
  const custom = indexes.find((index) => index.custom !== null)?.custom;
  if (custom)
    return `A unique key of ${name} uses the collation ${custom}, which nemcon can't compare by. Use BINARY, NOCASE or RTRIM.`;
  if (containsTokens(tokens, "ON", "CONFLICT", "ROLLBACK"))
    return `A constraint of ${name} says ON CONFLICT ROLLBACK, which would end the work of other branches too. Use ABORT.`;
  if (
    triggers.some(
      (trigger) =>
        containsTokens(trigger.tokens, "OR", "ROLLBACK") || containsTokens(trigger.tokens, "RAISE", "(", "ROLLBACK"),
    )
  )
    return `A trigger on ${name} rolls back, which would end the work of other branches too. Use ABORT.`;
  return null;
}

/**
 * A commit writes whole rows, so it needs every generated column and index of the table, also where the branch's own
 * statement does not. These two statements are only compiled; neither depends on the connection's triggers and settings.
 */
function whyUncomputable(db: Database.Database, name: string): string | null {
  try {
    db.prepare(`SELECT * FROM main.${quoteName(name)}`);
    db.prepare(`REINDEX main.${quoteName(name)}`);
    return null;
  } catch (error) {
    if (!isUncomputable(error)) throw error;
    return `An index or a generated column of ${name} needs a function or collation that only the application has (${error.message}), so nemcon can't write its rows. Write them with the application's own connection, or use what SQLite has built in.`;
  }
}

/** Whether these words and symbols follow each other somewhere. */
export function containsTokens(tokens: readonly Token[], ...wanted: readonly string[]): boolean {
  return tokens.some((_, at) =>
    wanted.every((want, offset) => isWord(tokens[at + offset], want) || isSymbol(tokens[at + offset], want)),
  );
}

const collations: readonly Collation[] = ["BINARY", "NOCASE", "RTRIM"];

function collationNamed(name: string): Collation | null {
  return collations.find((each) => each === name.toUpperCase()) ?? null;
}

/**
 * The collation that each column of a CREATE TABLE names, by position. No pragma tells it, and a copy of the table can't
 * be made to ask: its definition may need the application's functions and collations.
 */
function declaredCollations(tokens: readonly Token[]): (string | undefined)[] {
  const names: (string | undefined)[] = [];
  let [depth, column] = [0, 0];
  for (const [at, token] of tokens.entries()) {
    if (isSymbol(token, "(")) depth += 1;
    else if (isSymbol(token, ")")) depth -= 1;
    else if (depth === 1 && isSymbol(token, ",")) column += 1;
    else if (depth === 1 && isWord(token, "COLLATE")) names[column] = tokens[at + 1]?.value;
  }
  return names;
}

function readIndex(
  db: Database.Database,
  row: IndexRow,
  entries: readonly SchemaEntry[],
  columns: readonly Column[],
): { index: UniqueIndex; custom: string | null } {
  const read = all<IndexColumnRow>(db, `PRAGMA main.index_xinfo(${quoteName(row.name)})`);
  const parts = read.filter((part) => part.key === 1);
  const definition = entries.find(({ type, name }) => type === "index" && name === row.name)?.sql ?? "";
  const tokens = withPlainStrings(withoutQualifiers(tokensOf(definition)), columns);
  const { items, end } = listAt(tokens, tokens.findIndex((token) => isSymbol(token, "(")) + 1);
  const named = namesIn([...items.flat(), ...tokens.slice(end)]);
  const isInput = ({ name }: Column, at: number): boolean =>
    named.has(name.toLowerCase()) || parts.some(({ cid }) => cid === at);
  const expressions = items.map((item) => sqlOf(isWord(item.at(-1), "ASC", "DESC") ? item.slice(0, -1) : item));
  return {
    custom: parts.find((part) => collationNamed(part.coll) === null)?.coll ?? null,
    index: {
      name: row.name,
      columns: parts.map((part) => part.cid),
      collations: parts.map((part) => part.coll.toUpperCase() as Collation),
      isPartialOrExpression: row.partial === 1 || parts.some((part) => part.cid < 0),
      inputs: columns.flatMap((column, at) => (isInput(column, at) ? [at] : [])),
      terms: parts.map(({ name }, at) => (name === null ? `(${expressions[at]})` : quoteName(name))),
      condition: row.partial === 1 ? `(${sqlOf(tokens.slice(end + 2))})` : "1",
    },
  };
}

/** An index's condition may name its table and schema, but the table has an alias wherever nemcon uses the condition. */
function withoutQualifiers(tokens: readonly Token[]): Token[] {
  return tokens.flatMap((token, at): Token[] => {
    if (isSymbol(token, ".") || isSymbol(tokens[at + 1], ".")) return [];
    // After a dot, SQLite takes a string or a keyword for a name too.
    return isSymbol(tokens[at - 1], ".") ? [{ ...token, kind: "quoted", text: quoteName(token.value) }] : [token];
  });
}

/** In a stored schema, SQLite takes a double-quoted name that it can't resolve for a string. In a statement it does not. */
function withPlainStrings(tokens: readonly Token[], columns: readonly Column[]): Token[] {
  const names = new Set(["rowid", "_rowid_", "oid", ...columns.map(({ name }) => name.toLowerCase())]);
  return tokens.map((token, at) => {
    const isName = !token.text.startsWith('"') || names.has(token.value.toLowerCase()) || isSymbol(tokens[at + 1], "(");
    return isName ? token : { ...token, text: quoteText(token.value) };
  });
}

function readForeignKeys(db: Database.Database, id: string, name: string, columns: readonly Column[]): ForeignKey[] {
  const rows = all<ForeignKeyRow>(db, `PRAGMA main.foreign_key_list(${quoteName(name)})`);
  return [...Map.groupBy(rows, (row) => row.id).values()].map((parts) => ({
    child: id,
    columns: parts.map((part) => columns.findIndex((column) => column.name.toLowerCase() === part.from.toLowerCase())),
    parent: (parts[0]?.table ?? "").toLowerCase(),
    parentColumns: parts.flatMap((part) => (part.to === null ? [] : [part.to.toLowerCase()])),
  }));
}

/** Joins foreign keys with the tables that they refer to. */
function withParents(bare: ReadonlyMap<string, Table>): Map<string, Table> {
  const foreign = [...bare.values()].flatMap((table) =>
    table.foreignKeys.map((key) => withParentColumns(key, bare.get(key.parent))),
  );
  return new Map(
    [...bare].map(([id, table]) => {
      const referencedBy = foreign.filter((key) => key.parent === id);
      // The row's own lock would do for uniqueness, but children share this one without shutting out updates of the row.
      const rowid: UniqueIndex[] =
        table.rowidColumn !== null && referencedBy.length > 0
          ? [
              {
                name: "rowid",
                columns: [table.rowidColumn],
                inputs: [table.rowidColumn],
                collations: ["BINARY"],
                isPartialOrExpression: false,
                terms: [quoteName(table.rowid ?? "")],
                condition: "1",
              },
            ]
          : [];
      return [
        id,
        {
          ...table,
          foreignKeys: foreign.filter((key) => key.child === id),
          referencedBy,
          unique: [...rowid, ...table.unique],
        },
      ];
    }),
  );
}

function withParentColumns(key: ForeignKey, parent: Table | undefined): ForeignKey {
  if (key.parentColumns.length > 0 || parent === undefined) return key;
  const positions = parent.rowidColumn === null ? parent.primary : [parent.rowidColumn];
  return {
    ...key,
    collations: parent.primaryCollations,
    parentColumns: positions.map((at) => parent.columns[at]?.name.toLowerCase() ?? ""),
  };
}

/** A column's DEFAULT as an expression of a statement. @param declared as SQLite lists it: without its parentheses */
export function defaultSql(declared: string): string {
  const tokens = tokensOf(declared);
  const [first] = tokens;
  if (first === undefined || tokens.length > 1) return `(${sqlOf(tokens)})`;
  // SQLite takes a lone name after DEFAULT for a text.
  const isName = columnNameOf(first) !== null && !isWord(first, "TRUE", "FALSE");
  return isName ? quoteText(first.kind === "word" ? first.text : first.value) : first.text;
}

export function isNumeric(column: Column | undefined): boolean {
  return column !== undefined && column.affinity !== "text" && column.affinity !== "blob";
}

function affinityOf(type: string, strict: boolean): Affinity {
  const name = type.toUpperCase();
  if (strict && name === "ANY") return "blob";
  if (name.includes("INT")) return "integer";
  if (/CHAR|CLOB|TEXT/.test(name)) return "text";
  if (name === "" || name.includes("BLOB")) return "blob";
  if (/REAL|FLOA|DOUB/.test(name)) return "real";
  return "numeric";
}

export function columnAt(table: Table, name: string): number {
  return table.columns.findIndex((column) => column.name.toLowerCase() === name);
}
