/** Who waits for whom in InnoDB. */

import { setTimeout as delay } from "node:timers/promises";
import { statement, type RunStatements, type ServerLockWait } from "../sql-common/server.ts";
import { lockWaitsOf } from "./inspect.ts";
import { partName } from "./ticket-script.ts";

/**
 * The server renews its tables of locks only if nobody has read them for a tenth of a second. Participants that share a
 * server would keep them stale for each other, so all read at the same ticks of the calendar's clock.
 */
const LOCK_TICK_MS = 200;

/** A part locks its ticket's row, whose key is shown as 'OWNER', 'ID'. */
export const LOCKED_TICKETS = `SELECT engine_transaction_id, lock_data FROM performance_schema.data_locks
  WHERE object_schema = DATABASE() AND object_name = 'nemcon_tickets' AND index_name = 'PRIMARY' AND lock_status = 'GRANTED'`;

/** A part is known by its transaction's number, since its session may already run the next request. */
export async function lockWaitsIn(run: RunStatements, isMysql: boolean, hasParts: boolean): Promise<ServerLockWait[]> {
  await delay(LOCK_TICK_MS - (Date.now() % LOCK_TICK_MS));
  const { rows } = await run(statement(lockWaitsOf(isMysql)));
  const parts = hasParts && rows.length > 0 ? await partsByNumber(run) : new Map<string, string>();
  return rows.map(([waiter, holder, waiterNumber, holderNumber]) => ({
    waiter: parts.get(String(waiterNumber)) ?? Number(waiter),
    holder: parts.get(String(holderNumber)) ?? Number(holder),
  }));
}

/** The locks of a branch's parts on the service's tables, in words. @param name the branch's */
export async function locksOfParts(run: RunStatements, name: string): Promise<string[]> {
  const parts = [...(await partsByNumber(run))].filter(([, part]) => part.startsWith(`${name}/`));
  if (parts.length === 0) return [];
  const { rows } = await run(
    statement(`SELECT DISTINCT CONCAT(lock_mode, ' lock on ', object_name) FROM performance_schema.data_locks
      WHERE lock_type = 'TABLE' AND lock_status = 'GRANTED' AND object_name NOT IN ('nemcon_marks', 'nemcon_tickets')
      AND engine_transaction_id IN (${parts.map(([number]) => number).join()}) ORDER BY 1`),
  );
  return rows.flat().map(String);
}

async function partsByNumber(run: RunStatements): Promise<Map<string, string>> {
  const parts = new Map<string, string>();
  for (const [number, key] of (await run(statement(LOCKED_TICKETS))).rows) {
    const [, owner, , id] = String(key).split("'");
    if (owner !== undefined && id !== undefined) parts.set(String(number), partName(owner, id));
  }
  return parts;
}
