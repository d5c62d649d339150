/** Takeovers between logins: only the role that has prepared a transaction, or a superuser, may end it. */

import { Refusal } from "../../sql/refusal.ts";
import type { ServerConnection } from "../sql-common/connections.ts";
import { statement, type Finding, type RunStatements, type ServerStatement } from "../sql-common/server.ts";

/** The first key of an advisory lock, "nemc" in ASCII. */
const ROLE_KEY = 0x6e_65_6d_63;
/** Other sessions see a session's login, and not its role. This lock shows the role by its number. */
export const SHOW_ROLE = statement(
  `SELECT pg_try_advisory_lock_shared(${ROLE_KEY}, oid::int) FROM pg_roles WHERE rolname = current_user`,
);

const isSuperuser = (role: string): string => `(SELECT rolsuper FROM pg_roles WHERE rolname = ${role})`;
/** From PostgreSQL 16 on, a member may lack the right to SET ROLE. */
const maySet = (login: string, role: string): string =>
  `pg_has_role(${login}, ${role}, CASE WHEN current_setting('server_version_num')::int < 160000 THEN 'MEMBER' ELSE 'SET' END)`;
const maySignal = (login: string, other: string): string =>
  `CASE WHEN ${isSuperuser(other)} THEN ${isSuperuser(login)}
    ELSE pg_has_role(${login}, ${other}, 'USAGE') OR pg_has_role(${login}, 'pg_signal_backend', 'USAGE') END`;

const PREPARED_BY = `SELECT quote_ident(owner), quote_ident(session_user), ${maySet("session_user", "owner")}
  FROM pg_prepared_xacts WHERE gid = $1 AND database = current_database()`;

/**
 * Ends a prepared transaction under the role that has prepared it. SET ROLE needs a call of its own, so it runs on a
 * connection that nothing else uses. @returns false: this database has no such transaction
 */
export async function finishAsOwner(
  run: RunStatements,
  connect: () => Promise<ServerConnection>,
  name: string,
  ending: ServerStatement,
): Promise<boolean> {
  const [[role, login, isMember] = []] = (await run(statement(PREPARED_BY, name))).rows;
  if (typeof role !== "string") return false;
  if (isMember !== 1n)
    throw new Refusal(
      "RESOURCE_FAILED",
      `${String(login)} may not end branches that the role ${role} has prepared. Start the participant as that role, or let an administrator run: GRANT ${role} TO ${String(login)};`,
    );
  const connection = await connect();
  try {
    const [first, second] = [await run(SERVER_START), await connection.run(SERVER_START)];
    if (first.rows[0]?.[0] !== second.rows[0]?.[0]) throw new Error("its address now leads to another server.");
    await connection.run(statement(`SET ROLE ${role}`));
    await connection.run(ending);
    return true;
  } finally {
    connection.close();
  }
}

const SERVER_START = statement("SELECT extract(epoch FROM pg_postmaster_start_time())::text");

/** Both directions of a takeover between this session and the replica that serves. Releases up to 0.10.2 show no role. */
const TAKEOVERS = `
  WITH serving AS (
    SELECT usename AS login, min(rolname::text)::name AS role FROM nemcon.nodes
    JOIN pg_stat_activity activity ON application_name = 'nemcon ' || owner AND datname = current_database()
    LEFT JOIN pg_locks shown ON shown.pid = activity.pid AND locktype = 'advisory' AND classid = ${ROLE_KEY} AND objsubid = 2
    LEFT JOIN pg_roles ON pg_roles.oid = objid WHERE participant = $1 GROUP BY 1)
  SELECT is_certain, quote_ident(successor), quote_ident(from_login), quote_ident(from_role),
    ${isSuperuser("successor_role")} OR ${maySet("successor", "from_role")}, ${maySignal("successor", "from_login")}
  FROM serving, LATERAL (VALUES (role IS NOT NULL, session_user, current_user, login, coalesce(role, login)),
    (false, login, coalesce(role, login), session_user, current_user))
    takeover (is_certain, successor, successor_role, from_login, from_role)`;

/** A finding has failed if this session could certainly not end the branches of the replica that serves. */
export async function takeoverRightsOf(run: RunStatements, service: string): Promise<Finding[]> {
  const findings: Finding[] = [];
  for (const row of (await run(statement(TAKEOVERS, service))).rows) {
    const [isCertain, successor, login, role, mayFinish, mayTerminate] = row.map(String);
    if (mayFinish !== "1")
      findings.push({
        name: "rights",
        verdict: isCertain === "1" ? "failed" : "warning",
        detail: `A replica that logs in as ${successor} could not end the branches that another replica of ${service} prepares as ${role}. Make all logins members of one role, run ALTER ROLE each_login SET role = that_role, and restart the replicas (docs/use/databases.md).`,
      });
    if (mayTerminate !== "1")
      findings.push({
        name: "rights",
        verdict: "warning",
        detail: `A replica that logs in as ${successor} could not take over from a paused one that logs in as ${login}, since it may not end its sessions. Use no superuser, and let an administrator run: GRANT pg_signal_backend TO ${successor};`,
      });
  }
  return findings;
}
