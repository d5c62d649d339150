/** Recognizes work in `client.transact` that only `service.transact` would put into the transaction. */

import { transactChannel, type TransactRun } from "../../../runtime/base/values/index.ts";
import { currentContext, storage, type Unjoined, type WorkContext } from "./context.ts";

interface InClientTransact extends Unjoined {
  readonly run: TransactRun;
  readonly outer: Unjoined | undefined;
}

export const CLIENT_TRANSACT =
  "The work of client.transact or client.consume writes through an enlisted pool or one of its services, which would commit alone. " +
  "Call service.transact or service.consume instead, or use service.outside for work that is meant to commit alone.";

export function watchClientTransact(): void {
  transactChannel.bindStore(storage, (run) => contextOf(run as TransactRun | null));
}

function contextOf(run: TransactRun | null): WorkContext | InClientTransact {
  const current = currentContext();
  // The statements of a joined request remain in its own transaction.
  if (current?.kind === "scope") return current;
  const outer = hasRun(current) ? current.outer : current;
  if (run === null) return outer;
  return {
    kind: "unjoined",
    run,
    outer,
    get isOver() {
      return outer?.isOver ?? true;
    },
  };
}

function hasRun(context: WorkContext): context is InClientTransact {
  return context?.kind === "unjoined" && "run" in context;
}

export function isInClientTransact(context: WorkContext): boolean {
  return hasRun(context) && !context.run.isOver;
}
