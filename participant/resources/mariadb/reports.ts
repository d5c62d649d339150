/** What MariaDB and MySQL tell for people: their free room, a branch's locks, and who is connected. */

import { statement, type ServerReports } from "../sql-common/server.ts";

export const mariadbReports: ServerReports = {
  capacity: async (run) => {
    const size = Number((await run(statement("SELECT @@max_connections"))).rows[0]?.[0]);
    const used = Number((await run(statement("SHOW GLOBAL STATUS LIKE 'Threads_connected'"))).rows[0]?.[1]);
    return { serverConnections: { size, free: Math.max(0, size - used) } };
  },
  locks: async (run, _name, session) => {
    const sql = `SELECT trx_rows_locked FROM information_schema.innodb_trx WHERE trx_mysql_thread_id = ${session ?? 0}`;
    const { rows } = await run(statement(sql));
    // No table has the name of a prepared branch, so one without a session is known only if it is the only one.
    return rows.length === 1 ? [`row locks in InnoDB: ${Number(rows[0]?.[0])}`] : [];
  },
  sessions: async (run) => {
    const { rows } = await run(statement("SELECT id, CONCAT(user, ', ', host) FROM information_schema.processlist"));
    return new Map(rows.map(([id, who]) => [Number(id), String(who)]));
  },
};
