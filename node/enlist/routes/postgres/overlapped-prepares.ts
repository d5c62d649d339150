/** A pool's PREPAREs whose answers nobody waits for: a caller's beside its commit, a callee's beside its response (protocols §A.23). */

import type { StatementFacts } from "../../../../runtime/databases/sql/index.ts";
import type { OtherParts } from "../../other-parts.ts";
import { warnOnce } from "../../warnings.ts";
import { isOutage, markOutage } from "../../core/outage.ts";
import type { RouteScope } from "../../core/scope-ports.ts";
import type { EndOfTransaction } from "./catalog.ts";
import type { SecondCall } from "./second-call.ts";

export interface EndingPart {
  readonly scope: RouteScope;
  readonly ticket: string | null;
  /** null: it need not look for the transaction's other parts. */
  readonly others: OtherParts | null;
  readonly secondCall: Pick<SecondCall, "canShare">;
  readonly level: string | undefined;
  readonly schema: Pick<EndOfTransaction, "deferAgain" | "hasUnpreparableCode">;
}

/** A column of such a name only costs the overlap. A session's advisory lock fails beside the transaction's lock of its key. */
const UNPREPARABLE = [
  ["temp", "temporary", "pg_temp", "hold", "pg_export_snapshot"],
  ["notify", "pg_notify", "listen", "unlisten", "pg_advisory_lock", "pg_try_advisory_lock"],
].flat();

/** Whether a statement may do what PostgreSQL can't prepare. Its request then has to hear that error before it answers. */
export function mayBeUnpreparable({ names }: StatementFacts): boolean {
  return UNPREPARABLE.some((name) => names.has(name));
}

export class OverlappedPrepares {
  /** After a PREPARE has failed by the work's fault, all later ones are awaited, so that callers get the exact error. */
  private hasFailed = false;

  /** @returns the statements that have to precede the PREPARE if it is not awaited; null: it has to be */
  checksBefore({ scope, ticket, others, secondCall, level, schema }: EndingPart): readonly string[] | null {
    const mayFail = level === "serializable" || schema.deferAgain !== null || schema.hasUnpreparableCode === true;
    if (ticket === null || mayFail || this.hasFailed) return null;
    const isCaller = scope.ticket === null;
    // A callee that can share a session looks for other parts after its PREPARE.
    if (!isCaller && secondCall.canShare) return null;
    const refusal = isCaller && others !== null ? others.refusal : "";
    if (refusal === null || !scope.mayCloseEarly(ticket)) return null;
    return refusal === "" ? [] : [refusal];
  }

  follow(scope: RouteScope, prepared: Promise<void>): void {
    const failure = prepared.then(
      () => null,
      (thrown: Error) => {
        const isOfConnection = isOutage(markOutage(thrown));
        this.hasFailed ||= !isOfConnection;
        const effect = isOfConnection
          ? "Its transaction commits only if the database has prepared it."
          : "Its transaction aborts, and this pool now prepares before it answers.";
        // A caller throws the error itself.
        if (scope.ticket !== null)
          warnOnce(
            "NEMCON_LATE_FAILURE",
            `A request's PREPARE has failed after its response. ${effect} The cause: ${thrown.message}`,
            "",
            scope.transactionId,
          );
        return thrown;
      },
    );
    scope.closeEarly(failure);
  }
}
