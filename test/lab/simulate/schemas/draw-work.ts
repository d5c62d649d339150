/** Drawn statements for a drawn schema. They crowd around each table's newest rows, so that transactions meet. */

import type { SeededRandom } from "../../../../lab/random.ts";
import type { SqlValue } from "../../../../runtime/base/values/index.ts";
import { type DrawnSchema, type DrawnTable, isNumbered, keyOf, respelled, WORDS } from "./draw-schema.ts";

export interface DrawnStatement {
  readonly sql: string;
  readonly parameters: readonly SqlValue[];
  readonly expectRows?: number;
  /** The table to which it may add a row, with that row's key; null: SQLite chooses the key, and the statement returns it. */
  readonly adds?: { readonly table: DrawnTable; readonly key: SqlValue };
  /** If it leaves out the key's column: the same statement with the key as its only parameter. */
  readonly sqlWithKey?: string;
}

/** An insert with the id that SQLite would choose. */
export function withId(statement: DrawnStatement, id: SqlValue): DrawnStatement {
  const { sql, sqlWithKey = sql, parameters } = statement;
  return { ...statement, sql: sqlWithKey, parameters: [id, ...parameters.slice(1)] };
}

/** Keys from here on belong to another program, and no drawn statement finds their rows. */
const FOREIGN_KEYS_FROM = 9_000;

const COMMON_STEPS = ["add", "insert", "insert with key", "delete"] as const;
const RARE_STEPS = [
  ...(["replace newest", "words", "tag", "parent", "key", "upsert", "replace", "ignore"] as const),
  ...(["read", "sum", "add to all", "pointer", "defaults", "same key"] as const),
];
/** Collations and affinities take some of these for the same value. */
const TAGS: readonly SqlValue[] = ["u", "U", "u ", "ü", "Ü", "v", "", "u\0x", "1", "1.0", 1n, 1.5, Buffer.from("u")];
type StepKind = (typeof COMMON_STEPS | typeof RARE_STEPS)[number];

export class WorkDrawer {
  private readonly random: SeededRandom;
  private readonly schema: DrawnSchema;
  private readonly newestIn: (table: DrawnTable) => number;
  private tables: readonly DrawnTable[];
  private kinds: readonly StepKind[] = COMMON_STEPS;
  /** From the newest key to those that statements name. */
  private offsets: readonly number[] = [0];
  private foreignKeys = FOREIGN_KEYS_FROM;

  /** @param newestIn gives the number of the table's newest committed row, as a client would look it up */
  constructor(random: SeededRandom, schema: DrawnSchema, newestIn: WorkDrawer["newestIn"]) {
    this.random = random;
    this.schema = schema;
    this.newestIn = newestIn;
    this.tables = schema.tables;
  }

  /** The statements of one call. */
  call(): DrawnStatement[] {
    if (!this.random.chance(0.1)) return this.step();
    const undo = this.random.chance(0.7) ? [plain("ROLLBACK TO attempt")] : [];
    return [plain("SAVEPOINT attempt"), ...this.step(), ...undo, plain("RELEASE attempt")];
  }

  /** A statement that is meant to fail, at once or at the vote. */
  failure(): DrawnStatement {
    const { random, schema } = this;
    const children = schema.tables.filter(({ parent }) => parent !== null);
    if (children.length > 0 && random.chance(0.6)) {
      const child = random.pick(children);
      return this.insert(child, this.keyFor(child), { parent: keyOf(child.parent!, FOREIGN_KEYS_FROM - 1) });
    }
    const table = random.pick(this.tables);
    if (table.hasCheck && random.chance(0.6)) return this.update(table, "n = n - ?", 100_000n);
    return { ...this.update(table, "n = n + ?", 1n), expectRows: 2 };
  }

  /** One statement of a program that takes turns with the participant. */
  outsideWrite(): DrawnStatement {
    const table = this.random.pick(this.schema.tables);
    return this.random.chance(0.5) ? this.update(table, "n = n + ?", 1n) : this.insert(table, this.keyFor(table));
  }

  /** An insert that has only its hidden rowid in common with any branch, and so need not wait for its turn. */
  foreignInsert(): DrawnStatement | null {
    const tables = this.schema.tables.filter(({ key }) => key === "text");
    if (tables.length === 0) return null;
    const table = this.random.pick(tables);
    this.foreignKeys += 1;
    return this.insert(table, keyOf(table, this.foreignKeys), { parent: null, tag: null });
  }

  /**
   * Narrows the work to a few kinds of steps, and often to one table and few rows. Two particular statements then meet
   * far more often than in an even mix of all.
   */
  focus(): void {
    const { random, schema } = this;
    this.tables = random.pick([
      schema.tables,
      [random.pick(schema.tables)],
      schema.tables.slice(-1),
      schema.tables.slice(-1),
    ]);
    this.kinds = [
      ...random.some(COMMON_STEPS, random.pick([1, 2, 2, 3])),
      ...random.some(RARE_STEPS, random.pick([0, 0, 1, 4])),
    ];
    this.offsets = random.pick([[0], [-3, -2], [-5, -4, -3, -2, -1, 0, 1]]);
  }

  private step(): DrawnStatement[] {
    const { random } = this;
    const table = random.pick(this.tables);
    const { name } = table;
    const remove = (key: SqlValue) => plain(`DELETE FROM ${name} WHERE id = ?`, key);
    const newest = () => keyOf(table, this.newestIn(table));
    const range = () => [this.key(table), keyOf(table, FOREIGN_KEYS_FROM - 1)];
    const insert = () => this.insert(table, this.keyFor(table));
    const upsert = "ON CONFLICT (id) DO UPDATE SET n = n + excluded.n";
    const steps: Record<StepKind, () => DrawnStatement[]> = {
      add: () => [this.update(table, "n = n + ?", BigInt(random.pick([-30, -1, 1, 7])))],
      insert: () => [insert()],
      "insert with key": () => [this.insert(table, this.newKey(table))],
      delete: () => [remove(random.chance(0.6) ? newest() : this.key(table))],
      "replace newest": () => [remove(newest()), insert()],
      words: () => [this.update(table, "words = ?", random.pick(WORDS))],
      tag: () => [this.update(table, "tag = ?", this.tag())],
      parent: () => [this.update(table, "parent = ?", this.parentFor(table))],
      // Such an index loses a row whose key changes, in plain SQLite too.
      key: () => [table.index === "by-key" ? insert() : this.update(table, "id = ?", this.newKey(table))],
      upsert: () => [this.insert(table, this.key(table), { tail: upsert })],
      replace: () => [this.insert(table, this.key(table), { verb: "REPLACE" })],
      ignore: () => [this.insert(table, random.pick([newest(), this.newKey(table)]), { verb: "INSERT OR IGNORE" })],
      read: () => [plain(`SELECT n, words, parent FROM ${name} WHERE id = ?`, this.key(table))],
      sum: () => [plain(`SELECT count(*), total(n) FROM ${name} WHERE id BETWEEN ? AND ?`, ...range())],
      "add to all": () => [plain(`UPDATE ${name} SET n = n + 1 WHERE id BETWEEN ? AND ?`, ...range())],
      pointer: () => (table.hasPointers ? this.insertWithPointer(table) : [insert()]),
      defaults: () => [this.insertDefaults(table)],
      "same key": () => [this.insert(table, respelled(table, random.pick([newest(), this.newKey(table)])))],
    };
    return steps[random.pick(this.kinds)]();
  }

  private insertWithPointer(table: DrawnTable): DrawnStatement[] {
    const key = this.newKey(table);
    const place = this.random.pick(["last_insert_rowid()", `(SELECT rowid FROM ${table.name} WHERE id = '${key}')`]);
    return [this.insert(table, key), plain(`INSERT INTO ${table.name}_pointer VALUES (?, ${place})`, key)];
  }

  private insertDefaults(table: DrawnTable): DrawnStatement {
    const sql = `INSERT INTO ${table.name} (id) VALUES (?)`;
    const key = this.keyFor(table);
    if (key !== null) return { sql, parameters: [key], adds: { table, key } };
    const sqlWithKey = `${sql} RETURNING id`;
    return { ...plain(`INSERT INTO ${table.name} (n) VALUES (20) RETURNING id`), sqlWithKey, adds: { table, key } };
  }

  private update(table: DrawnTable, change: string, value: SqlValue): DrawnStatement {
    const returning = this.random.chance(0.3) ? "RETURNING n" : "";
    const key = this.key(table);
    const statement = plain(`UPDATE ${table.name} SET ${change} WHERE id = ? ${returning}`, value, key);
    return change === "id = ?" ? { ...statement, adds: { table, key: value } } : statement;
  }

  private insert(
    table: DrawnTable,
    key: SqlValue,
    { verb = "INSERT", tail = "", parent = this.parentFor(table), tag = this.tag() }: InsertOptions = {},
  ): DrawnStatement {
    const returning = key === null ? "RETURNING id" : "";
    const sql = `${verb} INTO ${table.name} (id, n, tag, words, parent) VALUES (?, ?, ?, ?, ?) ${tail} ${returning}`;
    return { sql, parameters: [key, 20n, tag, this.random.pick(WORDS), parent], adds: { table, key } };
  }

  /** The key of a row that may exist. */
  private key(table: DrawnTable): bigint | string {
    const near = this.random.pick([table.last, this.newestIn(table)]);
    return this.spell(table, Math.max(1, near + this.random.pick(this.offsets)));
  }

  /** The key of a row that is probably new. */
  private keyFor(table: DrawnTable): SqlValue {
    return isNumbered(table) && this.random.chance(0.8) ? null : this.newKey(table);
  }

  private newKey(table: DrawnTable): bigint | string {
    return this.spell(table, Math.max(table.last, this.newestIn(table)) + this.random.pick([2, 3, 4, 5, 6, 7]));
  }

  private spell(table: DrawnTable, number: number): bigint | string {
    const key = keyOf(table, number);
    return this.random.chance(0.3) ? respelled(table, key) : key;
  }

  private parentFor({ parent }: DrawnTable): SqlValue {
    return parent === null || this.random.chance(0.4) ? null : this.key(parent);
  }

  private tag(): SqlValue {
    return this.random.chance(0.6) ? null : this.random.pick(TAGS);
  }
}

interface InsertOptions {
  readonly verb?: string;
  readonly tail?: string;
  readonly parent?: SqlValue;
  readonly tag?: SqlValue;
}

function plain(sql: string, ...parameters: SqlValue[]): DrawnStatement {
  return { sql, parameters };
}

/** The number of a table's newest row among those that drawn statements find. */
export function newestQuery(table: DrawnTable): string {
  const order = table.key === "clustered" ? "id" : "rowid";
  return `SELECT CAST(ltrim(id, 'kK') AS INTEGER) FROM ${table.name}
    WHERE id < '${keyOf(table, FOREIGN_KEYS_FROM)}' ORDER BY ${order} DESC LIMIT 1`;
}
