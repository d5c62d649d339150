/** What has opened a scope: a request with a ticket, or one run of `transact`. */

import { checkTicket, progressIn, type CallProgress } from "../../../runtime/values/index.ts";
import type { TransactAdmission } from "./admission.ts";
import type { ScopeTransaction, TransactionScope } from "../core/scope-ports.ts";

export interface ScopeOrigin extends Pick<TransactionScope, "ticket" | "transactionId" | "timeout"> {
  readonly progress: CallProgress | TransactAdmission;
  /** What the request's caller has said of its part. */
  readonly part?: CallProgress["part"];
  /** null: the scope has to join it with its ticket. */
  readonly transaction: ScopeTransaction | null;
  /** @param appliedAtHome waits until the database of the scope's first pool has the decision, and returns that */
  hasCommitted(appliedAtHome: () => Promise<boolean>): Promise<boolean>;
}

/** @param call the request's header Nemcon-Call */
export function ticketOrigin(ticket: string, call?: unknown): ScopeOrigin {
  const progress = progressIn(call);
  return {
    ticket,
    transactionId: checkTicket(ticket),
    timeout: {},
    progress,
    part: progress.part,
    transaction: null,
    hasCommitted: (appliedAtHome) => appliedAtHome(),
  };
}

interface Attempt {
  readonly transaction: ScopeTransaction;
  readonly timeoutMs: number | undefined;
  readonly hasCommitted: () => Promise<boolean>;
  readonly admission: TransactAdmission;
}

export function attemptOrigin({ transaction, timeoutMs, hasCommitted, admission }: Attempt): ScopeOrigin {
  return {
    ticket: null,
    transactionId: transaction.id,
    timeout: timeoutMs === undefined ? {} : { timeoutMs },
    progress: admission,
    transaction,
    hasCommitted: async (appliedAtHome) => {
      const isCommit = await hasCommitted();
      await appliedAtHome().catch(() => undefined);
      return isCommit;
    },
  };
}
