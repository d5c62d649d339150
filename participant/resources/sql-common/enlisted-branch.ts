/**
 * What enlisted services have asked of a branch: the isolation level of their pool, and the guard (docs/internals/enlist.md).
 * A branch that turns out to need another level begins again if it has only read. Otherwise it is a conflict, and the
 * transaction's next attempt begins at that level.
 */

import { parseTransactionId, type TransactionId } from "../../../protocols/index.ts";
import {
  factsOf,
  isStronger,
  levelRequestIn,
  lostUpdateIn,
  UnlockedReads,
  type IsolationName,
} from "../../../runtime/databases/sql/index.ts";
import { LOCAL_TRANSACTION, type SqlOperation } from "../../../runtime/base/values/index.ts";
import { Refusal } from "../../sql/refusal.ts";
import { isKnownQuery } from "./known-answers.ts";
import type { CallerStatement, ServerGuard, SqlServer } from "./server.ts";

const LOCAL_CONTROL = new Set<string>(Object.values(LOCAL_TRANSACTION));
const MOST_RETRY_LEVELS = 4_096;
/** The levels for next attempts, by `EnlistedBranch.attempts`. */
const retryLevels = new WeakMap<SqlServer, Map<string, IsolationName>>();

export class EnlistedBranch {
  /** undefined: the branch has the participant's level. */
  level: IsolationName | undefined;
  hasPart = false;
  private readonly server: SqlServer;
  /** What all attempts of the transaction share: their start time, which is unique only at one coordinator. */
  private readonly attempts: string;
  /** What an earlier attempt has needed. The branch never goes below it, so the attempts come to an end. */
  private readonly leastLevel: IsolationName | undefined;
  private readonly reads = new UnlockedReads();
  private hasGuard = false;
  /** Whether the branch could begin again without a loss: at most one part has used it, and has only read. */
  private isRestartable = true;

  constructor(server: SqlServer, transaction: TransactionId, began: number) {
    this.server = server;
    this.attempts = `${began} ${parseTransactionId(transaction)?.coordinator}`;
    this.leastLevel = retryLevels.get(server)?.get(this.attempts);
    this.level = this.leastLevel;
  }

  /**
   * Takes each call before it runs.
   *
   * @param rollBack ends the branch's transaction unless it has written, and returns whether it did
   * @throws Refusal CONFLICT
   */
  async note(operations: readonly SqlOperation[], rollBack: () => Promise<boolean>): Promise<void> {
    const { server, leastLevel, level = server.levelFor() } = this;
    const [first] = operations;
    const request = first?.native === undefined ? null : levelRequestIn(first.statement);
    if (request === null) {
      this.isRestartable &&= operations.every((each) => this.hasPart && this.leavesNothing(each));
      return;
    }
    if (request.kind === "join" && this.hasPart) this.isRestartable = false;
    this.hasPart = true;
    this.hasGuard ||= request.hasGuard;
    const wanted = server.levelFor(request.isolation);
    if (leastLevel !== undefined && isStronger(leastLevel, wanted)) return;
    // A service that has chosen the level needs it. The caller's statements may do without theirs.
    const isLowering = request.kind === "change" && this.level === undefined && wanted !== level;
    if (this.isRestartable && (await rollBack())) this.level = wanted;
    else if (isStronger(wanted, level) || isLowering) throw this.retryAt(wanted);
  }

  /** The caller's own statements rely on the participant's level to lose no update. At a weaker one their reads lock. */
  translate(operation: SqlOperation): CallerStatement {
    const needsLock = this.isWeakened && operation.native === undefined && operation.forUpdate !== true;
    const translated = this.server.translate(
      needsLock ? { ...operation, forUpdate: true, isLockOptional: true } : operation,
      "branches",
      this.level,
    );
    return isKnownQuery(operation) ? { ...translated, isReused: true } : translated;
  }

  /**
   * Takes the statements of each call in the form in which they are about to run.
   *
   * @returns null: they need no guard. At stronger levels the server itself refuses to lose an update
   * @throws Refusal CONFLICT
   */
  guardOf(statements: readonly CallerStatement[]): ServerGuard | null {
    const { server, level = server.levelFor() } = this;
    const [first] = statements;
    if (this.isWeakened) for (const each of statements) if (each.native === undefined) this.checkCallers(each);
    if (!isWeak(level) || statements.length > 1 || first?.native === undefined || first.native === "prepare")
      return null;
    const table = this.reads.note(factsOf(first.text, server.dialect));
    return table === null || !this.hasGuard
      ? null
      : server.guard(first, () => new Refusal("CONFLICT", lostUpdateIn(table)));
  }

  private get isWeakened(): boolean {
    return isWeak(this.level) && !isWeak(this.server.levelFor());
  }

  /** Row locks stand in for repeatable read only where they could be taken, and never for serializable. */
  private checkCallers({ text }: CallerStatement): void {
    const usual = this.server.levelFor();
    const facts = factsOf(text, this.server.dialect);
    const isInsert = facts.verb === "INSERT" && !facts.names.has("update");
    const changesWhatWasRead = !isInsert && facts.writes.some((table) => this.reads.has(table));
    const needsPredicateLocks = usual === "serializable" && facts.reads.length + facts.locks.length > 0;
    if (changesWhatWasRead || needsPredicateLocks) throw this.retryAt(usual);
    this.reads.note(facts);
  }

  private retryAt(level: IsolationName): Refusal {
    const levels = retryLevels.get(this.server) ?? new Map<string, IsolationName>();
    if (levels.size === MOST_RETRY_LEVELS) levels.clear();
    retryLevels.set(this.server, levels.set(this.attempts, level));
    return new Refusal(
      "CONFLICT",
      `Work in this branch needs the isolation ${level}, and the branch has begun at another level. Give the participant and the enlist of each of its services the same isolation. A second attempt begins at that level by itself; over HTTP it needs the field since.`,
    );
  }

  private leavesNothing({ statement, native }: SqlOperation): boolean {
    if (native === undefined) return false;
    if (native === "prepare" || LOCAL_CONTROL.has(statement)) return true;
    const { isQuery, hasLockingClause, calls, usesVariables } = factsOf(statement, this.server.dialect);
    return isQuery && !hasLockingClause && calls.length === 0 && !usesVariables;
  }
}

function isWeak(level: IsolationName | undefined): boolean {
  return level !== undefined && !isStronger(level, "read committed");
}
