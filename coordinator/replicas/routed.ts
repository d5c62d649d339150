/** Lets any replica answer for any id: requests about another name's transactions go to the holder of that name. */

import { checkTicket } from "../../runtime/base/values/index.ts";
import type { TransactionService } from "../../runtime/api/index.ts";

/** @param elsewhere the service of an id's coordinator; null: `local` is asked */
export function routed(
  local: TransactionService,
  elsewhere: (transaction: string) => TransactionService | null,
): TransactionService {
  const of = (transaction: string | null): TransactionService => elsewhere(transaction ?? "") ?? local;
  return {
    submit: async (caller, request) => of(request.transaction).submit(caller, request),
    begin: (caller, request) => local.begin(caller, request),
    execute: async (caller, request) => of(request.transaction).execute(caller, request),
    join: async (caller, ticket, requestId) => of(checkTicket(ticket)).join(caller, ticket, requestId),
    leave: async (caller, request) => of(checkTicket(request.ticket)).leave(caller, request),
    commit: async (caller, request) => of(request.transaction).commit(caller, request),
    abort: async (caller, transaction) => of(transaction).abort(caller, transaction),
    get: async (caller, transaction) => of(transaction).get(caller, transaction),
    list: (caller, request) => local.list(caller, request),
    watch: (caller, transaction) => of(transaction).watch(caller, transaction),
    query: (caller, participant, operation) => local.query(caller, participant, operation),
    awaitLock: (caller, request) => local.awaitLock(caller, request),
    lockHolder: (caller, request) => local.lockHolder(caller, request),
  };
}
