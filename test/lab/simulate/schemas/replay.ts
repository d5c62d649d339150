/**
 * The judge of one file: plain SQLite, which runs the committed transactions one after the other. Every answer of the
 * resource has to be what plain SQLite gives on the data that is committed at that moment, also in a branch that aborts later.
 */

import SqliteDatabase from "better-sqlite3";
import type { SqlValue } from "../../../../runtime/base/values/index.ts";
import { type DrawnSchema, type DrawnTable, isNumbered, WORDS } from "./draw-schema.ts";
import { type DrawnStatement, withId } from "./draw-work.ts";

export interface Result {
  readonly rowsAffected: number;
  readonly rows: readonly (readonly SqlValue[])[];
}

/** A statement with what the resource has answered. */
export interface Answered {
  readonly statement: DrawnStatement;
  readonly result: Result;
}

export type Report = (rule: string, what: string) => void;

export function connect(file: string): SqliteDatabase.Database {
  const db = new SqliteDatabase(file, { timeout: 0 }).defaultSafeIntegers(true);
  return db.exec("PRAGMA foreign_keys = ON; PRAGMA recursive_triggers = ON; PRAGMA synchronous = OFF");
}

export function runOn(db: SqliteDatabase.Database, { sql, parameters, expectRows }: DrawnStatement): Result {
  const prepared = db.prepare<unknown[], SqlValue[]>(sql);
  const rows = prepared.reader ? prepared.raw().all(...parameters) : [];
  const rowsAffected = prepared.reader ? rows.length : prepared.run(...parameters).changes;
  if (rowsAffected !== (expectRows ?? rowsAffected)) throw new SqliteDatabase.SqliteError("unexpected", "EXPECTATION");
  return { rowsAffected, rows };
}

export class Replay {
  readonly plain: SqliteDatabase.Database = connect(":memory:");
  private readonly schema: DrawnSchema;
  private readonly report: Report;
  /** By table, the highest id or hidden rowid that any branch may have held. */
  private readonly highest = new Map<DrawnTable, bigint>();

  constructor(schema: DrawnSchema, report: Report) {
    this.schema = schema;
    this.report = report;
    this.plain.exec(schema.plainScript);
    for (const table of schema.tables) this.highest.set(table, BigInt(table.last));
  }

  /** Judges a call's results. @param earlier the branch's earlier calls */
  judgeCall(what: string, earlier: readonly Answered[], call: readonly Answered[]): void {
    this.undoing(() =>
      this.orReport(what, () => {
        for (const each of earlier) this.repeat(what, each);
        for (const each of call) {
          this.judgeId(what, each);
          this.repeat(what, each);
        }
      }),
    );
  }

  /** Judges a refusal for a constraint or an expectation. @param isVote deferred keys count too */
  judgeFailure(what: string, earlier: readonly Answered[], call: readonly DrawnStatement[], isVote: boolean): void {
    // Which automatic id the failed call had is not known, and a statement after it may have met that row.
    if (call.slice(0, -1).some(({ adds }) => adds?.key === null)) return;
    const fails = (statements: readonly DrawnStatement[]): boolean =>
      this.undoing(() => {
        this.orReport(what, () => earlier.forEach((each) => this.repeat(what, each)));
        try {
          for (const statement of statements) runOn(this.plain, statement);
        } catch (error) {
          if (error instanceof SqliteDatabase.SqliteError) return true;
          throw error;
        }
        return isVote && this.plain.prepare("PRAGMA foreign_key_check").get() !== undefined;
      });
    // SQLite's own id may be that of a parent which the call has deleted, and a skipped id then leaves its children alone.
    if (!fails(call) && !fails(call.map((each) => this.withSkippedId(each))))
      this.report("failures", `${what} has failed, and works in plain SQLite`);
  }

  /** The statement with the highest automatic id that `judgeId` allows. */
  private withSkippedId(statement: DrawnStatement): DrawnStatement {
    if (statement.adds?.key !== null) return statement;
    return withId(statement, this.highest.get(statement.adds.table)! + 1n);
  }

  commit(what: string, statements: readonly Answered[]): void {
    const repeatAll = this.plain.transaction(() => statements.forEach((each) => this.repeat(what, each)));
    this.orReport(what, repeatAll);
  }

  /** The rows of these statements may get other hidden rowids now. */
  allowRenumbering(open: readonly Answered[]): void {
    for (const table of open.flatMap(({ statement }) => statement.adds?.table ?? []))
      if (!isNumbered(table)) this.highest.set(table, this.highest.get(table)! + 1n);
  }

  /** Compares the file with the replay. */
  compare(file: SqliteDatabase.Database): void {
    for (const [rule, query] of this.schema.tables.flatMap(looksAt).concat(this.looksAtFile())) {
      const [found, right] = [file, this.plain].map((db) => db.prepare(query).raw().all().map(String).toSorted());
      if (found!.join(";") === right!.join(";")) continue;
      const only = (these: string[], others: string[]) => these.filter((row) => !others.includes(row)).join("; ");
      this.report(rule, `${query} gives [${only(found!, right!)}], and in plain SQLite [${only(right!, found!)}]`);
    }
    for (const table of this.schema.tables.filter(({ key }) => key === "text")) {
      const last = file.prepare<[], bigint>(`SELECT max(rowid) FROM ${table.name}`).pluck().get()!;
      if (last > this.highest.get(table)!)
        this.report("rowid gaps", `${table.name} has the rowid ${last}, and no branch had the rowids before it`);
    }
  }

  /** Lets SQLite check each complete index against its table. */
  checkIndexes(file: SqliteDatabase.Database): void {
    for (const { name } of this.schema.tables.filter(({ index }) => index === "external"))
      this.orReport(`the index of ${name}`, () =>
        file.exec(`INSERT INTO ${name}_search (${name}_search, rank) VALUES ('integrity-check', 1)`),
      );
  }

  private looksAtFile(): [rule: string, query: string][] {
    const hasSequences = this.schema.tables.some(({ key }) => key === "autoincrement");
    const sequences: [string, string][] = hasSequences ? [["sequences", "SELECT * FROM sqlite_sequence"]] : [];
    return [["rows", "SELECT * FROM audit"], ...sequences];
  }

  /** An automatic id is SQLite's own, or skips ids that other branches have held (docs/use/sqlite.md). */
  private judgeId(what: string, { statement, result }: Answered): void {
    if (statement.adds === undefined) return;
    const { table, key } = statement.adds;
    const highest = this.highest.get(table)!;
    if (!isNumbered(table)) {
      this.highest.set(table, highest + 1n);
      return;
    }
    const id = (key ?? result.rows[0]![0]) as bigint;
    if (id > highest) this.highest.set(table, id);
    if (key !== null) return;
    const own = this.undoing(() => runOn(this.plain, statement).rows[0]![0] as bigint);
    if (id < own || (id > own && id > highest + 1n))
      this.report("automatic ids", `${what} got the id ${id} in ${table.name}, and in plain SQLite ${own}`);
  }

  /** Runs the statement with the automatic id that it has got. */
  private repeat(what: string, { statement, result }: Answered): void {
    const id = statement.adds?.key === null ? result.rows[0]![0]! : undefined;
    const pinned = id === undefined ? statement : withId(statement, id);
    const right = runOn(this.plain, pinned);
    // SQLite leaves its count of changes as it was after a statement about savepoints.
    const counts = /^(SAVEPOINT|RELEASE|ROLLBACK)/.test(statement.sql) ? result : right;
    if (counts.rowsAffected !== result.rowsAffected || right.rows.join(";") !== result.rows.join(";"))
      this.report("results", `${what}: ${show(statement)} gave ${told(result)}, and in plain SQLite ${told(right)}`);
  }

  private undoing<T>(run: () => T): T {
    this.plain.exec("SAVEPOINT judge");
    try {
      return run();
    } finally {
      this.plain.exec("ROLLBACK TO judge; RELEASE judge");
    }
  }

  private orReport(what: string, run: () => unknown): void {
    try {
      run();
    } catch (error) {
      if (!(error instanceof SqliteDatabase.SqliteError)) throw error;
      this.report("results", `${what} fails in plain SQLite: ${error.message}`);
    }
  }
}

/** Hidden rowids may differ, so they are judged by what they lead to. */
function looksAt({ name, hasPointers, index }: DrawnTable): [rule: string, query: string][] {
  const search = `${name}_search`;
  const looks: [string, string][] = [["rows", `SELECT *, typeof(n), typeof(tag) FROM ${name}`]];
  if (hasPointers)
    looks.push(["rows", `SELECT p.id, t.id FROM ${name}_pointer AS p LEFT JOIN ${name} AS t ON t.rowid = p.place`]);
  if (index === "rtree" || index === "by-key") looks.push(["search indexes", `SELECT * FROM ${search}`]);
  if (index === "external" || index === "fts4")
    for (const word of WORDS)
      looks.push([
        "search indexes",
        `SELECT t.id FROM ${search} AS s LEFT JOIN ${name} AS t ON t.rowid = s.rowid WHERE ${search} MATCH '${word}'`,
      ]);
  return looks;
}

export function show({ sql, parameters }: DrawnStatement): string {
  return `${sql.trim()} [${parameters.map(String).join(", ")}]`;
}

function told({ rowsAffected, rows }: Result): string {
  return `${rowsAffected} [${rows.join("; ")}]`;
}
