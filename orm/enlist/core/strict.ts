/** The option `strict`: work that belongs to no request gets a connection on which the database refuses writes. */

import { isInClientTransact, warnOfClientTransact } from "./client-transact.ts";
import { withoutContext, type WorkContext } from "./context.ts";
import { invalid, type EnlistOptions } from "../options.ts";
import type { Loan, Lender, PoolDriver } from "./ports.ts";

export const STRAY_WRITE =
  "This write is outside any request in flight, so no transaction would cover it (the option strict of enlist). " +
  "In client.transact, call service.transact instead, and service.consume in place of client.consume. " +
  "If a shared queue runs it, bind the job with service.bind, and await it. If it is meant to commit alone, start it in service.outside.";

export function isStray(context: WorkContext): boolean {
  if (context === undefined) return true;
  return context.kind === "scope" ? context.isClosed && context.failure === null : context.isOver;
}

/** To be called for each borrowed connection. It also warns of the work of `client.transact`. */
export function refusesWrites({ strict = false }: EnlistOptions, context: WorkContext): boolean {
  if (!isInClientTransact(context)) return strict && isStray(context);
  warnOfClientTransact();
  return strict;
}

export async function readOnlyLoan(lender: Lender, driver: PoolDriver): Promise<Loan> {
  const connection = await withoutContext(() => lender.take());
  const give = (isBroken: boolean): void => withoutContext(() => lender.give(connection, isBroken));
  await driver.setReadOnly(connection, true).catch((thrown: unknown) => {
    give(true);
    throw thrown;
  });
  return {
    connection,
    run: (statement) =>
      statement.runOn(connection).catch((thrown: unknown) => {
        throw driver.isRefusedWrite(thrown) ? invalid(STRAY_WRITE) : thrown;
      }),
    release: (isDestroyed) =>
      void driver.setReadOnly(connection, false).then(
        () => give(isDestroyed),
        () => give(true),
      ),
  };
}
