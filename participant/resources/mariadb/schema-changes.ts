/**
 * Protects prepared branches from MariaDB's online schema changes (protocols §A.14). A branch without its session has no
 * metadata locks, so ALTER TABLE can build a table or an index from a snapshot that lacks the branch's rows. The statement
 * then waits for the branch's InnoDB locks, and a commit would let it install what it has built.
 */

import { setTimeout as delay } from "node:timers/promises";
import { Refusal } from "../../sql/refusal.ts";
import { Postponed } from "../external/resource.ts";
import { statement, type RunStatements } from "../sql-common/server.ts";

const BLOCKED_OR_BUILDING = `SELECT 1 FROM information_schema.processlist
  WHERE state IN ('Waiting for table metadata lock', 'altering table', 'copy to tmp table') LIMIT 1`;
/** Fails without the right PROCESS. The process list would leave out the sessions of other users in silence. */
const NEEDS_PROCESS = "SELECT count(*) FROM information_schema.innodb_buffer_pool_stats";
/**
 * The verb may follow comments or SET STATEMENT, and the server cuts a long text. The state does not tell: it is empty at
 * the end of a copy.
 */
const SCHEMA_CHANGES = `SELECT id, state FROM information_schema.processlist
  WHERE (info RLIKE '(?i)(ALTER|OPTIMIZE|REPAIR|INDEX)[^[:word:]]' OR LENGTH(info) > 60000)
  AND info NOT RLIKE '(?i)^[[:space:](]*(SELECT|INSERT|UPDATE|DELETE|REPLACE|WITH)'`;
/**
 * The tables with an unfinished copy or index, in the databases that this user has rights in. InnoDB writes unusual
 * characters in a database's name with @, and begins an unfinished index's name with a byte that is shown as ?.
 */
const BUILDS = `SELECT name FROM information_schema.innodb_sys_tables
  WHERE (name LIKE '%/#sql-%' OR table_id IN (SELECT table_id FROM information_schema.innodb_sys_indexes WHERE name LIKE '?%'))
  AND (name LIKE '%@%/%' OR SUBSTRING_INDEX(name, '/', 1) IN (SELECT schema_name FROM information_schema.schemata))`;
/** An online copy can wait too, but only while it inserts: for the parent row of a foreign key. */
const WAITING_READERS = `SELECT trx_mysql_thread_id FROM information_schema.innodb_trx
  WHERE trx_state = 'LOCK WAIT' AND trx_operation_state IN ('starting index read', 'fetching rows')`;
/** The name of a table's copy ends with the session that builds it, in hexadecimal. */
const BUILDER = /\/#sql-alter-\w+-(\w+)/;
/** How long a schema change gets to begin its build. The end of a session or of another branch may just have freed it. */
const SETTLE_MS = 250;

/** Whether a prepared branch must keep its session. A user who can't see other users' statements always keeps it. */
export async function mayChangeSchema(run: RunStatements): Promise<boolean> {
  return !(await hasProcessRight(run)) || (await run(statement(BLOCKED_OR_BUILDING))).rows.length > 0;
}

/** @throws Postponed while a schema change runs that could lose the rows of a branch without a session, if that branch committed */
export async function checkNoOnlineBuild(run: RunStatements): Promise<void> {
  if ((await schemaChanges(run)).length === 0) return;
  await delay(SETTLE_MS);
  const [builder] = await onlineBuilders(run);
  if (builder === undefined) return;
  throw new Postponed(
    `Session ${builder.session} runs an online schema change, in which MariaDB could lose the rows of a prepared branch. The commit waits until that statement has ended. If it changes a table of the branch, it fails after innodb_lock_wait_timeout; repeat it only after the commit (docs/use/databases.md#online-schema-changes-in-mariadb).`,
  );
}

interface SchemaChange {
  readonly session: number;
  readonly state: string;
}

async function schemaChanges(run: RunStatements): Promise<SchemaChange[]> {
  const { rows } = await run(statement(SCHEMA_CHANGES));
  return rows.map(([session, state]) => ({ session: Number(session), state: String(state) }));
}

/** The server does not tell which tables a prepared branch has changed, so the builds of all tables count. */
async function onlineBuilders(run: RunStatements): Promise<SchemaChange[]> {
  const seesBuilds = await hasProcessRight(run);
  const changes = await schemaChanges(run);
  // In this state a statement waits for prepared branches before it takes its snapshot.
  if (!seesBuilds) return changes.filter(({ state }) => state !== "preparing for alter table");
  const waiting = (await run(statement(WAITING_READERS))).rows.map(([session]) => Number(session));
  const builders = (await run(statement(BUILDS))).rows.map(([name]) => BUILDER.exec(String(name))?.[1]);
  return changes.filter(({ session, state }) => {
    // A copy that waits to read a row reads the newest rows, and no snapshot.
    const isLockingCopy = state === "copy to tmp table" && waiting.includes(session);
    return !isLockingCopy && builders.some((builder) => builder === undefined || builder === session.toString(16));
  });
}

async function hasProcessRight(run: RunStatements): Promise<boolean> {
  try {
    await run(statement(NEEDS_PROCESS));
    return true;
  } catch (error) {
    if (error instanceof Refusal) return false;
    throw error;
  }
}
