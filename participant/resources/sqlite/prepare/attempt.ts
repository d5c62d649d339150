/** One call's operations, tried out on the work connection: what they return, what they would change, what they looked at. */

import type { AbortReason, TransactionId } from "../../../../protocols/index.ts";
import type { OperationResult, SqlOperation } from "../../../../runtime/values/index.ts";
import { Refusal, refused } from "../../../sql/refusal.ts";
import { unmetBy, type ResultBudget } from "../../../sql/results.ts";
import type { DatabaseOperation, FunctionOperation } from "../../../tables/index.ts";
import type { WorkConnection } from "./connection.ts";
import type { Savepoint } from "../rows/branch.ts";
import { effectOf, locksOfPoint, type ChangedRow, type Footprint } from "../rows/footprint.ts";
import { checkForeignKeys } from "../rows/foreign-keys.ts";
import { tableLock, type Lock } from "../rows/locks.ts";
import type { Changes, RowChange } from "../rows/redo.ts";
import { rowKeyText, type RowKey, type Rows } from "../rows/rows.ts";
import { failureOf, type Failure } from "../statements/failure.ts";
import { bind, type Bound } from "../statements/parameters.ts";
import { pointOf } from "../statements/point.ts";
import type { Analysis } from "../statements/reads.ts";
import type { Table } from "../statements/schema.ts";
import type { Statement } from "../statements/statement.ts";
import { isWord } from "../../../sql/tokens.ts";
import { callFunction } from "./call-function.ts";
import { checkRowCount } from "./capture.ts";
import { passingOver } from "./pass-over.ts";
import { replay } from "./replay.ts";
import { nativeResultOf, run } from "./run.ts";

export interface Done {
  readonly ok: true;
  readonly results: readonly OperationResult[];
  /** The whole branch's, earlier calls included. */
  readonly changes: Changes;
  /** What this call adds. */
  readonly locks: readonly Lock[];
  readonly lastInsertRowid: bigint;
  readonly lastChanges: number | null;
  /** A deferred foreign key that is broken as things stand, in words: no matter until the branch is prepared. null: none is. */
  readonly brokenKey: string | null;
  /** Whether a statement read for an update: then what the call looked at is locked as if the call wrote it. */
  readonly isForUpdate: boolean;
  /** The branch's savepoints from now on; absent: the call has no statement about them. */
  readonly savepoints?: readonly Savepoint[];
}

export interface Failed {
  readonly ok: false;
  readonly reason: AbortReason;
  readonly detail: string;
  readonly code: string;
  /** What the operations looked at. */
  readonly looked: readonly Lock[];
  /** Tables that the operations may have written to before they failed. */
  readonly written: ReadonlySet<string>;
  /** Tables on which their writes may have depended, also through foreign keys. */
  readonly reached: ReadonlySet<string>;
}

/** What open branches other than the one given have taken. */
export interface Others {
  /** AUTOINCREMENT marks. */
  reservedBy(self: TransactionId): ReadonlyMap<string, bigint>;
  /** The row with the largest rowid that one of them inserts into the table; null where there is none. */
  highestInsert(self: TransactionId, table: string): RowChange | null;
}

/** What a branch brings along. */
export interface BranchSoFar {
  readonly changes: Changes;
  readonly lastInsertRowid: bigint;
  readonly lastChanges: number | null;
  readonly transaction: TransactionId;
  readonly others: Others;
}

/**
 * Runs inside a transaction of `work`, which it leaves as it was found (or closed, where SQLite closed it).
 *
 * @param committed rows of a connection that sees committed data
 * @param budget what the call has returned before these operations
 */
export function attempt(
  work: WorkConnection,
  committed: Rows,
  before: BranchSoFar,
  operations: readonly DatabaseOperation[],
  budget: ResultBudget = { bytes: 0 },
): Done | Failed {
  work.beginBranch();
  try {
    return new Attempt(work, committed, before, false, budget).run(operations);
  } finally {
    work.capture.take();
    if (work.db.inTransaction) work.undoBranch();
  }
}

/** The same without a savepoint: what the operations wrote stays, whatever comes of them, for the caller to roll back. */
export function attemptInGroup(
  work: WorkConnection,
  committed: Rows,
  before: BranchSoFar,
  operations: readonly DatabaseOperation[],
): Done | Failed {
  return new Attempt(work, committed, before, true, { bytes: 0 }).run(operations);
}

class Attempt {
  private readonly work: WorkConnection;
  private readonly committed: Rows;
  private readonly before: BranchSoFar;
  /** Then nothing in it can ask for last_insert_rowid(). */
  private readonly isInGroup: boolean;
  private readonly looked: Lock[] = [];
  private readonly written = new Set<string>();
  private readonly budget: ResultBudget;
  private readonly reached = new Set<string>();
  private isForUpdate = false;
  private lastChanges: number | null;

  /** AUTOINCREMENT marks before the first operation that may move them; null: none came yet. */
  private marks: ReadonlyMap<string, bigint> | null = null;

  constructor(work: WorkConnection, committed: Rows, before: BranchSoFar, isInGroup: boolean, budget: ResultBudget) {
    this.budget = budget;
    this.work = work;
    this.isInGroup = isInGroup;
    this.committed = committed;
    this.before = before;
    this.lastChanges = before.lastChanges;
  }

  run(operations: readonly DatabaseOperation[]): Done | Failed {
    try {
      const { rows, db, capture } = this.work;
      replay(this.work, this.before.changes);
      capture.take();
      const setsLast = this.isInGroup ? this.setsLast(operations) : "maybe";
      if (setsLast === "maybe") this.work.setLastInsertRowid(this.before.lastInsertRowid);
      const results = this.runWatched(operations);
      const lastInsertRowid = setsLast === "no" ? this.before.lastInsertRowid : this.work.lastInsertRowid();
      const changes = this.changes();
      const foreign = checkForeignKeys(rows, this.work.schema, changes);
      if (!db.inTransaction) throw new Error("the work connection lost its transaction");
      return {
        ok: true,
        results,
        ...this.effect(changes, foreign.locks),
        lastInsertRowid,
        lastChanges: this.lastChanges,
        brokenKey: foreign.violation,
        isForUpdate: this.isForUpdate,
      };
    } catch (error) {
      return this.failed(failureOf(error));
    }
  }

  /** Only the caller's statements count towards `times.statementMs`. The limit on rows bounds nemcon's own work. */
  private runWatched(operations: readonly DatabaseOperation[]): OperationResult[] {
    const runAll = (): OperationResult[] =>
      operations.map((operation) => (operation.kind === "function" ? this.call(operation) : this.operate(operation)));
    const { watch } = this.work.options;
    if (this.isInGroup || watch === undefined) return runAll();
    return watch(operations.map((each) => (each.kind === "sql" ? each.statement : each.name)).join("; "), runAll);
  }

  /** Makes the connection what the branch's own would be before this statement. */
  private setUpFor({ movesMarks, recursion, mayReplace, functions }: Analysis): void {
    const { reentry, capture } = this.work;
    if (movesMarks && this.marks === null) this.reserve();
    reentry.begin(recursion);
    capture.watchesReplace = mayReplace && reentry.recursion === "off";
    if (functions.has("changes")) this.work.setChanges(this.lastChanges ?? 0);
    if (functions.has("total_changes") && this.before.lastChanges !== null)
      throw refused(
        "total_changes() does not count the writes of a branch's earlier calls. Use changes(), or the rows that each statement reports.",
      );
  }

  /** Whether last_insert_rowid() will be another one afterwards, of operations that can't ask for it. */
  private setsLast(operations: readonly DatabaseOperation[]): "yes" | "maybe" | "no" {
    const { analyst, schema } = this.work;
    let setsLast: "maybe" | "no" = "no";
    for (const operation of operations) {
      if (operation.kind === "function") return "maybe";
      const { verb, target, mayIgnore } = analyst.parse(operation.statement);
      if (verb !== "insert" || schema.tables.get(target ?? "")?.rowid === null) continue;
      if (!mayIgnore) return "yes";
      setsLast = "maybe";
    }
    return setsLast;
  }

  private failed(failure: Failure): Failed {
    return { ok: false, ...failure, looked: this.looked, written: this.written, reached: this.reached };
  }

  /** Ids that other branches took are passed over: they may commit, and a gap in AUTOINCREMENT is allowed. */
  private reserve(): void {
    const { rows, schema } = this.work;
    const present = rows.sequences(schema);
    for (const marks of [this.before.changes.marks, this.before.others.reservedBy(this.before.transaction)])
      for (const [name, mark] of marks) {
        if ((present.get(name) ?? -1n) >= mark) continue;
        rows.setSequence(name, mark);
        present.set(name, mark);
      }
    this.marks = present;
  }

  private call(operation: FunctionOperation): OperationResult {
    try {
      return callFunction(operation, (statement) => this.operate(statement), this.budget);
    } catch (error) {
      // Its reason may lie in a row that it changed and was told of, and that another branch is changing.
      if (this.work.db.inTransaction) this.footprintOf(this.changes(), this.looked);
      throw error;
    }
  }

  private operate(operation: SqlOperation): OperationResult {
    const { analyst, rows, schema } = this.work;
    const statement = analyst.parse(operation.statement);
    const bound = bind(operation, statement.tokens);
    const analysis = analyst.analyse(operation.statement, statement);
    if (operation.forUpdate === true) this.isForUpdate = true;
    for (const table of analysis.written) this.written.add(table);
    if (!analysis.isReadonly) for (const table of analysis.reached) this.reached.add(table);
    this.setUpFor(analysis);
    const pattern = analyst.pattern(statement);
    const point = pattern === null ? null : pointOf(pattern, bound);
    // Before it runs: afterwards the key may lead to no row, or to another one.
    this.looked.push(...looksBefore(analysis, point?.table.id ?? null));
    if (point !== null) this.looked.push(...locksOfPoint(rows, point));
    const result = this.runOne(operation, statement, bound, analysis, point?.table.id ?? null);
    if (!analysis.isReadonly) this.lastChanges = result.rowsAffected;
    const target = schema.tables.get(statement.target ?? "");
    this.looked.push(...looksAfter(statement, analysis, point?.table.id ?? null, result, target));
    const unmet = unmetBy(statement.verb, result.rowsAffected, operation);
    if (unmet !== null) throw new Refusal("EXPECTATION_FAILED", unmet);
    return operation.native === undefined ? result : nativeResultOf(this.work, operation, result);
  }

  private runOne(
    operation: SqlOperation,
    statement: Statement,
    bound: Bound,
    analysis: Analysis,
    point: string | null,
  ): OperationResult {
    try {
      const { others, transaction } = this.before;
      return passingOver(
        this.work,
        statement,
        analysis,
        (table) => others.highestInsert(transaction, table),
        () => run(this.work, operation, statement, bound, this.budget),
      );
    } catch (error) {
      // What an INSERT failed on is a unique value, and `judge` asks who holds one.
      if (statement.verb !== "insert")
        for (const table of analysis.searched) if (table !== point) this.looked.push(tableLock(table, "read"));
      throw error;
    }
  }

  /** Every row that this call touched or an earlier one changed, as it is committed and as it would become. */
  private changes(): (ChangedRow & { readonly isNew: boolean })[] {
    const { capture, rows, schema } = this.work;
    const touched = new Map<string, { table: Table; key: RowKey; isNew: boolean }>();
    for (const { table, key, after } of this.before.changes.rows) {
      const known = schema.tables.get(table);
      if (known !== undefined)
        touched.set(`${table}\0${rowKeyText(known, key)}`, {
          table: known,
          key,
          isNew: after !== null && rows.read(known, key) === null,
        });
    }
    capture.touchReplaced(this.committed);
    for (const { table, key } of capture.take())
      touched.set(`${table.id}\0${rowKeyText(table, key)}`, { table, key, isNew: true });
    checkRowCount(touched.size);
    return [...touched.values()].map((row) => ({
      ...row,
      before: this.committed.read(row.table, row.key),
      after: rows.read(row.table, row.key),
    }));
  }

  private effect(
    changes: readonly (ChangedRow & { readonly isNew: boolean })[],
    foreign: readonly Lock[],
  ): Pick<Done, "changes" | "locks"> {
    const { rows, signatures, locks } = this.footprintOf(changes, [...this.looked, ...foreign]);
    return {
      changes: { signatures, rows, marks: this.marks === null ? this.before.changes.marks : this.newMarks(this.marks) },
      locks,
    };
  }

  /** @param locks gets more */
  private footprintOf(changes: readonly (ChangedRow & { readonly isNew: boolean })[], locks: Lock[]): Footprint {
    return effectOf(changes, locks, (at) => changes[at]?.isNew === false);
  }

  private newMarks(start: ReadonlyMap<string, bigint>): Map<string, bigint> {
    const { rows, schema } = this.work;
    const now = rows.sequences(schema);
    const raised = new Map([...now].filter(([name, mark]) => start.get(name) !== mark));
    const isFine = ([name, mark]: [string, bigint]): boolean =>
      schema.tables.get(name.toLowerCase())?.autoincrement === true && mark >= (start.get(name) ?? 0n);
    if ([...start.keys()].some((name) => !now.has(name)) || ![...raised].every(isFine))
      throw refused(
        "A trigger writes to sqlite_sequence, where conflicts between branches can't be detected. Leave that table to AUTOINCREMENT.",
      );
    return new Map([...this.before.changes.marks, ...raised]);
  }
}

/** What it reads through cursors of its own, and what triggers read. Whole tables, but for the one whose row the statement names by key. */
function looksBefore(analysis: Analysis, point: string | null): Lock[] {
  const own = [...analysis.scanned].filter((table) => table !== point);
  return [...own, ...analysis.readInside].map((table) => tableLock(table, "read"));
}

/**
 * What it searched with the cursor that writes: whole tables, but for the row named by key and for rows that an
 * INSERT of counted tuples put or updated itself (those are locked as changed).
 */
function looksAfter(
  statement: Statement,
  analysis: Analysis,
  point: string | null,
  result: OperationResult,
  target: Table | undefined,
): Lock[] {
  const isCounted = statement.verb === "insert" && statement.tuples === result.rowsAffected;
  const searched = new Set(
    [...analysis.searched].filter((table) => table !== point && !(isCounted && table === target?.id)),
  );
  const mayIgnore = statement.mayIgnore || target?.tokens.some((token) => isWord(token, "IGNORE")) === true;
  // A row that was left alone tells that another one stood in its way.
  if (mayIgnore && !isCounted && target !== undefined && statement.verb !== "delete") searched.add(target.id);
  return [...searched].map((table) => tableLock(table, "read"));
}
