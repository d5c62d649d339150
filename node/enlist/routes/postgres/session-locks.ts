/** An advisory lock of the session guards writes that commit only with the decision, so it has to last until then. */

import { textRows, type PgConnection } from "./driver.ts";

const HELD = `FROM pg_locks, int8or(classid::bigint << 32, objid::bigint) key WHERE locktype = 'advisory' AND pid = pg_backend_pid()`;
/** Takes each advisory lock for the transaction too. */
export const KEEP_LOCKS = `SELECT CASE objsubid || mode
    WHEN '1ExclusiveLock' THEN pg_advisory_xact_lock(key) WHEN '1ShareLock' THEN pg_advisory_xact_lock_shared(key)
    WHEN '2ExclusiveLock' THEN pg_advisory_xact_lock(classid::int, objid::int) ELSE pg_advisory_xact_lock_shared(classid::int, objid::int) END
  ${HELD}`;
/** Each lock as the end of a call, such as `_shared(1, 2)`. */
const CALLS = `SELECT concat(CASE mode WHEN 'ShareLock' THEN '_shared' END,
  '(', CASE objsubid WHEN 1 THEN key::text ELSE classid::int || ', ' || objid::int END, ')') ${HELD}`;

/**
 * A rollback to a savepoint would release what `KEEP_LOCKS` has taken, so the session takes those locks again.
 *
 * @param kept the locks that earlier calls have dealt with; the new ones are added
 * @returns the statements that hand them to the transaction, once the savepoint has ended
 */
export async function holdThroughRollback(connection: PgConnection, kept: Set<string>): Promise<string[]> {
  const calls = (await textRows(connection, CALLS)).flat().filter((call) => !kept.has(call));
  for (const call of calls) kept.add(call);
  await connection.query(`SELECT ${calls.map((call) => `pg_advisory_lock${call}`).join()}`);
  return calls.map((call) => `SELECT pg_advisory_xact_lock${call}, pg_advisory_unlock${call}`);
}
