/** One branch on an SQL server, from its first statement to its end. */

import { setTimeout as delay } from "node:timers/promises";
import { assert, type Decision, type ResourceResult, type TransactionId } from "../../../protocols/index.ts";
import type { LockHolder } from "../../../runtime/engine/index.ts";
import {
  BEGINS_LOCAL,
  beginsLocal,
  LOCAL_SAVEPOINT,
  LOCAL_TRANSACTION,
  packResults,
  type OperationResult,
  type SqlOperation,
} from "../../../runtime/base/values/index.ts";
import type { DefinedStatement } from "../../tables/index.ts";
import { Refusal } from "../../sql/refusal.ts";
import { BRANCH_LIMITS, unmetBy } from "../../sql/results.ts";
import type { DatabaseCall } from "../external/branch.ts";
import { OWN_STATEMENT_MS, type ServerConnection } from "./connections.ts";
import { convoyWork, MEMBER_MS, plainWork, SLOW_CONVOY } from "./convoy.ts";
import { EnlistedBranch } from "./enlisted-branch.ts";
import { runAsExpected } from "./known-answers.ts";
import type { Ownership } from "./ownership.ts";
import type { ConnectionPool } from "./pool.ts";
import { refusal, type BranchEnding, type BranchFailure } from "../external/resource.ts";
import { savepointsAfter, type Savepoints } from "./savepoints.ts";
import {
  amended,
  ServerRefusal,
  statement,
  type CallerStatement,
  type ServerStatement,
  type ServerWork,
  type SqlServer,
} from "./server.ts";

export interface SqlBranchSetting {
  readonly server: SqlServer;
  readonly pool: ConnectionPool;
  readonly ownership: Pick<Ownership, "run" | "cannotPrepare">;
  readonly lockWaitMs: number;
  readonly statementMs: number;
  readonly convoyMs: number;
}

/** SQLSTATE: another transaction has changed a row since this one's snapshot. */
const SERIALIZATION_FAILURE = "40001";
const SYNTAX_ERROR = "42000";
/** How long a prepared branch keeps a connection that it is pinned to, at least, in milliseconds. */
const PINNED_MS = 1_000;

export class SqlBranch implements LockHolder {
  readonly transaction: TransactionId;
  readonly began: number;
  /** Its name on the server. */
  readonly name: string;
  phase: LockHolder["phase"] = "working";
  connection: ServerConnection | null = null;
  /** The call whose statements the server is running. */
  running: { readonly sinceMs: number; readonly isAtOnce: boolean } | null = null;
  /** Why it can't go on; null: it can. */
  stopped: BranchFailure | null = null;
  private readonly setting: SqlBranchSetting;
  private readonly enlisted: EnlistedBranch;
  /** none: the server has nothing of it. unknown: the server may have prepared or committed it. */
  private state: "none" | "open" | "prepared" | "unknown" = "none";
  /** The number of the last call's savepoint. With one name for all, a failure could undo the call before. */
  private savepoint = 0;
  /** Whether the next call releases that savepoint. It must not where that would release one of the caller's, too. */
  private isReleasable = false;
  private callersSavepoints: Savepoints = [];
  /** Whether the next statements have to set the savepoint of a service's local transaction first. */
  private owesLocal = false;
  private isExecuting = false;
  /** The branch was asked to prepare and stays open instead, as the last resource (protocols §A.16). */
  private isLast = false;
  private stopWaiting: ((error: Refusal) => void) | null = null;
  /** The connection serves no other branch before the server has handled a request to cancel this one. */
  private cancelling: Promise<unknown> = Promise.resolve();
  private unpin: NodeJS.Timeout | undefined;

  constructor(setting: SqlBranchSetting, { transaction, began }: DatabaseCall, name: string) {
    this.setting = setting;
    this.enlisted = new EnlistedBranch(setting.server, transaction, began);
    this.transaction = transaction;
    this.began = began;
    this.name = name;
  }

  get isEnlisted(): boolean {
    return this.enlisted.hasPart;
  }

  async execute(call: DatabaseCall): Promise<ResourceResult> {
    const { request } = call;
    this.isExecuting = true;
    try {
      const result = packResults(await this.runCall(call));
      this.checkStopped();
      if (request.act === "work") return { kind: "worked", item: request.item, ok: true, result };
      this.phase = "work" in request && request.work !== null ? "voted-at-once" : "voted";
      const vote = { kind: "prepared", vote: "yes", redo: new Uint8Array(0), result } as const;
      return { ...vote, ...(this.isLast && { isLast: true }) };
    } catch (error) {
      if (this.stopped !== null) return refusal(call, this.stopped);
      if (!(error instanceof Refusal)) throw error;
      const { reason, message: detail } = error;
      return refusal(call, { reason, detail }, this.isUsableAfter(error));
    } finally {
      this.isExecuting = false;
    }
  }

  private isUsableAfter({ reason }: Refusal): boolean {
    return reason !== "CONFLICT" && reason !== "RESOURCE_FAILED" && this.connection?.isOpen !== false;
  }

  private async runCall(call: DatabaseCall): Promise<OperationResult[]> {
    const [first] = call.operations;
    if (first?.kind !== "sql" || first.native === undefined || call.request.act !== "work")
      return this.runUntilTaken(call);
    return [await runAsExpected(first, (operation) => this.runNative(call, operation))];
  }

  /** A native statement is the only operation of its call. The server's error is its result, if the branch can go on. */
  private async runNative(call: DatabaseCall, operation: SqlOperation): Promise<OperationResult> {
    try {
      const [result] = await this.runUntilTaken({ ...call, operations: [operation] });
      assert(result !== undefined, "each statement has a result");
      return result;
    } catch (error) {
      const isServers = error instanceof ServerRefusal && error.reason !== "STATEMENT_REFUSED";
      if (isServers && error.nativeResult !== null && this.isUsableAfter(error)) return error.nativeResult;
      throw error;
    }
  }

  /**
   * Runs a call again where the server takes a statement only in another form. And nobody has seen anything of a branch's
   * first call, so that call can run again on a newer snapshot.
   */
  private async runUntilTaken(call: DatabaseCall): Promise<OperationResult[]> {
    const { lockWaitMs, server, ownership } = this.setting;
    const operations = this.withoutBegin(call);
    await this.enlisted.note(operations, () => this.rollBackReads());
    let statements = operations.map((operation) => this.enlisted.translate(operation));
    const checking = server.checkWrites?.(operations, (...own) => ownership.run(...own));
    if (checking) await checking;
    const acts = statements.flatMap(({ savepoint }) => savepoint ?? []);
    const savepoints = savepointsAfter(this.callersSavepoints, acts, call.ownChanges ?? { before: 0, after: 0 });
    const isFirst = this.state === "none";
    const untilMs = isFirst ? performance.now() + lockWaitMs : 0;
    for (;;)
      try {
        const results = await this.runGuarded(call, operations, statements);
        this.callersSavepoints = savepoints;
        return results;
      } catch (error) {
        const others = amended(statements, error);
        const isStale = error instanceof Refusal && error.code === SERIALIZATION_FAILURE && performance.now() < untilMs;
        if (others === null && !isStale) throw error;
        if (isFirst) await this.rollBack();
        if (isFirst ? this.state !== "none" : this.connection?.isOpen !== true) throw error;
        statements = others ?? statements;
      }
  }

  /** @returns the call's statements. The positions in the server's errors must be those of the service's own text */
  private withoutBegin({ operations: all, ownChanges }: DatabaseCall): SqlOperation[] {
    const operations = all.filter((operation) => operation.kind === "sql");
    const [first] = operations;
    if (!beginsLocal(first)) return operations;
    this.callersSavepoints = [...this.callersSavepoints, { name: LOCAL_SAVEPOINT, changes: ownChanges?.before ?? 0 }];
    this.owesLocal = true;
    return operations.with(0, { ...first, statement: first.statement.slice(BEGINS_LOCAL.length) });
  }

  /** No server changes the level of a transaction that has read. @returns false: the branch has written, and stays open */
  private async rollBackReads(): Promise<boolean> {
    const { hasWritten } = this.setting.server;
    if (this.state === "open") {
      if (hasWritten !== undefined && (await this.connection?.run(hasWritten))?.rows.length !== 0) return false;
      await this.rollBack();
    }
    if (this.state !== "none") throw new Refusal("RESOURCE_FAILED", "The connection to the database was lost.");
    return true;
  }

  private async runGuarded(
    call: DatabaseCall,
    operations: readonly DefinedStatement[],
    statements: readonly CallerStatement[],
  ): Promise<OperationResult[]> {
    const run = (work: ServerWork): Promise<OperationResult[]> => this.run(call, operations, statements, work);
    if (call.convoy !== undefined) return run(convoyWork(this.setting.server, statements, call.convoy));
    const guard = this.enlisted.guardOf(statements);
    if (guard === null || call.request.act !== "work") return run(plainWork(statements));
    try {
      return await run(guard.atOnce);
    } catch (error) {
      if (!(error instanceof ServerRefusal) || this.connection?.isOpen !== true) throw error;
      if (guard.wouldWait(error)) return run(guard.waiting);
      // A syntax error may be the guard's, and has had no effect.
      if (error.statement === guard.write && error.code !== SYNTAX_ERROR) throw error;
      // The guard's own statement has failed, as for an unknown column. The service gets the answer to its statement.
      return run(plainWork(statements));
    }
  }

  private async run(
    { request, convoy }: DatabaseCall,
    operations: readonly DefinedStatement[],
    statements: readonly CallerStatement[],
    work: ServerWork,
  ): Promise<OperationResult[]> {
    const { server, statementMs } = this.setting;
    this.checkStopped();
    const isWork = request.act === "work";
    const connection = (this.connection ??= await this.takeConnection(isWork));
    this.checkStopped();
    const votes = request.act === "prepare" && request.isOnePhase !== true;
    const { cannotPrepare } = this.setting.ownership;
    // A convoy is decided by its coordinator, in the row with its members' outcomes.
    if (votes && cannotPrepare !== null && (request.mayBeLast !== true || convoy !== undefined))
      throw new Refusal("CANNOT_PREPARE", cannotPrepare);
    this.isLast = votes && cannotPrepare !== null;
    const prepares = votes && !this.isLast;
    assert(convoy === undefined || (prepares && this.state === "none"), "a convoy's only call prepares its branch");
    const looksBack = this.state === "open" && statements[0]?.looksBack === true;
    const mayRepeat = this.state === "open" && statements.some(({ instead }) => instead !== undefined);
    const isUndoable = (isWork || mayRepeat) && !looksBack;
    const before = looksBack ? [] : this.statementsBefore(isUndoable, statements[0]);
    this.isReleasable = isUndoable && statements.every(({ savepoint }) => savepoint === null);
    const after = isWork
      ? []
      : [...server.mark(this.name, this.transaction), ...(prepares ? [server.prepare(this.name)] : [])];
    if (work.beforeBegin !== undefined) before.unshift(work.beforeBegin);
    if (work.afterPrepare !== undefined) after.push(work.afterPrepare);
    this.state = "open";
    this.running = { sinceMs: performance.now(), isAtOnce: !isWork };
    const late = this.limitTime(convoy);
    try {
      const all = await connection.runAll(
        [...before, ...work.statements, ...after],
        BRANCH_LIMITS,
        statementMs + OWN_STATEMENT_MS,
      );
      if (prepares) this.prepared();
      return resultsOf(operations, statements, work.results(all.slice(before.length)));
    } catch (error) {
      if (hasFailedAfterPrepare(work, error)) this.prepared();
      if (isUndoable && this.state === "open")
        await connection
          .run(statement(`ROLLBACK TO SAVEPOINT nemcon_${this.savepoint}`))
          .catch(() => connection.close());
      // Without a savepoint nothing undoes the statements before the one that has failed.
      if (looksBack && !(error instanceof ServerRefusal && error.statement === statements[0])) connection.close();
      throw error;
    } finally {
      clearTimeout(late);
      this.running = null;
    }
  }

  private limitTime(convoy: DatabaseCall["convoy"]): NodeJS.Timeout | undefined {
    const { server, statementMs, convoyMs } = this.setting;
    if (convoy !== undefined) return setTimeout(() => this.stop(SLOW_CONVOY), convoyMs + MEMBER_MS * convoy.length);
    if (server.limitsStatements) return undefined;
    const detail = `The statements ran for longer than the participant's times.statementMs, ${statementMs} ms.`;
    return setTimeout(() => this.stop({ reason: "TIMEOUT", detail }), statementMs);
  }

  /** @param isUndoable the call gets a savepoint, so that the branch can go on after it has failed */
  private statementsBefore(isUndoable: boolean, first: CallerStatement | undefined): ServerStatement[] {
    const release = this.isReleasable ? [statement(`RELEASE SAVEPOINT nemcon_${this.savepoint}`)] : [];
    const local = this.owesLocal ? [statement(LOCAL_TRANSACTION.begin)] : [];
    const before = this.state === "none" ? this.beginning(first) : [...release, ...local];
    this.owesLocal = false;
    this.savepoint += 1;
    return isUndoable ? [...before, statement(`SAVEPOINT nemcon_${this.savepoint}`)] : before;
  }

  /** A branch that begins again at another level has at most one savepoint, that of a service's local transaction. */
  private beginning(first: CallerStatement | undefined): ServerStatement[] {
    const savepoints = this.callersSavepoints.map(() => statement(LOCAL_TRANSACTION.begin));
    return [...this.setting.server.begin(this.name, this.enlisted.level, first), ...savepoints];
  }

  /** Interactive transactions can wait for each other's connections at two participants, so their wait is limited. */
  private takeConnection(isWork: boolean): Promise<ServerConnection> {
    const { pool, lockWaitMs } = this.setting;
    const detail =
      "All connections to the database are held by other transactions. Try again, or raise connections at the participant.";
    return pool.take(
      () =>
        new Promise((_, reject) => {
          this.stopWaiting = reject;
          if (isWork) void delay(lockWaitMs, null, { ref: false }).then(() => reject(new Refusal("CONFLICT", detail)));
        }),
    );
  }

  private prepared(): void {
    this.state = "prepared";
    if (!this.setting.server.pinsBranches) return this.giveBack();
    this.unpin = setTimeout(() => void this.closeUnlessNeeded(), PINNED_MS).unref();
  }

  private async closeUnlessNeeded(): Promise<void> {
    const { connection, setting } = this;
    const isNeeded = connection?.isOpen && setting.server.mayChangeSchema && (await this.keepsSession(connection));
    if (this.unpin === undefined) return;
    if (isNeeded) return void this.unpin.refresh();
    this.connection?.close();
    this.giveBack();
  }

  /** The session protects the branch from schema changes, so it ends only to make room for another branch. */
  private async keepsSession(connection: ServerConnection): Promise<boolean> {
    const { ownership, server, pool } = this.setting;
    try {
      // The server, or a proxy, would end an idle session.
      await connection.run(statement("SELECT 1"));
      return !pool.hasWaiters || (await server.mayChangeSchema?.(ownership.run)) === true;
    } catch {
      return connection.isOpen;
    }
  }

  /** Ends a branch that has not voted: its current call fails, or else its next one. May be called again. */
  stop(why: BranchFailure): void {
    if (this.phase !== "working") return;
    this.stopped ??= why;
    this.stopWaiting?.(new Refusal(why.reason, why.detail));
    const { connection } = this;
    const { ownership, server } = this.setting;
    if (!this.isExecuting && this.state === "open") void this.rollBack();
    else if (connection !== null)
      this.cancelling = ownership.run(...server.cancel(connection.id)).catch(() => connection.close());
  }

  private checkStopped(): void {
    if (this.stopped !== null) throw new Refusal(this.stopped.reason, this.stopped.detail);
  }

  /** Ends the branch on its own connection. @returns null: another connection has to end it, or to find out how it ended */
  async end(decision: Decision): Promise<BranchEnding | null> {
    clearTimeout(this.unpin);
    this.unpin = undefined;
    if (decision === "abort" && this.state === "open") await this.rollBack();
    const { connection, state, name } = this;
    const { server } = this.setting;
    try {
      if (state === "none") return { did: "abort" };
      if (connection === null) return null;
      if (state === "prepared")
        assert(await server.finish(connection.run, name, decision, true), "a session knows its branch");
      else await connection.run(server.commitOnePhase(name));
      return { did: decision };
    } catch (error) {
      connection?.close();
      // Such as a deferred constraint. Whether the commit has failed is read from the mark all the same.
      if (error instanceof Refusal) this.stopped = { reason: error.reason, detail: error.message };
      return null;
    } finally {
      this.giveBack();
    }
  }

  private async rollBack(): Promise<void> {
    const { connection, name } = this;
    const { server, pool } = this.setting;
    if (connection === null) return;
    [this.connection, this.state] = [null, "unknown"];
    await this.cancelling;
    try {
      await server.rollBack(connection.run, name);
      this.state = "none";
    } catch {
      connection.close();
    }
    pool.giveBack(connection);
  }

  private giveBack(): void {
    const { connection } = this;
    this.connection = null;
    if (connection !== null) void this.cancelling.then(() => this.setting.pool.giveBack(connection));
  }
}

/** An error without a statement has come after the last one's answer. */
function hasFailedAfterPrepare({ afterPrepare }: ServerWork, error: unknown): boolean {
  if (afterPrepare === undefined || !(error instanceof ServerRefusal)) return false;
  return (error.statement ?? afterPrepare) === afterPrepare;
}

/** The results that the caller gets. @throws Refusal if a statement changed another number of rows than it should */
export function resultsOf(
  operations: readonly DefinedStatement[],
  statements: readonly CallerStatement[],
  results: readonly OperationResult[],
): OperationResult[] {
  // The result of an owner's operation stands for all of its statements.
  const isUnlocked = (at: number): boolean =>
    statements[at]?.isUnlocked === true || (operations[at - 1]?.isPart === true && isUnlocked(at - 1));
  return operations.flatMap((operation, at) => {
    const result = results[at];
    assert(result !== undefined, "each statement has a result");
    const unmet = unmetBy(statements[at]?.verb === "SELECT" ? "select" : "update", result.rowsAffected, operation);
    if (unmet !== null) throw new Refusal("EXPECTATION_FAILED", unmet);
    if (operation.isPart === true) return [];
    return isUnlocked(at) ? { ...result, unlocked: true } : result;
  });
}
