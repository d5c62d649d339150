/**
 * Collects what changes in a journal's SQLite file. Triggers note only keys, and the rows are read between two
 * transactions: so a rollback needs no care, and a row that changes in each turn is sent once.
 */

import type Database from "better-sqlite3";
import { assert } from "../../../protocols/index.ts";
import type { BodyWriter } from "./body.ts";
import { schemaOf, CacheTable, type Cell } from "./tables.ts";

const NOTE = "nemcon_changed";

export class ChangeCapture {
  private readonly database: Database.Database;
  private readonly tables: CacheTable[] = [];
  /** The names of tables and indexes that were seen. */
  private readonly known = new Set<string>();
  private readonly version: Database.Statement<[], number>;
  private seenVersion = -1;
  private changed = new Map<string, { readonly table: CacheTable; readonly key: readonly Cell[] }>();
  /** Where the copy under way goes on; null: none is. */
  private copy: { readonly left: CacheTable[]; after: readonly Cell[] | null } | null = null;

  /** What the file has now is taken to be in the log. */
  constructor(database: Database.Database) {
    this.database = database;
    this.version = database.prepare<[], number>("PRAGMA main.schema_version").pluck();
    database.function(NOTE, { varargs: true, safeIntegers: true }, (number: bigint, ...key: Cell[]) => {
      const texts = key.map((cell) => (cell instanceof Buffer ? cell.toString("base64") : String(cell)));
      this.changed.set(`${number} ${texts.join()}`, { table: this.tables[Number(number)] as CacheTable, key });
      return null;
    });
    this.watchNew(null);
  }

  get hasChanges(): boolean {
    return this.changed.size > 0;
  }

  get isCopying(): boolean {
    return this.copy !== null;
  }

  /** The part of the file that is in use. */
  get fileBytes(): number {
    const of = (name: string): number => Number(this.database.pragma(name, { simple: true }));
    return (of("page_count") - of("freelist_count")) * of("page_size");
  }

  /** Adds all that has changed since the last call. */
  takeChanges(body: BodyWriter): void {
    assert(!this.database.inTransaction, "changes are read between two transactions");
    this.watchNew(body);
    for (const { table, key } of this.changed.values()) {
      const row = table.get(key);
      body.add({ kind: row === undefined ? "remove" : "put", table: table.name, cells: row ?? key });
    }
    this.changed = new Map();
  }

  /** Begins to send all rows again. With the changes from here on they hold the whole journal. */
  beginCopy(body: BodyWriter): void {
    for (const { name, sql } of schemaOf(this.database)) body.add({ kind: "create", name, sql });
    this.copy = { left: [...this.tables], after: null };
  }

  /** Adds the copy's next rows: about so many bytes, or all that are left. */
  continueCopy(body: BodyWriter, bytes: number): void {
    const { copy } = this;
    assert(copy !== null, "a copy is under way");
    const enoughBytes = body.sizeBytes + bytes;
    for (let table = copy.left[0]; table !== undefined; table = copy.left[0]) {
      for (const cells of table.after(copy.after)) {
        body.add({ kind: "put", table: table.name, cells });
        if (body.sizeBytes >= enoughBytes) return void (copy.after = table.keyOf(cells));
      }
      copy.left.shift();
      copy.after = null;
    }
    this.copy = null;
  }

  /** A node creates tables when it opens, and never changes or drops one. @param body gets them, with their rows */
  private watchNew(body: BodyWriter | null): void {
    if (this.version.get() === this.seenVersion) return;
    this.seenVersion = this.version.get() ?? 0;
    for (const { type, name, sql } of schemaOf(this.database)) {
      if (this.known.has(name)) continue;
      this.known.add(name);
      body?.add({ kind: "create", name, sql });
      if (type !== "table") continue;
      const table = new CacheTable(this.database, name);
      this.database.exec(table.triggers(NOTE, this.tables.push(table) - 1));
      if (body !== null) for (const cells of table.after(null)) body.add({ kind: "put", table: name, cells });
    }
  }
}
