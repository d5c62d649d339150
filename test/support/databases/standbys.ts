/** Makes a PostgreSQL's commits wait for a standby, or stop waiting. */

import type { DatabaseServer } from "../database-servers.ts";

/**
 * Commits wait once the checkpointer has read the setting. The server passes a reload on before it starts the next session,
 * so the checkpoint needs a session of its own.
 */
export async function setStandbys(server: DatabaseServer, names: string): Promise<void> {
  await server.sql("", `ALTER SYSTEM SET synchronous_standby_names = '${names}'`, "SELECT pg_reload_conf()");
  await server.sql("", "CHECKPOINT");
}
