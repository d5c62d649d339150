/**
 * A part on its own connection does not see what the transaction's other parts have written. Where that matters, this
 * fails the part, and asks the coordinator for a shared session in the next attempt.
 */

import { NemconError } from "../../../../runtime/base/errors/index.ts";
import { sharingRequest } from "../../../../runtime/base/values/index.ts";
import { propertyOf } from "../../properties.ts";
import { unseenChanges, type OtherParts } from "../../other-parts.ts";
import { isCancelled } from "../../core/failure-response.ts";
import type { EnlistOptions } from "../../options.ts";
import type { EnlistedPool, RouteScope } from "../../core/scope-ports.ts";
import { UsedTables } from "./used-tables.ts";

const QUERY_CANCELED = "57014";
const LOCK_NOT_AVAILABLE = "55P03";
/** Conflicts and lost connections. */
const OF_OTHER_CAUSE = /^(40|57P|08)/;

/** @returns what a service needs before it can share a session; null: it can */
export function remedyOf({ route, client, participant }: EnlistOptions): string | null {
  if (route === "own") return 'Remove route: "own" from its enlist.';
  return client === undefined || participant === undefined
    ? "Give its enlist the options client and participant (docs/use/calls.md)."
    : null;
}

export class SecondCall {
  private readonly scope: RouteScope;
  private readonly pool: EnlistedPool;

  constructor(scope: RouteScope, pool: EnlistedPool) {
    this.scope = scope;
    this.pool = pool;
  }

  get canShare(): boolean {
    return remedyOf(this.pool.options) === null;
  }

  /** A name may be that of another schema's table, so it counts only where a wrong match costs no more than a rerun. */
  readonly hasRead = (table: string): boolean => this.canShare && UsedTables.of(this.scope).read.has(table);

  /** The lock may be that of another row or key, so this too counts only where it costs no more than a rerun. */
  readonly skippedLock = async (others: OtherParts | null): Promise<string | null> =>
    this.canShare && others !== null ? others.lockedByEarlier(UsedTables.of(this.scope).triedLocks) : null;

  /** Fails a part that has used the table without seeing another part's changes. */
  async refuse(table: string): Promise<void> {
    const { scope, pool } = this;
    const remedy = remedyOf(pool.options) ?? "The calls need a shared session.";
    const why = `${unseenChanges(table)} ${remedy} If they use different rows, set independentCalls: true.`;
    scope.explain(new NemconError("INVALID_REQUEST", why, scope.failure === null ? {} : { cause: scope.failure }));
    if (this.canShare) await scope.report(pool, sharingRequest(why));
  }

  /**
   * A handler may have failed for a row that it could not see, as by a foreign key.
   *
   * @returns the table of such a row; null: none, or the failure is to be reported as it is
   */
  async unseenInFailure(others: OtherParts): Promise<string | null> {
    const { failure, rollbackMark } = this.scope;
    const code = String(propertyOf(failure, "code"));
    if (code === LOCK_NOT_AVAILABLE) return this.skippedLock(others).catch(() => null);
    if (code === QUERY_CANCELED || OF_OTHER_CAUSE.test(code) || propertyOf(failure, "outcome") !== undefined)
      return null;
    // Without a rerun, only the middleware's own account of a 5xx status gives way to the explanation.
    if (!this.canShare && (!NemconError.is(failure, "NOT_ACTIVE") || failure === rollbackMark)) return null;
    try {
      return (
        (await others.sharedWithEarlier()) ??
        (await this.skippedLock(others)) ??
        (this.scope.mayHaveInvited ? await others.changedByLater(this.hasRead) : null)
      );
    } catch {
      // The handler's error has aborted the database transaction, which then answers no query.
      return others.firstWritten;
    }
  }

  /** Only the participant knows whether it has cancelled a wait for another part of the same transaction. */
  async reportCancelledWait(): Promise<void> {
    const { scope, pool } = this;
    if (this.canShare && isCancelled(scope.failure))
      await scope.report(pool, sharingRequest("Its wait for a lock was cancelled."));
  }
}
