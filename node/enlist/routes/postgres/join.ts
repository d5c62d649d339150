/** Begins a part on a connection, in one round trip, and with plans that its session keeps. */

import { propertyOf } from "../../properties.ts";
import { JOINED } from "../../other-parts.ts";
import type { IsolationName } from "../../options.ts";
import type { PgConnection } from "./driver.ts";
import { BEGIN_LOCAL } from "./own-route.ts";
import { pipelined, type KeptPlans, type PipelinedStatement } from "./pipeline.ts";
import { failureOfJoin } from "./refused-ticket.ts";

const SESSION = "pg_backend_pid()::text, current_setting('transaction_isolation')";
const NO_SUCH_PLAN = "26000";

/** null: the connection keeps none, since a pooler may change its session, or the service discards them. */
const keptPlans = new WeakMap<PgConnection, KeptPlans | null>();

/** @returns the isolation level; with a ticket also the number of the transaction, and its last statement */
export async function join(
  connection: PgConnection,
  ticket: string | null,
  isolation: IsolationName | undefined,
): Promise<string[]> {
  const begin = `BEGIN${isolation ? ` ISOLATION LEVEL ${isolation}` : ""}${ticket ? "" : " READ ONLY"}`;
  const query: PipelinedStatement =
    ticket === null ? [`SELECT ${SESSION}`] : [`SELECT ${SESSION}, txid_current()::text, ${JOINED}`, ticket];
  const plans = keptPlans.get(connection);
  try {
    const [session, ...found] = await pipelined(connection, [[begin], query, [BEGIN_LOCAL]], plans ?? null);
    // A pooler gives its clients process numbers of its own.
    const isDirect = Number(session) === propertyOf(connection, "processID");
    if (plans === undefined) keptPlans.set(connection, isDirect ? new Map() : null);
    return found;
  } catch (thrown) {
    if (!plans || propertyOf(thrown, "code") !== NO_SUCH_PLAN) throw await failureOfJoin(connection, ticket, thrown);
    keptPlans.set(connection, null);
    await connection.query("ROLLBACK");
    return join(connection, ticket, isolation);
  }
}
