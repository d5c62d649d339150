/** What enlisted services have asked of a branch: the isolation level of their pool, and the guard (docs/internals/enlist.md). */

import {
  factsOf,
  isStronger,
  levelRequestIn,
  lostUpdateIn,
  UnlockedReads,
  type IsolationName,
} from "../../../runtime/sql/index.ts";
import { LOCAL_TRANSACTION, type SqlOperation } from "../../../runtime/values/index.ts";
import { Refusal } from "../../sql/refusal.ts";
import type { CallerStatement, ServerGuard, SqlServer } from "./server.ts";

const LOCAL_CONTROL = new Set<string>(Object.values(LOCAL_TRANSACTION));

export class EnlistedBranch {
  /** undefined: the branch has the participant's level. */
  level: IsolationName | undefined;
  private readonly server: SqlServer;
  private hasPart = false;
  /** Whether the branch could begin again without a loss: at most one part has used it, and has only read. */
  private isRestartable = true;
  /** null: no service has asked for the guard. */
  private reads: UnlockedReads | null = null;

  constructor(server: SqlServer) {
    this.server = server;
  }

  /** Takes each call before it runs. @returns the level at which the branch is to begin again; null: it continues */
  note(operations: readonly SqlOperation[]): IsolationName | null {
    const [first] = operations;
    const request = first?.native === undefined ? null : levelRequestIn(first.statement);
    if (request === null) {
      this.isRestartable &&= operations.every((each) => this.hasPart && this.leavesNothing(each));
      return null;
    }
    if (request.hasGuard) this.reads ??= new UnlockedReads();
    if (request.kind === "join" && this.hasPart) this.isRestartable = false;
    this.hasPart = true;
    return this.isRestartable ? this.server.levelFor(request.isolation) : null;
  }

  /** The caller's own statements rely on the participant's level to lose no update. At a weaker one their reads lock. */
  translate(operation: SqlOperation): CallerStatement {
    const { server, level } = this;
    const isWeakened = isWeak(level) && !isWeak(server.levelFor());
    const needsLock = isWeakened && operation.native === undefined && operation.forUpdate !== true;
    return server.translate(
      needsLock ? { ...operation, forUpdate: true, isLockOptional: true } : operation,
      "branches",
      level,
    );
  }

  /** @returns null: the call needs no guard. At stronger levels the server itself refuses to lose an update */
  guardOf([first, ...others]: readonly CallerStatement[]): ServerGuard | null {
    const { server, reads, level = server.levelFor() } = this;
    if (reads === null || !isWeak(level) || others.length > 0) return null;
    if (first?.native === undefined || first.native === "prepare") return null;
    const table = reads.note(factsOf(first.text, server.dialect));
    return table === null ? null : server.guard(first, () => new Refusal("CONFLICT", lostUpdateIn(table)));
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
