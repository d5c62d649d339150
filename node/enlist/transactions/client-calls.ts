/** What a scope does with the calls that its code makes on a client: `join`, and a branch's `send`. */

import type { Client, JoinedTransaction } from "../../client/index.ts";
import {
  mayWrite,
  requestChannel,
  type EnlistedRequest,
  type RequestLookup,
} from "../../../runtime/base/values/index.ts";
import { joining } from "./atomic.ts";
import { currentScope } from "../core/context.ts";
import type { TransactionScope } from "../core/scope-ports.ts";

export function answerClientCalls(): void {
  requestChannel.unsubscribe(answer);
  requestChannel.subscribe(answer);
}

function answer(lookup: unknown): void {
  const scope = currentScope();
  if (scope?.isClosed === false) (lookup as RequestLookup).request = requestOf(scope);
}

function requestOf(scope: TransactionScope): EnlistedRequest<Client, JoinedTransaction> {
  return {
    ticket: scope.ticket,
    join: (client, work) => joining(scope, async () => work((await scope.transaction(client)) as JoinedTransaction)),
    noteCall: (method) => void (scope.hasWritingCall ||= mayWrite(method)),
    refuse: (why) => scope.refuse(why),
    noteWait: (operation) => scope.waits.time(operation),
    checkCommit: (transaction) => {
      if (transaction === scope.transactionId && !scope.heldMessages.isEmpty)
        throw scope.refuse(
          "The work begins the commit before the messages of service.send have left. Let transact commit, without an initiator.",
        );
    },
    keepsMessage: (transaction, at, message) => {
      if (transaction !== scope.transactionId) return false;
      const effect = scope.newEffect();
      // A message must not overtake those that wait.
      if (!effect.isLocal && scope.heldMessages.isEmpty) return false;
      scope.heldMessages.add({ effect, at, message });
      return true;
    },
  };
}
