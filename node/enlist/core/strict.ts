/**
 * Connections that refuse writes: for the work of `client.transact`, for a call that lacks its ticket, and under the option
 * `strict` for work of no request.
 */

import { CLIENT_TRANSACT, isInClientTransact } from "./client-transact.ts";
import { withoutContext, type WorkContext } from "./context.ts";
import { invalid, type EnlistOptions } from "../options.ts";
import { mayChangeData, writesByItsWords } from "./meaning.ts";
import type { DriverStatement, Loan, Lender, PoolDriver } from "./ports.ts";
import { isReadOnlyCall, refuseWrite } from "./read-only-call.ts";

export const STRAY_WRITE =
  "No transaction would cover this write, since it runs in client.transact, or under the option strict outside any request in flight. " +
  "In client.transact, call service.transact instead, and service.consume in place of client.consume. " +
  "If a shared queue runs it, bind the job with service.bind, and await it. If it is meant to commit alone, start it in service.outside.";

export function isStray(context: WorkContext): boolean {
  if (context === undefined) return true;
  return context.kind === "scope" ? context.isClosed && context.failure === null : context.isOver;
}

/** To be called for each borrowed connection. */
export function refusesWrites({ strict = false }: EnlistOptions, context: WorkContext): boolean {
  return isInClientTransact(context) || isReadOnlyCall(context) || (strict && isStray(context));
}

/** @throws if the statement may write */
async function check(
  statement: DriverStatement,
  context: WorkContext,
  driver: PoolDriver,
  connection: object,
): Promise<void> {
  if (!isReadOnlyCall(context)) {
    if (mayChangeData(statement)) throw invalid(CLIENT_TRANSACT);
    return;
  }
  if (writesByItsWords(statement)) throw refuseWrite(context);
  const { calls } = statement.facts;
  const writing = calls.length === 0 ? [] : await driver.writingFunctions(connection);
  if (writing.some(([name]) => calls.includes(name ?? ""))) throw refuseWrite(context);
}

/** @param isStrict whether the database refuses the writes. Otherwise their texts do, since a pooler would pass a setting on */
export async function readOnlyLoan(
  lender: Lender,
  driver: PoolDriver,
  context: WorkContext,
  isStrict: boolean,
): Promise<Loan> {
  const connection = await withoutContext(() => lender.take());
  const give = (isBroken: boolean): void => withoutContext(() => lender.give(connection, isBroken));
  if (!isStrict || isReadOnlyCall(context)) {
    // A check may ask the database, and neither a later statement nor the release may overtake it.
    let checked: Promise<unknown> = Promise.resolve();
    return {
      connection,
      run: (statement) => {
        const passed = checked.then(() => check(statement, context, driver, connection));
        const result = passed.then(() => statement.runOn(connection));
        checked = passed.catch(() => undefined);
        return result;
      },
      release: (isBroken) => void checked.then(() => give(isBroken)),
    };
  }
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
