/**
 * The planned way: what a branch's point statements would change is computed by SELECTs on the journal's connection,
 * whose cache holds what it wrote itself, and nothing is written before the commit. It gives the outcome that trying
 * the statements out would give, to the bit, or none at all: then they are tried out.
 */

import { isError } from "../../../../runtime/base/errors/index.ts";
import {
  limits,
  type OperationResult,
  type SqlOperation,
  type SqlValue,
} from "../../../../runtime/base/values/index.ts";
import type { DatabaseOperation, ResolvedWork } from "../../../tables/index.ts";
import type { BranchSoFar, Done, Failed } from "./attempt.ts";
import { asStored, beyond, checkImage, imageIn, keyIn, lasting, withSets } from "./planned-values.ts";
import { ChangedKeys } from "./changed-keys.ts";
import { unmetBy, sizeOf } from "../../../sql/results.ts";
import { codeOf, failureOf } from "../statements/failure.ts";
import { Refusal } from "../../../sql/refusal.ts";
import { ChangeIndex } from "../rows/change-index.ts";
import { checkForeignKeys } from "../rows/foreign-keys.ts";
import { type ChangedRow, effectOf, locksOfPoint } from "../rows/footprint.ts";
import { isSame, keysOf } from "../rows/keys.ts";
import { forUpdate, type Lock, rowLock, valueLock } from "../rows/locks.ts";
import { changesAny, equalIn, parentsOf, searchesOfInsert } from "../rows/key-searches.ts";
import { locksOfSearch } from "../rows/search-locks.ts";
import { BranchSize, bytesOfChange } from "../rows/size.ts";
import { finds } from "../rows/slices.ts";
import type { RowChange } from "../rows/redo.ts";
import { bind, type Bound } from "../statements/parameters.ts";
import { isKey, type Plan, planOf, type Source } from "../statements/plan.ts";
import { valueOf } from "../statements/comparisons.ts";
import { conditionOn, type Search } from "../statements/conditions.ts";
import { type Point, pointOf } from "../statements/point.ts";
import { parseSavepoint } from "../statements/savepoint.ts";
import { nativeResultOf, revealsRowids } from "./run.ts";
import { type Analysis, bindings } from "../statements/analysis.ts";
import { type FullRow, type RowKey, rowKeyText, type Rows } from "../rows/rows.ts";
import { type ForeignKey, isRowKeyIndex, type Schema, type Table } from "../statements/schema.ts";
import type { Statement } from "../statements/statement.ts";
import { quoteName } from "../../../sql/tokens.ts";
import { TextCache } from "../../../sql/text-cache.ts";
import type { WorkConnection } from "./connection.ts";

type Prepared = ReturnType<Rows["prepare"]>;

interface Ready {
  readonly statement: Statement;
  readonly plan: Plan;
  readonly prepared: Prepared;
  readonly columns: readonly string[];
  readonly analysis: Analysis;
}

interface PlannedStep {
  readonly operation: SqlOperation;
  readonly known: Ready;
}

/** Plans by text, for one schema version. */
export class Planner {
  private readonly work: WorkConnection;
  readonly rows: Rows;
  readonly schema: Schema;
  /** By text; null: the statement has to be tried out. */
  private readonly known = new TextCache<Ready | null>();

  /** @param rows of the journal's connection: committed data, inside a read transaction that `work`'s schema holds in */
  constructor(work: WorkConnection, rows: Rows) {
    this.work = work;
    this.rows = rows;
    this.schema = work.schema;
  }

  isFor(work: WorkConnection, rows: Rows): boolean {
    return this.work === work && this.rows === rows;
  }

  /** @returns null: to be tried out */
  attempt(before: BranchSoFar, operations: readonly DatabaseOperation[]): Done | Failed | null {
    try {
      // One statement without a plan would waste the work of all before it.
      const steps: PlannedStep[] = [];
      for (const operation of operations) {
        // What a function would ask for is not known, and it should not run twice.
        if (operation.kind === "function") return null;
        const known = this.find(operation);
        if (known === null) return null;
        steps.push({ operation, known });
      }
      return new PlannedAttempt(this, before).run(steps);
    } catch (error) {
      // Another branch may have caused the failure. Only trying the statements out shows that.
      if (!isOfStatement(error)) throw error;
      return null;
    }
  }

  /** Analyses the statements that are new. An error is left to the call that has the statement. */
  analyseAll(works: readonly (ResolvedWork | null)[]): void {
    for (const work of works)
      for (const operation of work?.operations ?? [])
        try {
          if (
            operation.kind === "sql" &&
            !this.known.has(operation.statement) &&
            parseSavepoint(operation.statement) === null
          )
            this.find(operation);
        } catch (error) {
          failureOf(error);
        }
  }

  /** @throws Refusal, or SQLite's error */
  find(operation: SqlOperation): Ready | null {
    const known = this.known.get(operation.statement);
    return known === undefined ? this.known.add(operation.statement, this.make(operation)) : known;
  }

  private make(operation: SqlOperation): Ready | null {
    const { analyst, schema } = this.work;
    const text = operation.statement;
    const statement = analyst.parse(text);
    const analysis = analyst.analyse(text, statement);
    const plan = planOf(statement, analysis, schema, analyst.pattern(statement));
    if (plan === null) return null;
    const prepared = this.rows.prepare(plan.kind === "select" ? text : plan.sql);
    const columns = analysis.columns.map(({ name }) => name);
    return { statement, plan, prepared, columns, analysis };
  }
}

function isOfStatement(error: unknown): boolean {
  return error instanceof Refusal || (isError(error) && codeOf(error) !== "");
}

class PlannedAttempt {
  private readonly planner: Planner;
  private readonly before: BranchSoFar;
  private readonly looked: Lock[] = [];
  private readonly foreign: Lock[] = [];
  private readonly changes: ChangedRow[] = [];
  /** By table. It has the first `indexed` of `changes`. Most branches have one statement, and never need it. */
  private changedKeys: Map<Table, ChangedKeys> | null = null;
  private indexed = 0;
  private readonly earlier: ChangeIndex | null;
  private readonly results: OperationResult[] = [];
  private lastInsertRowid: bigint;
  private bytes = 0;
  private readonly size = new BranchSize();

  constructor(planner: Planner, before: BranchSoFar) {
    this.planner = planner;
    this.before = before;
    this.earlier = before.changes.rows.length === 0 ? null : ChangeIndex.of(planner.schema, before.changes);
    this.lastInsertRowid = before.lastInsertRowid;
  }

  run(steps: readonly PlannedStep[]): Done | Failed {
    // A branch that has filled the heap goes on only by the way that refuses its writes.
    if (this.earlier !== null) this.size.add(this.earlier.bytes);
    let isForUpdate = false;
    let { lastChanges } = this.before;
    const written = new Set<string>();
    for (const { operation, known } of steps) {
      if (known.plan.kind !== "select") written.add(known.plan.table.id);
      if (operation.forUpdate === true) isForUpdate = true;
      if (revealsRowids(operation, known.analysis)) this.before.pinRowids();
      const first = this.looked.length;
      const result = this.operate(known, bind(operation, known.statement.tokens));
      if (operation.forUpdate === true && known.plan.kind !== "insert")
        this.looked.push(...forUpdate(this.looked.slice(first)));
      const detail = unmetBy(known.statement.verb, result.rowsAffected, operation);
      if (detail !== null)
        return {
          ok: false,
          reason: "EXPECTATION_FAILED",
          detail,
          code: "",
          looked: this.looked,
          written,
          reached: new Set(),
        };
      this.results.push(
        operation.native === undefined
          ? result
          : nativeResultOf(operation, result, known.analysis.columns, this.lastInsertRowid),
      );
      if (known.statement.verb !== "select") lastChanges = result.rowsAffected;
    }
    const { changes } = this.before;
    const { rows, signatures, locks } = effectOf(
      this.changes,
      this.foreign.length === 0 ? this.looked : [...this.looked, ...this.foreign],
    );
    return {
      ok: true,
      results: this.results,
      changes: {
        rows: this.earlier?.replace(new Set(), rows) ?? rows,
        signatures: changes.rows.length === 0 ? signatures : new Map([...changes.signatures, ...signatures]),
        highValues: changes.highValues,
      },
      locks,
      lastInsertRowid: this.lastInsertRowid,
      lastChanges,
      fresh: rows,
      brokenKey: null,
      isForUpdate,
    };
  }

  private operate(known: Ready, bound: Bound): OperationResult {
    const { plan, prepared, columns } = known;
    if (plan.kind === "insert") return this.insert(plan, prepared, bound, columns);
    const { table } = plan;
    const point = pointOf(plan.pattern, bound);
    if (point === null || this.mayHaveChanged(point)) throw beyond;
    if (plan.kind === "select") {
      const rows = prepared.all(...bindings(bound));
      if (point.index === null || (rows.length > 0 && !plan.isAggregate && isRowKey(point)))
        this.look(point, point.values);
      else this.looked.push(...locksOfPoint(this.planner.rows, point));
      for (const row of rows) this.count(row);
      return { rowsAffected: rows.length, columns, rows };
    }
    const row = prepared.get(...sourced(plan.sources, bound, NONE));
    if (row === undefined) {
      this.looked.push(...locksOfPoint(this.planner.rows, point));
      return { rowsAffected: 0, columns, rows: [] };
    }
    const before = imageIn(table, row);
    const key = keyIn(table, row);
    const looked = this.look(point, key);
    const after = plan.kind === "delete" ? null : withSets(table, before, plan.sets, row, bound);
    return this.change({ table, key, before, after, looked }, plan.returning, columns);
  }

  private insert(
    plan: Extract<Plan, { kind: "insert" }>,
    prepared: Prepared,
    bound: Bound,
    columns: readonly string[],
  ): OperationResult {
    const { table, sets } = plan;
    const id = plan.isAutomatic ? this.nextRowid(table, prepared) : null;
    const given = plan.values.map((operand, at) =>
      id !== null && at === table.rowidColumn ? id : lasting(asStored(table.columns[at], valueOf(operand, bound))),
    );
    checkImage(given);
    const key = id === null ? keyIn(table, given) : [id];
    const [rowid] = key;
    // SQLite would choose it.
    if (table.rowid !== null && typeof rowid !== "bigint") throw beyond;
    if (this.hasChanged(table, key)) throw beyond;
    if (sets !== null)
      for (const search of searchesOfInsert(table, table.rowid === null ? null : (rowid ?? null), given))
        this.looked.push(...locksOfSearch(this.planner.rows, search));
    const row = id === null ? prepared.get(...sourced(plan.sources, bound, given)) : undefined;
    if (row === undefined) {
      if (typeof rowid === "bigint" && table.rowid !== null) this.lastInsertRowid = rowid;
      return this.change({ table, key, before: null, after: given }, plan.returning, columns);
    }
    if (sets === null) throw beyond;
    const before = imageIn(table, row);
    return this.change(
      { table, key: keyIn(table, row), before, after: withSets(table, before, sets, row, bound) },
      plan.returning,
      columns,
    );
  }

  private change(
    changed: ChangedRow,
    returning: readonly number[] | null,
    columns: readonly string[],
  ): OperationResult {
    this.checkUnique(changed);
    this.checkParents(changed);
    this.size.add(bytesOfChange(changed.table, changed));
    this.changes.push(changed);
    if (returning === null) return { rowsAffected: 1, columns, rows: [] };
    const image = changed.after ?? changed.before ?? [];
    const row = returning.map((at) => image[at] ?? null);
    this.count(row);
    return { rowsAffected: 1, columns, rows: [row] };
  }

  /** What SQLite would choose, past the rows that this branch and others insert. */
  private nextRowid(table: Table, largest: Prepared): bigint {
    const { transaction, others } = this.before;
    let highest = largest.get()?.[0] ?? null;
    const pass = (rowid: SqlValue): void => {
      if (typeof rowid === "bigint" && (typeof highest !== "bigint" || rowid > highest)) highest = rowid;
    };
    pass(others.highestInsert(transaction, table.id));
    const changed = this.changedIn(table);
    // A deleted row's rowid may be free again.
    if (changed?.hasDeleted === true) throw beyond;
    pass(changed?.highest ?? null);
    const last = typeof highest === "bigint" ? highest : 0n;
    // Past the last one SQLite draws at random.
    if (last >= 2n ** 63n - 1n) throw beyond;
    return last + 1n;
  }

  /** @throws beyond where another row has one of its unique values, or may have it within this branch */
  private checkUnique({ table, before, after }: ChangedRow): void {
    if (after === null) return;
    for (const index of table.unique) {
      if (isKey(table, index.columns)) continue;
      const isKept = before !== null && index.columns.every((at) => isSame(before[at] ?? null, after[at] ?? null));
      if (isKept) continue;
      if (this.hasChanged(table, null) && this.ownRowsIn(equalIn(table, index, after)).length > 0) throw beyond;
      const values = index.columns.map((at) => after[at] ?? null);
      if (values.includes(null)) continue;
      const terms = index.columns.map(
        (at, part) => `${quoteName(table.columns[at]?.name ?? "")} = ? COLLATE ${index.collations[part] ?? "BINARY"}`,
      );
      const sql = `SELECT 1 FROM main.${quoteName(table.name)} WHERE ${terms.join(" AND ")} LIMIT 1`;
      // The row's own value in another spelling is found too, and left to the other way.
      if (this.planner.rows.prepare(sql).get(...values) !== undefined) throw beyond;
    }
  }

  /** @throws beyond where a parent is missing, or may be coming or going within this branch */
  private checkParents(changed: ChangedRow): void {
    const { table, after } = changed;
    if (table.foreignKeys.length === 0 || after === null) return;
    const foreignKeys = table.foreignKeys.filter(
      (key) => changesAny(changed, key.columns) && !this.hasOwnParent(key, after),
    );
    if (foreignKeys.length === 0) return;
    const checked = { ...changed, table: { ...table, foreignKeys } };
    const { locks, violation } = checkForeignKeys(this.planner.rows, this.planner.schema, [checked]);
    if (violation !== null) throw beyond;
    this.foreign.push(...locks);
  }

  /** Whether an earlier call has inserted the parent, and so has its lock. @throws beyond unless that or the committed data decides */
  private hasOwnParent(key: ForeignKey, child: FullRow): boolean {
    const parent = this.planner.schema.tables.get(key.parent);
    if (parent === undefined || !this.hasChanged(parent, null)) return false;
    return parentsOf(this.planner.schema, key, (column) => child.slice(column, column + 1)).some((search) => {
      const [row] = this.ownRowsIn(search);
      if (row === undefined) return false;
      if (search.conditions.length < key.columns.length || !finds(search, { ...row, before: null })) throw beyond;
      return !finds(search, { ...row, after: null });
    });
  }

  /** The rows of earlier calls that the search finds. @throws beyond where this call has changed the table too */
  private ownRowsIn(search: Search): readonly RowChange[] {
    if (this.changedIn(search.table)?.isInCall === true) throw beyond;
    return this.earlier?.in(search.table).foundBy([search]) ?? [];
  }

  /** The row is locked before what it would become is known. */
  private look({ table, index, values }: Point, key: RowKey): { mode: Lock["mode"] } {
    if (index !== null) this.looked.push(valueLock(table.id, index.name, keysOf(values, index.collations), "share"));
    const lock = rowLock(table.id, rowKeyText(table, key), "share");
    this.looked.push(lock);
    return lock;
  }

  /** By its own key the row is known before it is read. By another key, any row that this call has changed could be it. */
  private mayHaveChanged(point: Point): boolean {
    const { table, index, values } = point;
    if (index === null || isRowKey(point)) return this.hasChanged(table, values);
    if (!this.hasChanged(table, null)) return false;
    const conditions = index.columns.flatMap((column, at) => conditionOn(table, column, "=", values.slice(at, at + 1)));
    return this.ownRowsIn({ table, conditions }).length > 0;
  }

  /** Whether the branch changed this row of the table (null: any row of it), in this call or before. */
  private hasChanged(table: Table, key: RowKey | null): boolean {
    return this.changedIn(table)?.has(key) === true;
  }

  /** null: the branch has changed nothing at all. */
  private changedIn(table: Table): ChangedKeys | null {
    const { rows } = this.before.changes;
    if (this.changes.length === 0 && rows.length === 0) return null;
    const byTable = (this.changedKeys ??= new Map<Table, ChangedKeys>());
    const keysIn = (each: Table): ChangedKeys => {
      const keys = byTable.get(each) ?? new ChangedKeys(each, this.earlier);
      byTable.set(each, keys);
      return keys;
    };
    for (const change of this.changes.slice(this.indexed)) keysIn(change.table).add(change);
    this.indexed = this.changes.length;
    return keysIn(table);
  }

  private count(row: readonly SqlValue[]): void {
    for (const value of row) this.bytes += sizeOf(value);
    if (this.bytes > limits.resultBytesPerBranch) throw beyond;
  }
}

const NONE: readonly SqlValue[] = [];

function sourced(sources: readonly Source[], bound: Bound, given: readonly SqlValue[]): SqlValue[] {
  return sources.map((source) =>
    "parameter" in source ? (bound.values[source.parameter] ?? null) : (given[source.excluded] ?? null),
  );
}

/** Whether the point's values are the row's own key. */
function isRowKey({ table, index }: Point): boolean {
  return index === null || isRowKeyIndex(table, index);
}
