/** Drawn schemas of applications: each kind of key, with constraints, parents, triggers and search indexes. */

import type { SeededRandom } from "../../../../lab/random.ts";

/** "text" has a hidden rowid beside its key, and "clustered" is a table WITHOUT ROWID. */
type KeyKind = "integer" | "autoincrement" | "text" | "clustered";
/** "by-key" finds its entries by the table's key. "incomplete" was added later, and lacks all but one of the rows. */
type IndexKind = "none" | "external" | "fts4" | "rtree" | "by-key" | "incomplete";

export interface DrawnTable {
  readonly name: string;
  readonly key: KeyKind;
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

export const WORDS = ["red", "blue", "lamp", "desk"] as const;

export function isNumbered({ key }: DrawnTable): boolean {
  return key === "integer" || key === "autoincrement";
}

/** Text keys sort like their numbers. */
export function keyOf(table: DrawnTable, number: number): bigint | string {
  return isNumbered(table) ? BigInt(number) : `k${String(number).padStart(4, "0")}`;
}

export function drawSchema(random: SeededRandom): DrawnSchema {
  const tables: DrawnTable[] = [];
  const script = ["CREATE TABLE audit (source TEXT, change INTEGER)"];
  const incomplete: string[] = [];
  // Features hide each other's faults, so some schemas have nothing but keys and constraints.
  const isPlain = random.chance(0.4);
  for (const name of ["a", "b", "c"].slice(0, random.pick([2, 2, 3]))) {
    const key = random.pick(KEY_KINDS);
    const table: DrawnTable = {
      name,
      key,
      index: isPlain ? "none" : random.pick(indexKindsFor(key)),
      last: random.pick([6, 6, 120]),
      hasCheck: random.chance(0.75),
      hasPointers: !isPlain && key === "text" && random.chance(0.6),
      parent: tables.length > 0 && random.chance(0.9) ? random.pick(isPlain ? tables.slice(0, 1) : tables) : null,
    };
    tables.push(table);
    script.push(definitionOf(random, table), ...(!isPlain && random.chance(0.3) ? auditOf(table) : []));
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
  const columns = [
    `id ${isNumbered(table) ? "INTEGER" : "TEXT"} PRIMARY KEY ${key === "autoincrement" ? "AUTOINCREMENT" : ""}`,
    `n INTEGER NOT NULL ${hasCheck ? "CHECK (n >= 0)" : ""}`,
    `tag TEXT ${random.chance(0.4) ? "UNIQUE" : ""}`,
    "words TEXT",
    `parent ${reference ?? "INTEGER"}`,
    ...(random.chance(0.15) ? ["twice INTEGER AS (2 * n)"] : []),
  ];
  const definition = `CREATE TABLE ${name} (${columns.join(", ")}) ${key === "clustered" ? "WITHOUT ROWID" : ""}`;
  if (!table.hasPointers) return definition;
  return `${definition}; CREATE TABLE ${name}_pointer
    (id TEXT REFERENCES ${name} ON DELETE CASCADE ON UPDATE CASCADE, place INTEGER)`;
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
