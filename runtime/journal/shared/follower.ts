/** Builds a journal's SQLite file from its log, and keeps it up to date. The file is a cache: nothing is forced. */

import { mkdirSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import Database from "better-sqlite3";
import { JournalReadAhead } from "../index.ts";
import { damagedLog, readBody } from "./body.ts";
import { NO_ROW, type LogPosition, type LogRow, type LogStore } from "./log.ts";
import { schemaOf, CacheTable } from "./tables.ts";

export interface FollowerOptions {
  readonly store: LogStore;
  readonly name: string;
  /** In a folder of its own, which is emptied. */
  readonly file: string;
  /** The store no longer has this row, which was read, nor as many rows. */
  readonly onLostRows: (sequence: number) => void;
  /** The file has only rows that the store has confirmed. A log's last row can be read before that. */
  readonly onConfirmed?: (database: Database.Database) => void;
}

export class Follower {
  /** The last row that the file has. */
  last: LogPosition = NO_ROW;
  /** Of the current file. */
  readAhead = new JournalReadAhead();
  private readonly options: FollowerOptions;
  /** null: the log has no journal, or has to be read from its base. */
  private database: Database.Database | null = null;
  private readonly tables = new Map<string, CacheTable>();

  constructor(options: FollowerOptions) {
    this.options = options;
    this.discard();
  }

  /** Reads the log to its end. @throws NemconError JOURNAL_DAMAGED, JOURNAL_FORMAT */
  async catchUp(): Promise<void> {
    const { store, name, onLostRows } = this.options;
    if (this.database !== null && (await this.follow(this.last.sequence))) return;
    for (let [seen, failedBase] = [this.last.sequence, 0]; ; seen = 0) {
      this.discard();
      const [head = NO_ROW] = await store.heads(name);
      if (head.sequence < seen) onLostRows(seen);
      if (head.base === 0) return void (this.last = head);
      // Otherwise the rows were deleted meanwhile, after a newer copy.
      if (head.base === failedBase) throw damagedLog(`The log of ${name} lacks rows from ${head.base} on`);
      if (await this.load(head)) return;
      failedBase = head.base;
    }
  }

  /** @returns null: the log has no journal */
  read<Result>(use: (database: Database.Database) => Result): Result | null {
    return this.database === null ? null : use(this.database);
  }

  /** Leaves the file to the node. */
  close(): void {
    this.database?.close();
    this.database = null;
    this.tables.clear();
  }

  private discard(): void {
    this.close();
    this.last = NO_ROW;
    this.readAhead = new JournalReadAhead();
    rmSync(dirname(this.options.file), { recursive: true, force: true });
    mkdirSync(dirname(this.options.file), { recursive: true, mode: 0o700 });
  }

  private async load(head: LogPosition): Promise<boolean> {
    const { store, name, file } = this.options;
    const rows = await store.read(name, head.base);
    if (rows[0]?.sequence !== head.base) return false;
    this.database = new Database(file);
    // A takeover waits until the write-ahead log has moved into the file, so that log stays short.
    this.database.exec(
      "PRAGMA synchronous = OFF; PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 64; PRAGMA journal_size_limit = 262144",
    );
    this.last = { ...NO_ROW, sequence: head.base - 1 };
    try {
      return (
        this.apply(rows, head.sequence) && (await this.follow(head.sequence)) && this.last.sequence >= head.sequence
      );
    } catch (error) {
      this.discard();
      throw error;
    }
  }

  /** @returns false: the log does not go on from the file */
  private async follow(wholeFrom: number): Promise<boolean> {
    const { store, name } = this.options;
    for (;;) {
      const [known, ...rows] = await store.read(name, this.last.sequence);
      // A failover may have dropped a row that could be read, and another holder may have written its own there.
      if (known?.sequence !== this.last.sequence || known.holder !== this.last.holder) return false;
      if (!this.apply(rows, wholeFrom)) return false;
      if (rows.length < FEW_ROWS && this.last.sequence >= wholeFrom && sizeOf([known, ...rows]) < FEW_BYTES)
        return true;
      if (rows.length === 0) return true;
    }
  }

  /** @param wholeFrom a row that has a base. Earlier ones may be those of the first copy, which have none yet */
  private apply(rows: readonly LogRow[], wholeFrom: number): boolean {
    const { database } = this;
    const isNext = ({ sequence, base }: LogRow, at: number): boolean =>
      sequence === this.last.sequence + at + 1 && (base > 0 || sequence < wholeFrom);
    if (database === null || !rows.every(isNext)) return false;
    const before = rows.at(-2) ?? this.last;
    database.transaction(() => {
      for (const row of rows) {
        // A holder appends a row only after the store has confirmed its previous one.
        if (row === rows.at(-1) && row.holder === before.holder && before.sequence >= wholeFrom)
          this.options.onConfirmed?.(database);
        this.change(database, row);
      }
    })();
    const { sequence, holder, base } = rows.at(-1) ?? this.last;
    this.last = { sequence, holder, base };
    return true;
  }

  private change(database: Database.Database, { sequence, body }: LogRow): void {
    for (const change of readBody(body, `Row ${sequence} in the log of ${this.options.name}`)) {
      if (change.kind === "create") {
        if (!schemaOf(database).some(({ name }) => name === change.name)) database.prepare(change.sql).run();
        continue;
      }
      const table = this.tables.get(change.table) ?? new CacheTable(database, change.table);
      this.tables.set(change.table, table);
      if (change.kind === "put") table.put(change.cells);
      else table.remove(change.cells);
    }
  }
}

/** After an answer that small the follower counts as up to date: a busy log has no end. */
const [FEW_ROWS, FEW_BYTES] = [1_000, 1024 * 1024];

function sizeOf(rows: readonly LogRow[]): number {
  return rows.reduce((sum, { body }) => sum + body.length, 0);
}
