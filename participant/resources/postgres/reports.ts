/** What PostgreSQL tells for people: its free room, a branch's locks, and who is connected. */

import { statement, type ServerReports } from "../sql-common/server.ts";

/**
 * Roles without pg_read_all_stats see no backend_type of other roles' sessions, but their database and role. Workers of
 * parallel queries and senders of replication take none of max_connections.
 */
const CAPACITY = `
  SELECT current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int
      - coalesce(current_setting('reserved_connections', true)::int, 0),
    (SELECT count(*) FROM pg_stat_activity WHERE datid IS NOT NULL AND usesysid IS NOT NULL
      AND coalesce(backend_type, 'client backend') = 'client backend'),
    current_setting('max_prepared_transactions')::int, (SELECT count(*) FROM pg_prepared_xacts)`;
/** Row locks are kept in the rows, so only their tables are known. A prepared holder is found by the lock on its own number. */
const LOCKS = `
  WITH locks AS (SELECT * FROM pg_locks WHERE granted)
  SELECT DISTINCT held.mode || ' on ' || held.relation::regclass FROM locks held JOIN pg_class ON pg_class.oid = held.relation
  WHERE relkind IN ('r', 'p') AND relnamespace::regnamespace::text NOT IN ('nemcon', 'pg_catalog')
    AND held.database = (SELECT oid FROM pg_database WHERE datname = current_database())
    AND (held.pid::text = $2 OR held.pid IS NULL AND held.virtualtransaction IN (
      SELECT virtualtransaction FROM locks JOIN pg_prepared_xacts ON transaction = transactionid
      WHERE pid IS NULL AND split_part(gid, '/', 1) = $1))
  ORDER BY 1`;

export const postgresReports: ServerReports = {
  capacity: async (run) => {
    const [size = 0, used = 0, slots = 0, prepared = 0] = (await run(statement(CAPACITY))).rows[0]?.map(Number) ?? [];
    return {
      serverConnections: { size, free: Math.max(0, size - used) },
      preparedSlots: { size: slots, free: Math.max(0, slots - prepared) },
    };
  },
  locks: async (run, name, session) =>
    (await run(statement(LOCKS, name, String(session)))).rows.map(([lock]) => String(lock)),
  sessions: async (run) => {
    const sql = "SELECT pid, concat_ws(', ', usename, nullif(application_name, '')) FROM pg_stat_activity";
    return new Map((await run(statement(sql))).rows.map(([pid, who]) => [Number(pid), String(who)]));
  },
};
