/**
 * The hashes of idempotency keys, in the database whose rows those keys guard. A journal that is restored from a backup
 * lacks the newest keys, while the database has their work. By these hashes it refuses such a key, and does not run it again.
 *
 * A hash is forced before its branch votes, and is deleted after an abort. It is not written within the branch, which
 * would cost a further prepared transaction where only services have worked. So a key that was in flight at the loss is
 * refused too. The rows are in the table of marks, which needs no new grant: each day has an owner of its own.
 */

import { hash, randomInt } from "node:crypto";
import type { TransactionKey } from "../../../runtime/base/values/index.ts";
import type { KeyHashes } from "../external/own-tables.ts";
import { statement, type RunStatements, type SqlServer } from "./server.ts";

export interface KeyHashOptions {
  /** A hash of cluster and participant, which a restore keeps. */
  readonly lockName: string;
  /** A hash of those and the journal. */
  readonly owner: string;
  readonly server: Pick<SqlServer, "tables" | "insertMarks" | "deleteMarks">;
  readonly keysKeepMs: number;
  /** When the journal was last restored, by the calendar. Default: never. */
  readonly restoredMs?: number | undefined;
}

interface Row {
  readonly owner: string;
  readonly id: string;
}

const DAY_MS = 86_400_000;
const AT_ONCE = 500;
/** Old hashes are deleted in portions, since the commits of branches may wait for the same connection. */
const PORTIONS = 10;
/** Rows are found by ranges. Digits alone vary within a range, since each collation orders those alike. */
const DIGITS = 9;

export class SqlKeyHashes implements KeyHashes {
  private readonly options: KeyHashOptions;
  private readonly run: RunStatements;
  private readonly nowMs: () => number;
  /** Tells this journal's rows from those of earlier ones. */
  private readonly journal: string;
  private readonly aborted: Row[] = [];
  /** The rows that wait for the insert that is under way. */
  private next: { readonly rows: Row[]; readonly written: Promise<void> } | null = null;
  private inserting: Promise<unknown> = Promise.resolve();
  /** No row is left of the days before this one. */
  private firstDay = 0;

  constructor(options: KeyHashOptions, run: RunStatements, nowMs = Date.now) {
    this.options = options;
    this.run = run;
    this.nowMs = nowMs;
    this.journal = digits(Number.parseInt(options.owner.slice(0, 7), 16));
  }

  write(keys: readonly TransactionKey[]): ReturnType<KeyHashes["write"]> {
    const owner = this.ownerOf(dayOf(this.nowMs()));
    const attempt = digits(randomInt(10 ** DIGITS));
    const rows = keys.map((key) => ({ owner, id: hashOf(key) + this.journal + attempt }));
    const written = this.insert(rows);
    const withdraw = (): void => void this.aborted.push(...rows);
    return { written, withdraw: () => void written.then(withdraw, withdraw) };
  }

  wasAnyHeld(keys: readonly TransactionKey[]): Promise<boolean> | null {
    const { restoredMs = 0, keysKeepMs, server } = this.options;
    const [first, last] = [dayOf(this.nowMs() - keysKeepMs), dayOf(restoredMs)];
    if (first > last) return null;
    // The lost machine's calendar may have been ahead.
    const owners = Array.from({ length: last - first + 2 }, (_, at) => `'${this.ownerOf(first + at)}'`);
    const hashes = keys.flatMap((key) => [hashOf(key), hashOf({ ...key, caller: "" })]);
    const ranges = hashes.map((each) => `id BETWEEN '${each}0' AND '${each}${"9".repeat(2 * DIGITS)}'`);
    const select = `SELECT id FROM ${server.tables.marks} WHERE owner IN (${owners.join()}) AND (${ranges.join(" OR ")})`;
    return this.run(statement(select)).then(({ rows }) =>
      rows.some(([id]) => !String(id).slice(0, -DIGITS).endsWith(this.journal)),
    );
  }

  /** Deletes the hashes of aborted branches, and of keys that are no longer kept. */
  async sweep(): Promise<void> {
    const { server, keysKeepMs } = this.options;
    const aborted = [...this.aborted];
    await this.delete(aborted);
    this.aborted.splice(0, aborted.length);
    const day = dayOf(this.nowMs() - keysKeepMs);
    const old = `owner >= '${this.ownerOf(0)}' AND owner < '${this.ownerOf(day)}'`;
    for (let left = PORTIONS; left > 0 && this.firstDay < day; left -= 1) {
      const { rows } = await this.run(
        statement(`SELECT owner, id FROM ${server.tables.marks} WHERE ${old} ORDER BY owner, id LIMIT ${AT_ONCE}`),
      );
      await this.delete(rows.map(([owner, id]) => ({ owner: String(owner), id: String(id) })));
      if (rows.length < AT_ONCE) this.firstDay = day;
    }
  }

  /** One insert runs at a time, so under load many keys share a forced write, and commits keep their connections. */
  private insert(own: readonly Row[]): Promise<void> {
    if (this.next === null) {
      const rows: Row[] = [];
      const written = this.inserting.then(() => this.insertWaiting(rows));
      this.inserting = written.catch(() => undefined);
      this.next = { rows, written };
    }
    this.next.rows.push(...own);
    return this.next.written;
  }

  private async insertWaiting(rows: readonly Row[]): Promise<void> {
    this.next = null;
    for (const [owner, ids] of byOwner(rows)) await this.run(this.options.server.insertMarks(owner, ids));
  }

  private async delete(rows: readonly Row[]): Promise<void> {
    for (const [owner, ids] of byOwner(rows)) await this.run(...this.options.server.deleteMarks(ids, owner));
  }

  /** The column holds 22 characters. */
  private ownerOf(day: number): string {
    return `key${this.options.lockName.slice(0, 13)}${String(Math.max(0, day)).padStart(6, "0")}`;
  }
}

function* byOwner(rows: readonly Row[]): Generator<readonly [owner: string, ids: readonly string[]]> {
  for (const [owner, own] of Map.groupBy(rows, (row) => row.owner))
    for (let at = 0; at < own.length; at += AT_ONCE) yield [owner, own.slice(at, at + AT_ONCE).map(({ id }) => id)];
}

function hashOf({ caller, key }: TransactionKey): string {
  return hash("sha256", JSON.stringify([caller, key])).slice(0, 24);
}

function dayOf(timeMs: number): number {
  return Math.floor(timeMs / DAY_MS);
}

function digits(number: number): string {
  return String(number).padStart(DIGITS, "0");
}
