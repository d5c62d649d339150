/** Drawn schemas of applications: each kind of key, with collations, defaults, constraints, parents, triggers and indexes. */

import type { SeededRandom } from "../../../../lab/random.ts";

/** "text" has a hidden rowid beside its key, and "clustered" is a table WITHOUT ROWID. */
type KeyKind = "integer" | "autoincrement" | "text" | "clustered";
/** "by-key" finds its entries by the table's key. "incomplete" was added later, and lacks all but one of the rows. */
type IndexKind = "none" | "external" | "fts4" | "rtree" | "by-key" | "incomplete";
type Collation = "BINARY" | "NOCASE" | "RTRIM";

export interface DrawnTable {
  readonly name: string;
  readonly key: KeyKind;
  /** How its key is compared. */
  readonly collation: Collation;
  /** Whether only the key's index has that collation, and not its column. SQLite lets no foreign key refer to such a key. */
  readonly isCollatedInKey: boolean;
  readonly index: IndexKind;
  /** The highest key of its first rows. */
  readonly last: number;
  readonly hasCheck: boolean;
  /** Whether a second table keeps the hidden rowids of its rows, as an application's own index does. */
  readonly hasPointers: boolean;
  readonly parent: DrawnTable | null;
}

export interface DrawnSchema {
  readonly tables: readonly DrawnTable[];
  readonly script: string;
  /** The same without incomplete indexes, whose contents SQLite leaves undefined. */
  readonly plainScript: string;
}

const KEY_KINDS: readonly KeyKind[] = ["integer", "integer", "autoincrement", "text", "text", "clustered"];
const COLLATIONS: readonly Collation[] = ["BINARY", "BINARY", "NOCASE", "RTRIM"];
/** All of these are 20 in a column of integers. */
const TWENTIES = ["20", "+20", "'20'", "20.0", "0x14", "(4 * 5)"];

export const WORDS = ["red", "blue", "lamp", "desk"] as const;

export function isNumbered({ key }: DrawnTable): boolean {
  return key === "integer" || key === "autoincrement";
}

/** Text keys sort like their numbers. */
export function keyOf(table: DrawnTable, number: number): bigint | string {
  return isNumbered(table) ? BigInt(number) : `k${String(number).padStart(4, "0")}`;
}

/** Another text that the table's key takes for the same one. */
export function respelled({ collation }: DrawnTable, key: bigint | string): bigint | string {
  if (typeof key === "bigint" || collation === "BINARY") return key;
  return collation === "NOCASE" ? key.toUpperCase() : `${key} `;
}

export function drawSchema(random: SeededRandom): DrawnSchema {
  const tables: DrawnTable[] = [];
  const script = ["CREATE TABLE audit (source TEXT, change INTEGER)"];
  const incomplete: string[] = [];
  // Features hide each other's faults, so some schemas have nothing but keys and constraints.
  const isPlain = random.chance(0.4);
  for (const name of ["a", "b", "c"].slice(0, random.pick([2, 2, 3]))) {
    const key = random.pick(KEY_KINDS);
    const isText = key === "text" || key === "clustered";
    const isCollatedInKey = isText && random.chance(0.3);
    const parents = (isPlain ? tables.slice(0, 1) : tables).filter((each) => !each.isCollatedInKey);
    const table: DrawnTable = {
      name,
      key,
      collation: isText ? random.pick(COLLATIONS) : "BINARY",
      isCollatedInKey,
      index: isPlain ? "none" : random.pick(indexKindsFor(key)),
      last: random.pick([6, 6, 120]),
      hasCheck: random.chance(0.75),
      hasPointers: !isPlain && key === "text" && !isCollatedInKey && random.chance(0.6),
      parent: parents.length > 0 && random.chance(0.9) ? random.pick(parents) : null,
    };
    tables.push(table);
    script.push(definitionOf(random, table), ...(!isPlain && random.chance(0.3) ? auditOf(table) : []));
    if (random.chance(0.3)) script.push(plainIndexOf(random, table));
    if (table.index === "incomplete") incomplete.push(indexOf(table), indexLastRow(table));
    else script.push(indexOf(table));
    script.push(rowsOf(table));
  }
  return { tables, script: [...script, ...incomplete].join(";\n"), plainScript: script.join(";\n") };
}

function indexKindsFor(key: KeyKind): IndexKind[] {
  if (key === "clustered") return ["none", "by-key"];
  if (key === "text") return ["none", "external", "by-key", "by-key"];
  return ["none", "external", "fts4", "rtree", "by-key", "incomplete", "incomplete"];
}

function definitionOf(random: SeededRandom, table: DrawnTable): string {
  const { name, key, hasCheck, parent } = table;
  const action = random.pick(["", "", "ON DELETE CASCADE ON UPDATE CASCADE", "ON DELETE SET NULL"]);
  const timing = random.pick(["", "DEFERRABLE INITIALLY DEFERRED", "DEFERRABLE INITIALLY DEFERRED"]);
  const reference =
    parent && `${isNumbered(parent) ? "INTEGER" : "TEXT"} REFERENCES ${parent.name} ${action} ${timing}`;
  const [id, ...keyClause] = keyColumnOf(random, table);
  const unique = random.pick(["", "", "", "UNIQUE", "UNIQUE", "UNIQUE ON CONFLICT REPLACE"]);
  const columns = [
    id,
    `n INTEGER NOT NULL DEFAULT ${random.pick(TWENTIES)} ${hasCheck ? "CHECK (n >= 0)" : ""}`,
    `tag ${random.pick(["TEXT", "TEXT", "NUMERIC", ""])} COLLATE ${random.pick(COLLATIONS)} ${unique}`,
    `words TEXT ${random.pick(["", "DEFAULT red", "DEFAULT 'blue'", "DEFAULT ('la' || 'mp')"])}`,
    `parent ${reference ?? "INTEGER"}`,
    ...(random.chance(0.15) ? ["twice INTEGER AS (2 * n)"] : []),
    ...keyClause,
  ];
  const definition = `CREATE TABLE ${name} (${columns.join(", ")}) ${key === "clustered" ? "WITHOUT ROWID" : ""}`;
  if (!table.hasPointers) return definition;
  return `${definition}; CREATE TABLE ${name}_pointer
    (id TEXT REFERENCES ${name} ON DELETE CASCADE ON UPDATE CASCADE, place INTEGER)`;
}

/** The key's column, and after it the table's clause if that has the key. SQLite ignores the default of a rowid. */
function keyColumnOf(random: SeededRandom, { key, collation, isCollatedInKey }: DrawnTable): [string, ...string[]] {
  if (key === "autoincrement") return ["id INTEGER PRIMARY KEY AUTOINCREMENT"];
  if (key === "integer") return [`id INTEGER PRIMARY KEY ${random.pick(["", "DEFAULT 0"])}`];
  const order = random.pick(["", "", "DESC"]);
  if (isCollatedInKey) return ["id TEXT", `PRIMARY KEY (id COLLATE ${collation} ${order})`];
  return [`id TEXT COLLATE ${collation} PRIMARY KEY ${order}`];
}

function plainIndexOf(random: SeededRandom, { name }: DrawnTable): string {
  const terms = random.pick(["tag", "tag COLLATE NOCASE DESC", "lower(tag)", "tag, parent"]);
  const condition = random.pick(["", "", "WHERE n > 20", `WHERE ${name}.words <> 'red'`]);
  return `CREATE ${random.pick(["UNIQUE", "UNIQUE", ""])} INDEX "${name} by tag" ON ${name} (${terms}) ${condition}`;
}

function auditOf({ name }: DrawnTable): string[] {
  const audit = (event: string, change: string): string =>
    `CREATE TRIGGER ${name}_audit_${event} AFTER ${event} ON ${name} BEGIN INSERT INTO audit VALUES ('${name}', ${change}); END`;
  return [audit("UPDATE", "new.n - old.n"), audit("DELETE", "-old.n")];
}

function indexOf({ name, index }: DrawnTable): string {
  const search = `${name}_search`;
  const follow = (module: string, add: string, remove: string, change = `${remove}; ${add}`): string =>
    `CREATE VIRTUAL TABLE ${search} USING ${module};
    CREATE TRIGGER ${name}_added AFTER INSERT ON ${name} BEGIN ${add}; END;
    CREATE TRIGGER ${name}_removed AFTER DELETE ON ${name} BEGIN ${remove}; END;
    CREATE TRIGGER ${name}_changed AFTER UPDATE ON ${name} BEGIN ${change}; END`;
  const add = `INSERT INTO ${search} (rowid, words) VALUES (new.rowid, new.words)`;
  const remove = `DELETE FROM ${search} WHERE rowid = old.rowid`;
  if (index === "none") return "SELECT 1";
  if (index === "fts4") return follow("fts4(words)", add, remove);
  if (index === "rtree")
    return follow("rtree(id, low, high)", `INSERT INTO ${search} VALUES (new.id, new.n, new.n + 1)`, remove);
  if (index === "by-key")
    return follow(
      "fts5(id UNINDEXED, words)",
      `INSERT INTO ${search} VALUES (new.id, new.words)`,
      `DELETE FROM ${search} WHERE id = old.id`,
      `UPDATE ${search} SET words = new.words WHERE id = new.id`,
    );
  const unindex = `INSERT INTO ${search} (${search}, rowid, words) VALUES ('delete', old.rowid, old.words)`;
  return follow(`fts5(words, content = ${name})`, add, unindex);
}

function indexLastRow({ name, last }: DrawnTable): string {
  return `INSERT INTO ${name}_search (rowid, words) SELECT id, words FROM ${name} WHERE id = ${last}`;
}

/** The keys below the last one have a hole, so that the next automatic id depends on that row. */
function rowsOf(table: DrawnTable): string {
  const numbers = Array.from({ length: table.last }, (_, at) => at + 1).filter((each) => each !== table.last - 1);
  const rows = numbers.map((number) => `('${keyOf(table, number)}', 50, '${WORDS[number % WORDS.length]}')`);
  return `INSERT INTO ${table.name} (id, n, words) VALUES ${rows.join()}`;
}
