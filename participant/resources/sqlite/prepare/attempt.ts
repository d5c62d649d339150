/** One call's operations, tried out on the work connection: what they return, what they would change, what they looked at. */

import type { AbortReason, TransactionId } from "../../../../protocols/index.ts";
import type { OperationResult, SqlOperation } from "../../../../runtime/base/values/index.ts";
import { Refusal, refused } from "../../../sql/refusal.ts";
import { unmetBy, type ResultBudget } from "../../../sql/results.ts";
import type { DatabaseOperation, FunctionOperation } from "../../../tables/index.ts";
import type { Savepoint } from "../rows/branch.ts";
import { forUpdate, type Lock } from "../rows/locks.ts";
import type { Changes, RowChange } from "../rows/redo.ts";
import type { Rows } from "../rows/rows.ts";
import { locksOfSearch, readColumn } from "../rows/search-locks.ts";
import { BranchSize, MOST_ROWS } from "../rows/size.ts";
import type { Search } from "../statements/conditions.ts";
import { failureOf, type Failure } from "../statements/failure.ts";
import { bind, type Bound } from "../statements/parameters.ts";
import type { Analysis } from "../statements/analysis.ts";
import { type ColumnReader, searchesOf } from "../statements/searches.ts";
import type { Statement } from "../statements/statement.ts";
import { callFunction } from "./call-function.ts";
import type { WorkConnection } from "./connection.ts";
import { EarlierRows } from "./earlier-rows.ts";
import { HighValues } from "./high-values.ts";
import { nativeResultOf, revealsRowids, run } from "./run.ts";
import { TouchedRows } from "./touched-rows.ts";

export interface Done {
  readonly ok: true;
  readonly results: readonly OperationResult[];
  /** The whole branch's, earlier calls included. */
  readonly changes: Changes;
  /** What this call adds. */
  readonly fresh: readonly RowChange[];
  readonly locks: readonly Lock[];
  readonly lastInsertRowid: bigint;
  readonly lastChanges: number | null;
  /** A deferred foreign key that is broken as things stand, in words: no matter until the branch is prepared. null: none is. */
  readonly brokenKey: string | null;
  /** Whether a statement read for an update: then what it searched is locked as if it wrote it. */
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
  /** Their highest AUTOINCREMENT high value for the table of this name; -1 where there is none. */
  reservedBy(self: TransactionId, table: string): bigint;
  /** The largest rowid that one of them inserts into the table; null where there is none. */
  highestInsert(self: TransactionId, table: string): bigint | null;
}

/** What a branch brings along. */
export interface BranchSoFar {
  readonly changes: Changes;
  readonly lastInsertRowid: bigint;
  readonly lastChanges: number | null;
  readonly transaction: TransactionId;
  readonly others: Others;
  /** Whether its changes are known to break no key. Otherwise all of them are put back and checked. */
  readonly fits: boolean;
  /** Called before a statement that can reveal the rowids of its new rows. @throws Refusal if they have changed */
  readonly pinRowids: () => void;
}

/** After so many runs that have missed a row, a call gets all rows. */
const NARROW_RUNS = 3;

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
  const { rows } = before.changes;
  // A function should not run twice.
  const isNarrow = before.fits && operations.every(({ kind }) => kind === "sql");
  const { bytes } = budget;
  let wanted = isNarrow ? [] : rows;
  for (let runs = 1; ; runs += 1) {
    const each = new Attempt(work, committed, before, budget);
    const outcome = work.undoing(() => each.run(operations, wanted));
    const { missed, present } = each.earlier;
    const isProved = outcome.ok && outcome.brokenKey === null && missed.size === 0;
    if (isProved || wanted.length === rows.length || !work.db.inTransaction) return outcome;
    // A failure or a broken key may come from any row that was left out.
    wanted = missed.size > 0 && runs < NARROW_RUNS ? [...present.keys(), ...missed] : rows;
    budget.bytes = bytes;
  }
}

class Attempt {
  readonly earlier: EarlierRows;
  private readonly work: WorkConnection;
  private readonly committed: Rows;
  private readonly before: BranchSoFar;
  private readonly budget: ResultBudget;
  private readonly size: BranchSize;
  private readonly touched: TouchedRows;
  private readonly highValues: HighValues;
  private readonly looked: Lock[] = [];
  private readonly analyses = new Set<Analysis>();
  private isForUpdate = false;
  private lastChanges: number | null;
  private lastInsertRowid: bigint;

  constructor(work: WorkConnection, committed: Rows, before: BranchSoFar, budget: ResultBudget) {
    this.budget = budget;
    this.work = work;
    this.committed = committed;
    this.before = before;
    this.earlier = new EarlierRows(work, committed, before.changes);
    this.size = new BranchSize(this.earlier.index.bytes);
    this.touched = new TouchedRows(work, committed, this.earlier, this.size);
    this.highValues = new HighValues(work, before.changes.highValues, (table) =>
      before.others.reservedBy(before.transaction, table),
    );
    this.lastChanges = before.lastChanges;
    this.lastInsertRowid = before.lastInsertRowid;
    work.highestInsert = (table) => before.others.highestInsert(before.transaction, table);
  }

  /** @param wanted earlier rows that are put back first */
  run(operations: readonly DatabaseOperation[], wanted: readonly RowChange[]): Done | Failed {
    try {
      this.earlier.putBack(wanted);
      const results = this.runWatched(operations);
      const locks = [...this.looked];
      const { rows, signatures, fresh, brokenKey } = this.touched.effectOn(
        this.before.changes,
        locks,
        this.before.fits,
      );
      const changes = { rows, signatures, highValues: this.highValues.collect() };
      const { lastInsertRowid, lastChanges, isForUpdate } = this;
      return { ok: true, results, changes, fresh, locks, lastInsertRowid, lastChanges, brokenKey, isForUpdate };
    } catch (error) {
      return this.failed(failureOf(error));
    }
  }

  /** Only the caller's statements count towards `times.statementMs`. The limit on rows bounds nemcon's own work. */
  private runWatched(operations: readonly DatabaseOperation[]): OperationResult[] {
    const runAll = (): OperationResult[] =>
      operations.map((operation) => (operation.kind === "function" ? this.call(operation) : this.operate(operation)));
    const { watch } = this.work.options;
    if (watch === undefined) return runAll();
    return watch(operations.map((each) => (each.kind === "sql" ? each.statement : each.name)).join("; "), runAll);
  }

  private failed(failure: Failure): Failed {
    // An expression may have failed on a row that meets no condition.
    const looked = failure.code === "" ? this.looked : this.looked.map(({ resource, mode }) => ({ resource, mode }));
    const writes = [...this.analyses].filter(({ isReadonly }) => !isReadonly);
    const written = new Set(writes.flatMap((analysis) => [...analysis.written]));
    const reached = new Set(writes.flatMap((analysis) => [...analysis.reached]));
    return { ok: false, ...failure, looked, written, reached };
  }

  private call(operation: FunctionOperation): OperationResult {
    try {
      return callFunction(operation, (statement) => this.operate(statement), this.budget);
    } catch (error) {
      // Its reason may lie in a row that it changed and was told of, and that another branch is changing.
      if (this.work.db.inTransaction) this.touched.effectOn(this.before.changes, this.looked, this.before.fits);
      throw error;
    }
  }

  private operate(operation: SqlOperation): OperationResult {
    const { analyst } = this.work;
    const statement = analyst.parse(operation.statement);
    const bound = bind(operation, statement.tokens);
    const analysis = analyst.analyse(operation.statement, statement);
    if (operation.forUpdate === true) this.isForUpdate = true;
    if (revealsRowids(operation, analysis)) this.before.pinRowids();
    this.analyses.add(analysis);
    this.lock(this.search(statement, analysis, bound), operation.forUpdate);
    this.restoreState(statement, analysis);
    const result = analysis.isReadonly
      ? run(this.work, operation.statement, analysis, bound, this.budget)
      : this.write(operation.statement, statement, analysis, bound);
    if (this.earlier.missed.size > 0) throw MISSED;
    const unmet = unmetBy(statement.verb, result.rowsAffected, operation);
    if (unmet !== null) throw new Refusal("EXPECTATION_FAILED", unmet);
    return operation.native === undefined
      ? result
      : nativeResultOf(operation, result, analysis.columns, this.lastInsertRowid);
  }

  /** What the statement's text searches. The branch's own rows among those are put back. */
  private search({ verb, target }: Statement, analysis: Analysis, { values }: Bound): Search[] {
    const { earlier, work } = this;
    const read: ColumnReader = (search, column) => {
      earlier.putBack(earlier.foundBy([search]));
      return readColumn(work.rows, search, column);
    };
    const searches = searchesOf(analysis.searches, values, analysis.isReadonly ? read : undefined);
    const inserted = verb === "insert" ? work.schema.tables.get(target ?? "") : undefined;
    earlier.putBack([
      ...earlier.foundBy(searches),
      ...(inserted === undefined ? [] : earlier.likelyFor(inserted, values)),
    ]);
    return searches;
  }

  private lock(searches: readonly Search[], isForUpdate = false): void {
    for (const search of searches) {
      const locks = locksOfSearch(this.committed, search);
      this.looked.push(...(isForUpdate ? forUpdate(locks) : locks));
    }
  }

  /** Makes the connection what the branch's own would be before this statement. */
  private restoreState({ verb, target }: Statement, analysis: Analysis): void {
    const { functions, mayIgnore, recursion } = analysis;
    this.highValues.reserve(analysis);
    // Such an INSERT may leave the last rowid as it is.
    const mayKeepRowid = verb === "insert" && this.hasRowid(target) && (mayIgnore || recursion !== null);
    if (mayKeepRowid || functions.has("last_insert_rowid")) this.work.setLastInsertRowid(this.lastInsertRowid);
    if (functions.has("changes")) this.work.setChanges(this.lastChanges ?? 0);
    if (functions.has("total_changes") && this.before.lastChanges !== null)
      throw refused(
        "total_changes() does not count the writes of a branch's earlier calls. Use changes(), or the rows that each statement reports.",
      );
  }

  private hasRowid(target: string | null): boolean {
    return this.work.schema.tables.get(target ?? "")?.rowid !== null;
  }

  private textOf(sql: string, target: string | null, { sourceLimitAt: at, numbered }: Analysis): string {
    if (at !== null) return `${sql.slice(0, at)} LIMIT ${MOST_ROWS + 1} ${sql.slice(at)}`;
    return this.work.choosesRowids(target ?? "") ? numbered : sql;
  }

  private write(sql: string, { verb, target }: Statement, analysis: Analysis, bound: Bound): OperationResult {
    const { work } = this;
    const { capture, triggers } = work;
    triggers.begin(analysis.recursion, this.size);
    const replacesUnseen = analysis.mayReplace && triggers.recursion === "off";
    capture.begin(replacesUnseen, analysis.mayIgnore, this.size);
    try {
      const result = run(work, this.textOf(sql, target, analysis), analysis, bound, this.budget);
      this.lastChanges = result.rowsAffected;
      if (verb === "insert" && this.hasRowid(target) && result.rowsAffected > 0)
        this.lastInsertRowid = work.lastInsertRowid();
      this.touched.collect(replacesUnseen);
      this.highValues.noteInserts(capture);
      return result;
    } finally {
      const searches = [...triggers.searches, ...capture.searches];
      this.lock(searches);
      this.earlier.check(analysis, searches, capture.writes);
    }
  }
}

/** Ends a run that has missed an earlier row. No caller sees it. */
const MISSED = new Refusal("STATEMENT_FAILED", "to be run again");
