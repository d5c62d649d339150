/**
 * A caller's savepoints. A branch is its changes and no open transaction of SQLite, so a savepoint is the changes as they
 * were, and ROLLBACK TO goes on from those. Locks stay: the caller has seen what the undone statements returned.
 */

import type { OperationResult, SqlOperation } from "../../../../runtime/base/values/index.ts";
import type { DatabaseOperation, ResolvedWork } from "../../../tables/index.ts";
import type { WorkConnection } from "./connection.ts";
import type { Savepoint } from "../rows/branch.ts";
import { adaptToSchema } from "../rows/follow.ts";
import { differenceFrom } from "../rows/images.ts";
import type { Lock } from "../rows/locks.ts";
import type { Rows } from "../rows/rows.ts";
import { failureOf } from "../statements/failure.ts";
import { Refusal, refused } from "../../../sql/refusal.ts";
import { bind } from "../statements/parameters.ts";
import { parseSavepoint, type SavepointStatement } from "../statements/savepoint.ts";
import { attempt, type BranchSoFar, type Done, type Failed } from "./attempt.ts";
import { unmetBy, type ResultBudget } from "../../../sql/results.ts";

type Operations = ResolvedWork["operations"];

/** Each may hold all rows of its branch. */
const MOST_SAVEPOINTS = 100;
const NO_ROWS: OperationResult = { rowsAffected: 0, columns: [], rows: [] };

export function hasSavepoints(operations: Operations): boolean {
  return operations.some((operation) => operation.kind === "sql" && parseSavepoint(operation.statement) !== null);
}

/** The savepoints after an operation on nemcon's own tables. */
export function passed(savepoints: readonly Savepoint[]): readonly Savepoint[] {
  return savepoints.map((savepoint) => ({ ...savepoint, isPassed: true }));
}

/**
 * As `attempt`, which tries out each stretch of statements between two of these.
 *
 * @param operations the whole call's: those on nemcon's own tables are not run here, but their places count
 */
export function attemptWithSavepoints(
  work: WorkConnection,
  committed: Rows,
  before: BranchSoFar,
  savepoints: readonly Savepoint[],
  operations: Operations,
): Done | Failed {
  return new Stretches(work, committed, before, savepoints).run(operations);
}

class Stretches {
  private readonly work: WorkConnection;
  private readonly committed: Rows;
  private soFar: BranchSoFar;
  private savepoints: readonly Savepoint[];
  private readonly results: OperationResult[] = [];
  private locks: readonly Lock[] = [];
  private fresh: Done["fresh"] = [];
  private isForUpdate = false;
  private readonly budget: ResultBudget = { bytes: 0 };

  constructor(work: WorkConnection, committed: Rows, before: BranchSoFar, savepoints: readonly Savepoint[]) {
    this.work = work;
    this.committed = committed;
    this.soFar = before;
    this.savepoints = savepoints;
  }

  run(operations: Operations): Done | Failed {
    let stretch: DatabaseOperation[] = [];
    for (const operation of operations) {
      const statement = operation.kind === "sql" ? parseSavepoint(operation.statement) : null;
      if (operation.kind !== "sql" && operation.kind !== "function") this.savepoints = passed(this.savepoints);
      else if (operation.kind === "function" || statement === null) stretch.push(operation);
      else {
        const outcome = stretch.length === 0 ? null : this.attempt(stretch);
        const failed = outcome?.ok === false ? outcome : this.tryObey(operation, statement);
        if (failed !== null) return failed;
        stretch = [];
      }
    }
    // Also without statements: it finds the deferred keys that are broken in what a ROLLBACK TO brought back.
    const last = this.attempt(stretch);
    const { results, locks, fresh, isForUpdate, savepoints } = this;
    return last.ok ? { ...last, results, locks, fresh, isForUpdate, savepoints } : last;
  }

  private attempt(stretch: readonly DatabaseOperation[]): Done | Failed {
    const outcome = attempt(this.work, this.committed, this.soFar, stretch, this.budget);
    if (!outcome.ok) return { ...outcome, looked: [...this.locks, ...outcome.looked] };
    this.soFar = {
      ...this.soFar,
      changes: outcome.changes,
      lastInsertRowid: outcome.lastInsertRowid,
      lastChanges: outcome.lastChanges,
      fits: outcome.brokenKey === null,
    };
    this.results.push(...outcome.results);
    this.locks = [...this.locks, ...outcome.locks];
    this.fresh = [...this.fresh, ...outcome.fresh];
    this.isForUpdate ||= outcome.isForUpdate;
    return outcome;
  }

  private tryObey(operation: SqlOperation, statement: SavepointStatement): Failed | null {
    try {
      bind(operation, []);
      const unmet = unmetBy("update", 0, operation);
      if (unmet !== null) throw new Refusal("EXPECTATION_FAILED", unmet);
      this.obey(statement);
      this.results.push(NO_ROWS);
      return null;
    } catch (error) {
      return { ok: false, ...failureOf(error), looked: this.locks, written: new Set(), reached: new Set() };
    }
  }

  private obey({ verb, name }: SavepointStatement): void {
    if (verb === "savepoint") {
      if (this.savepoints.length >= MOST_SAVEPOINTS)
        throw new Refusal(
          "LIMIT_EXCEEDED",
          `A branch has at most ${MOST_SAVEPOINTS} savepoints at once. RELEASE those that are done.`,
        );
      this.savepoints = [...this.savepoints, { name, changes: this.soFar.changes, isPassed: false }];
      return;
    }
    const at = this.savepoints.findLastIndex((savepoint) => savepoint.name === name);
    const savepoint = this.savepoints[at];
    if (savepoint === undefined) throw new Refusal("STATEMENT_FAILED", `no such savepoint: ${name}`);
    if (verb === "rollback") this.goBackTo(savepoint);
    this.savepoints = this.savepoints.slice(0, verb === "rollback" ? at + 1 : at);
  }

  private goBackTo({ name, changes: made, isPassed }: Savepoint): void {
    if (isPassed)
      throw refused(
        `ROLLBACK TO ${name} is refused: it would not undo the messages, locks, fences or consumer's positions that came after the savepoint. Do those after RELEASE, or abort the transaction.`,
      );
    const { schema } = this.work;
    const changes = adaptToSchema(made, schema, this.committed);
    // The savepoint's rows may not fit a table that was migrated since.
    const difference = differenceFrom(this.committed, schema, changes);
    if (difference !== null)
      throw new Refusal(
        "CONFLICT",
        `Someone outside nemcon wrote to what the savepoint ${name} holds: ${difference}. Begin again.`,
      );
    this.soFar = { ...this.soFar, changes, fits: false };
  }
}
