/** Runs a branch's work, takes its locks, and gives its vote. Nothing is written to the file. */

import { assert, type ResourceResult, type TransactionId } from "../../../../protocols/index.ts";
import { decideLockConflict, type ResourceAnswer, type ResourceCall } from "../../../../runtime/engine/index.ts";
import { shorten } from "../../../../runtime/base/errors/index.ts";
import { UnreadableBytes } from "../../../../runtime/base/packing/index.ts";
import {
  limits,
  packResults,
  sqliteFailureText,
  unpackWork,
  type BranchWork,
  type OperationResult,
  type PartAct,
} from "../../../../runtime/base/values/index.ts";
import { isLockedOut } from "../../../../runtime/databases/write-turns/index.ts";
import {
  inOrder,
  isAlwaysKept,
  usedKey,
  workOnTables,
  type BranchKey,
  type DatabaseOperation,
  type RefusedOperation,
  type ResolvedWork,
  type RowLock,
  type TableChange,
} from "../../../tables/index.ts";
import type { SqliteTables } from "../../../tables/sqlite/tables.ts";
import type { PreparePath, SqliteResourceOptions } from "../options.ts";
import { attempt, type BranchSoFar, type Done, type Failed } from "../prepare/attempt.ts";
import { attemptWithSavepoints, hasSavepoints, passed } from "../prepare/savepoints.ts";
import { locksOfFailure, obstacleBehind, obstacleOf, type Obstacle } from "../prepare/verdict.ts";
import { newBranch, pinRowidsOf, type SqliteBranch } from "../rows/branch.ts";
import { ownTableLock, type Lock } from "../rows/locks.ts";
import { ReadSet } from "../rows/read-set.ts";
import { packRedo, unpackRedo } from "../rows/redo.ts";
import { newRowsOf } from "../rows/renumbering.ts";
import { failureOf } from "../statements/failure.ts";
import type { FileWatch } from "./file-watch.ts";
import type { OpenBranches } from "./open.ts";
import type { PartCalls } from "./part-calls.ts";
import type { WorkSession } from "./session.ts";

const ONE_ROW = packResults([{ rowsAffected: 1, columns: [], rows: [] }]);

export class Executor {
  readonly ways: Record<PreparePath, number> = { planned: 0, alone: 0 };
  private readonly options: SqliteResourceOptions;
  private readonly tables: SqliteTables;
  private readonly open: OpenBranches;
  private readonly file: FileWatch;
  private readonly session: WorkSession;
  private readonly parts: PartCalls;
  private readonly mayPlan: boolean;
  /** The locks that a waiting call did not get. While others hold one of them, the call need not run again. */
  private readonly wanted = new WeakMap<ResourceCall["request"], readonly Lock[]>();

  constructor(
    options: SqliteResourceOptions,
    tables: SqliteTables,
    open: OpenBranches,
    file: FileWatch,
    session: WorkSession,
    parts: PartCalls,
  ) {
    this.parts = parts;
    this.options = options;
    this.tables = tables;
    this.open = open;
    this.file = file;
    this.session = session;
    this.mayPlan = (options.ways ?? "cheapest") === "cheapest";
  }

  execute(calls: readonly ResourceCall[]): readonly (ResourceAnswer | null)[] {
    const admitted = this.open.turns.admit(calls);
    const answers = this.executeNow(admitted);
    if (admitted.length === calls.length) return answers;
    const byCall = new Map(admitted.map((call, at) => [call, answers[at]]));
    return calls.map((call) => (byCall.has(call) ? (byCall.get(call) ?? null) : { kind: "later" }));
  }

  private executeNow(calls: readonly ResourceCall[]): readonly (ResourceAnswer | null)[] {
    if (calls.length === 0) return [];
    if (!calls.some((call) => this.needsWork(call))) {
      this.file.lookOutside();
      return calls.map((call) => this.withoutWork(call));
    }
    const works = calls.map((call) => this.workOf(call));
    try {
      this.session.guardTables(works);
    } catch (error) {
      return calls.map(
        (call, at) => this.withoutWork(call) ?? this.unworkable(call, works[at]?.operations ?? [], error),
      );
    }
    try {
      this.file.lookOutside();
      return this.runAll(calls, works);
    } finally {
      this.session.endSnapshot();
      this.session.rollback();
      this.session.unworkable = null;
    }
  }

  /** If another program changes the schema within the turn and keeps the lock, the remaining calls have no snapshot. */
  private runAll(calls: readonly ResourceCall[], works: readonly (CallWork | null)[]): readonly ResourceAnswer[] {
    let busy: Error | null = null;
    return calls.map((call, at) => {
      const answer = this.withoutWork(call);
      if (answer !== null) return answer;
      try {
        if (busy === null) return this.run(call, works[at] ?? null);
      } catch (error) {
        if (!isLockedOut(error)) throw error;
        busy = error;
      }
      return this.unworkable(call, works[at]?.operations ?? [], busy);
    });
  }

  private unworkable(call: ResourceCall, operations: ResolvedWork["operations"], error: unknown): ResourceAnswer {
    if (this.open.turns.waitsAfter(error, call)) return { kind: "later" };
    const { code, detail } = failureOf(error);
    // A service can't repeat one statement of a joined request, but its caller repeats the transaction after a conflict.
    const isConflict = isNative(operations) && code.startsWith("SQLITE_BUSY");
    return no(call, isConflict ? "CONFLICT" : "RESOURCE_FAILED", detail, !isConflict);
  }

  /** Whether a call has operations to run. Without any nothing is looked at, and no lock is taken. */
  private needsWork({ request }: ResourceCall): boolean {
    return (request.act === "work" || request.act === "prepare") && request.work !== null;
  }

  /** Calls that run nothing; null for the others. */
  private withoutWork(call: ResourceCall): ResourceAnswer | null {
    const { transaction, request } = call;
    if (request.act === "adopt") {
      const redo = unpackRedo(request.redo);
      // Table locks come back without their slices, so two branches may hold ones that now exclude each other.
      const exact = redo.locks.filter(({ mode }) => mode !== "read" && mode !== "change");
      const clashes = obstacleOf(this.open.lockTable.clashes(transaction, exact));
      this.open.lockTable.takeAnyway(transaction, redo.locks);
      assert(clashes === null, `two prepared branches hold one lock: ${transaction}: ${clashes?.detail}`);
      const made = { signatures: redo.signatures, rows: redo.rows, highValues: redo.highValues };
      const { began, votedAtOnce, own, ignoresForeignKeys = false, mayRenumber = false } = redo;
      this.tables.order.voted(transaction, own, redo.rank);
      this.open.branches.set(transaction, {
        ...newBranch(),
        phase: "prepared",
        began,
        votedAtOnce,
        ignoresForeignKeys,
        mayRenumber,
        changes: made,
        made,
        own,
      });
      // Its tables may have been changed while nobody served them.
      this.file.applying = null;
      return null;
    }
    if (request.act !== "prepare" || this.needsWork(call)) return null;
    const branch = this.open.branches.get(transaction) ?? newBranch();
    return this.refuseIfInvalidated(call, branch) ?? this.prepared(transaction, branch, packResults([]), false);
  }

  /** Refuses a branch that lost to an older one or to an outside write, or whose rows are unreadable. The no vote releases its locks. */
  private refuseIfInvalidated(call: ResourceCall, branch: SqliteBranch): ResourceAnswer | null {
    if (branch.phase !== "active" || (branch.outsideWrite ?? branch.overtaken) === null) return null;
    if (call.request.act === "prepare") this.open.forget(call.transaction);
    if (branch.overtaken !== null) return no(call, "CONFLICT", branch.overtaken, false);
    return no(call, "RESOURCE_FAILED", `${branch.outsideWrite} Begin again.`, false);
  }

  private prepared(transaction: TransactionId, branch: SqliteBranch, result: Buffer, holds: boolean): ResourceResult {
    if (this.open.fileTurn.of(transaction)?.request) {
      this.open.forget(transaction);
      return { kind: "prepared", vote: "no", reason: "NOT_JOINED", detail: "A request has not closed its part." };
    }
    if (branch.brokenKey !== null) {
      this.open.forget(transaction);
      return { kind: "prepared", vote: "no", reason: "CONSTRAINT", detail: branch.brokenKey };
    }
    const { rows, highValues } = branch.changes;
    const isNoChange = rows.length === 0 && highValues.size === 0 && branch.own.length === 0;
    if (isNoChange && !holds && !isAlwaysKept(branch.key)) {
      this.open.forget(transaction);
      return { kind: "prepared", vote: "read-only", result };
    }
    const shortage = this.options.shortage?.() ?? null;
    if (shortage !== null) {
      this.open.forget(transaction);
      return { kind: "prepared", vote: "no", reason: "DISK_FULL", detail: shortage };
    }
    const schema = this.file.lastSchema;
    assert(this.open.coversRows(transaction, branch, schema), "the locks of a redo cover all its rows");
    if (this.open.fileTurn.of(transaction) !== null) this.open.guards?.requireParents(branch, schema);
    branch.phase = "voting";
    branch.ignoresForeignKeys = this.options.foreignKeys === "off";
    // The redo has this flag, and so its newer version, only if the branch has rows that could move.
    branch.mayRenumber &&= newRowsOf(schema, branch.changes).size > 0;
    if (branch.key !== null)
      branch.own = [...branch.own, usedKey(transaction, branch.key, Math.floor(this.tables.ageMs))];
    const rank = this.tables.order.nextRank(branch.own);
    this.tables.order.voted(transaction, branch.own, rank);
    const redo = packRedo(branch.changes, this.open.lockTable.of(transaction), branch, branch.own, rank);
    return { kind: "prepared", vote: "yes", redo, result };
  }

  /** @returns null where the bytes are no work */
  private workOf({ request }: ResourceCall): CallWork | null {
    const bytes = request.act === "work" || request.act === "prepare" ? request.work : null;
    if (bytes === null) return NO_WORK;
    try {
      const work = unpackWork(bytes);
      const resolved = (this.options.resolve ?? withoutCalls)(work);
      return "reason" in resolved ? { ...NO_WORK, refused: resolved } : resolved;
    } catch (error) {
      if (error instanceof UnreadableBytes) return null;
      throw error;
    }
  }

  private run(call: ResourceCall, work: CallWork | null): ResourceAnswer {
    const { transaction, request } = call;
    if (request.act !== "work" && request.act !== "prepare") throw new Error(`${request.act} is not executed`);
    // A rerun takes the write lock before it reads, so that a writer which began before the rerun's claim has ended.
    const mayPlan = this.mayPlan && !this.open.turns.isRerun(transaction);
    const branch = this.open.branches.get(transaction) ?? newBranch();
    const refusal = this.refuseIfInvalidated(call, branch);
    if (refusal !== null) return refusal;
    const wanted = this.wanted.get(request);
    const obstacle = wanted === undefined ? null : obstacleOf(this.open.lockTable.clashes(transaction, wanted));
    if (obstacle !== null) return this.conflict(call, obstacle);
    if (work === null) return no(call, "STATEMENT_FAILED", "The work's bytes can't be read.", true);
    // Nothing ran, so that the branch is as it was.
    if (work.refused !== undefined) return this.refused(call, work.refused, true);
    if (work.part !== undefined) return this.runPart(call, branch, work.part);
    if (work.operations.length > limits.operationsPerBranch)
      return no(call, "LIMIT_EXCEEDED", `A branch has at most ${limits.operationsPerBranch} operations.`, true);
    const operations = work.operations.every(isOnDatabase) ? work.operations : work.operations.filter(isOnDatabase);
    const isPlain = work.heading.kind === "none" && operations === work.operations;
    const own = isPlain ? null : this.onOwnTables(call, branch, work);
    if (own !== null && "kind" in own) return own;
    const before = this.soFar(transaction, branch);
    const { part } = this.open.fileTurn;
    // Tickets, keys and messages don't wait for the write lock that a part's request has.
    const planned =
      before.fits && (mayPlan || (part !== null && operations.length === 0))
        ? this.session.planner?.attempt(before, operations)
        : null;
    if (planned) {
      this.ways.planned += 1;
      return this.decided(call, branch, asAsked(planned, operations), own);
    }
    if (part?.request && part.transaction !== transaction)
      return this.conflict(call, {
        holders: [part.transaction],
        detail: `A request of ${part.transaction} has the file. Try again.`,
      });
    try {
      return this.tryOut(call, branch, work, operations, own);
    } catch (error) {
      if (error !== this.session.unworkable) throw error;
      return this.unworkable(call, operations, error);
    }
  }

  private runPart(call: ResourceCall, branch: SqliteBranch, act: PartAct): ResourceAnswer {
    const { request } = call;
    if (request.act !== "work") return no(call, "STATEMENT_REFUSED", "A part can't be a branch's last work.", false);
    branch.ignoresForeignKeys = this.options.foreignKeys === "off";
    let outcome: ReturnType<PartCalls["run"]>;
    try {
      outcome = this.parts.run(call, branch, act);
    } catch (error) {
      if (isLockedOut(error)) throw error;
      const { reason, detail } = failureOf(error);
      return no(call, reason, detail, false);
    }
    if (typeof outcome !== "string") return this.conflict(call, outcome);
    return outcome === "later" ? { kind: "later" } : { kind: "worked", item: request.item, ok: true, result: ONE_ROW };
  }

  private soFar(transaction: TransactionId, branch: SqliteBranch): BranchSoFar {
    const { changes, lastInsertRowid, lastChanges, brokenKey, seenAt } = branch;
    // Only putting earlier changes back shows whether another program has taken their unique values or parents since.
    const fits = brokenKey === null && (changes.rows.length === 0 || seenAt === this.open.checkedAt);
    const pinRowids = (): void => pinRowidsOf(branch);
    return { changes, lastInsertRowid, lastChanges, transaction, others: this.open, fits, pinRowids };
  }

  private tryOut(
    call: ResourceCall,
    branch: SqliteBranch,
    { operations: all }: ResolvedWork,
    operations: readonly DatabaseOperation[],
    own: OwnWork | null,
  ): ResourceAnswer {
    const work = this.session.begin();
    // The snapshot may have been renewed for that transaction, and then shows what it did not before.
    const refusal = this.refuseIfInvalidated(call, branch);
    if (refusal !== null) return refusal;
    this.ways.alone += 1;
    const soFar = this.soFar(call.transaction, branch);
    const outcome = hasSavepoints(operations)
      ? attemptWithSavepoints(work, this.session.committed, soFar, branch.savepoints, all)
      : attempt(work, this.session.committed, soFar, operations);
    return this.decided(call, branch, asAsked(outcome, operations), own);
  }

  /** Runs a branch's operations on nemcon's own tables. @returns an answer where the branch can't go on now */
  private onOwnTables(call: ResourceCall, { own, key }: SqliteBranch, work: ResolvedWork): OwnWork | ResourceAnswer {
    // To send a message takes no lock.
    const obstacleTo = (locks: readonly RowLock[]): Obstacle | null =>
      locks.length === 0 ? null : obstacleOf(this.open.lockTable.clashes(call.transaction, locks.map(ownTableLock)));
    const others = () =>
      [...this.open.branches].flatMap(([id, branch]) => (id === call.transaction ? [] : [branch.own]));
    const whyFull = (): string | null => this.options.fullStore?.(work, { before: own, others }) ?? null;
    const done = workOnTables(this.tables, { changes: own, key }, work, { obstacleTo, whyFull });
    if (done.kind === "refused") return this.refused(call, done);
    if (done.kind === "locked")
      return this.conflict(call, done.isKey ? { ...done.by, reason: "KEY_IN_PROGRESS" } : done.by);
    const { changes, results } = done;
    return { locks: done.locks.map(ownTableLock), changes, results, key: done.key };
  }

  private refused(call: ResourceCall, { reason, detail }: RefusedOperation, usable = false): ResourceAnswer {
    if (call.request.act === "prepare") this.open.forget(call.transaction);
    return no(call, reason, detail, usable);
  }

  private decided(
    call: ResourceCall,
    branch: SqliteBranch,
    outcome: Done | Failed,
    own: OwnWork | null,
  ): ResourceAnswer {
    const answer = outcome.ok ? this.succeeded(call, branch, outcome, own) : this.failed(call, branch, outcome);
    return answer;
  }

  private succeeded(call: ResourceCall, branch: SqliteBranch, done: Done, own: OwnWork | null): ResourceAnswer {
    const { transaction, request } = call;
    const locks = own === null ? done.locks : [...done.locks, ...own.locks];
    const clashes = this.open.lockTable.take(transaction, locks);
    const obstacle = obstacleOf(clashes);
    if (obstacle !== null) {
      this.wanted.set(
        request,
        clashes.map(({ lock }) => lock),
      );
      return this.conflict(call, obstacle);
    }
    this.noteReads(branch, readsAmong(done, request));
    branch.began = call.began;
    branch.votedAtOnce = request.act === "prepare";
    branch.changes = done.changes;
    branch.made = done.changes;
    this.open.highest.take(transaction, { rows: done.fresh });
    branch.lastInsertRowid = done.lastInsertRowid;
    branch.lastChanges = done.lastChanges;
    branch.brokenKey = done.brokenKey;
    if (done.savepoints !== undefined) branch.savepoints = done.savepoints;
    else if (own?.results.some((result) => result !== null) === true) branch.savepoints = passed(branch.savepoints);
    branch.seenAt = this.open.checkedAt;
    this.open.branches.set(transaction, branch);
    const result = packResults(own === null ? done.results : inOrder(own.results, done.results));
    if (own !== null) {
      branch.own = own.changes;
      // The answer of an interactive transaction is what its client's function returned.
      branch.key = own.key === null || own.key.payload.length === 0 ? own.key : { ...own.key, results: result };
    }
    return request.act === "work"
      ? { kind: "worked", item: request.item, ok: true, result }
      : this.prepared(transaction, branch, result, request.act === "prepare" && request.holds === true);
  }

  private noteReads(branch: SqliteBranch, locks: readonly Lock[]): void {
    if (locks.length === 0) return;
    assert(this.open.checkedAt !== null, "work runs after a look at outside writes");
    (branch.reads ??= new ReadSet()).add(locks, this.file.stateAt(this.open.checkedAt));
  }

  private failed(call: ResourceCall, branch: SqliteBranch, failed: Failed): ResourceAnswer {
    const { transaction, request } = call;
    const { schema } = this.session.connectWork();
    const obstacle = obstacleBehind(transaction, failed, this.open.lockTable, schema);
    if (obstacle !== null) return this.conflict(call, obstacle);
    if (request.act !== "work") {
      if (branch.phase === "active") this.open.forget(transaction);
      return no(call, failed.reason, failed.detail, false);
    }
    // The error told the caller something about these tables. The branch may go on only if it can lock what it read.
    const looked = locksOfFailure(failed);
    const writers = obstacleOf(this.open.lockTable.take(transaction, looked));
    const hasCode = failed.code !== "" && isNative(this.workOf(call)?.operations ?? []);
    // A service expects to go on after SQLite's error, so its statement waits for those locks like any other.
    if (hasCode && writers !== null) return this.conflict(call, writers);
    const usable = writers === null && failed.reason !== "CONFLICT";
    if (usable) {
      this.noteReads(branch, looked);
      branch.began = call.began;
      this.open.branches.set(transaction, branch);
    }
    return no(call, failed.reason, hasCode ? sqliteFailureText(failed.code, failed.detail) : failed.detail, usable);
  }

  /** Others hold what the call needs: they give way, or it waits, or it is refused (runtime/engine/locks/order.ts). */
  private conflict(call: ResourceCall, { holders, detail, reason = "CONFLICT" }: Obstacle): ResourceAnswer {
    const { transaction, request } = call;
    const encounter = decideLockConflict(
      call,
      request.act === "prepare",
      holders.map((holder) => this.open.holder(holder)),
    );
    // A part that gives way loses a whole request, and its rerun would overtake the next one. So the older call waits first.
    const isPatient = call.mayWait && holders.some((holder) => this.open.fileTurn.of(holder) !== null);
    if (encounter === "holders-give-way" && !isPatient) {
      for (const holder of holders) this.giveWay(holder, transaction);
      return this.run(call, this.workOf(call));
    }
    if (call.mayWait && encounter !== "conflict")
      return { kind: "blocked", by: holders, isBrief: encounter !== "wait" };
    if (request.act === "prepare") this.open.forget(transaction);
    // It gives up its locks with the whole transaction.
    return no(call, reason, detail, false);
  }

  private giveWay(transaction: TransactionId, to: TransactionId): void {
    const overtaken = `The transaction ${to}, which began earlier, needed what this one had locked. Try again.`;
    this.open.overtake(transaction, overtaken);
  }
}

/** Of an operation with several statements only the last one's result is returned. */
function asAsked(outcome: Done | Failed, operations: readonly DatabaseOperation[]): Done | Failed {
  if (!outcome.ok || !operations.some(isPart)) return outcome;
  return { ...outcome, results: outcome.results.filter((_, at) => !isPart(operations[at])) };
}

/** The locks whose subjects have to be compared at the vote. The vote itself tries a branch's final changes out. */
function readsAmong({ locks, isForUpdate, savepoints }: Done, request: ResourceCall["request"]): readonly Lock[] {
  if (request.act === "work" || isForUpdate || savepoints !== undefined) return locks;
  return locks.filter(({ mode }) => mode === "read" || mode === "share");
}

/** Whether the call is a statement of a joined request. */
function isNative(operations: ResolvedWork["operations"]): boolean {
  const first = operations[0];
  return first?.kind === "sql" && first.native !== undefined;
}

function isPart(operation: DatabaseOperation | undefined): boolean {
  return operation !== undefined && "isPart" in operation;
}

/** What a call does to nemcon's own tables. */
interface OwnWork {
  readonly locks: readonly Lock[];
  /** The whole branch's, earlier calls included. */
  readonly changes: readonly TableChange[];
  /** By operation; null: it is a statement, whose result comes from elsewhere. */
  readonly results: readonly (OperationResult | null)[];
  readonly key: BranchKey | null;
}

function isOnDatabase(operation: ResolvedWork["operations"][number]): operation is DatabaseOperation {
  return operation.kind === "sql" || operation.kind === "function";
}

interface CallWork extends ResolvedWork {
  /** Why it can't be done; default: it can. */
  readonly refused?: RefusedOperation;
}

const NO_WORK: CallWork = { heading: { kind: "none" }, operations: [] };

function withoutCalls(work: BranchWork): BranchWork | RefusedOperation {
  const call = work.operations.find(({ kind }) => kind === "call");
  return call === undefined ? work : { reason: "STATEMENT_REFUSED", detail: "Nothing can be called here." };
}

function no(call: ResourceCall, reason: Failed["reason"], why: string, usable: boolean): ResourceAnswer {
  const detail = shorten(why);
  if (call.request.act === "work")
    return { kind: "worked", item: call.request.item, ok: false, reason, detail, usable };
  return { kind: "prepared", vote: "no", reason, detail };
}
