/** PostgreSQL, by PREPARE TRANSACTION (protocols §A.13). */

import { ServerConnection } from "../sql-common/connections.ts";
import {
  statement,
  type DriverConnection,
  type Finding,
  type ConnectionUse,
  type RunStatements,
  type ServerStatement,
  type SqlServer,
  type SqlServerOptions,
} from "../sql-common/server.ts";
import {
  Connector,
  readPostgresAddress,
  refusedByServer,
  REQUIRED_SETTINGS,
} from "../../../runtime/databases/drivers/index.ts";
import { postgres, type IsolationName } from "../../../runtime/databases/sql/index.ts";
import { Refusal } from "../../sql/refusal.ts";
import { deleteMarks, insertMarks } from "./by-key.ts";
import { PostgresConnection, type TypeNames } from "./connection.ts";
import { outwaitingSession } from "./busy-part.ts";
import { convoysOf } from "./convoys.ts";
import { guard } from "./guard.ts";
import {
  findingsIn,
  logReadersOf,
  NO_PREPARE,
  poolerOf,
  replicationOf,
  rightsOf,
  SESSION_ID,
  settingsOf,
  TABLES,
  tablesOf,
} from "./inspect.ts";
import { PostgresNotifications } from "./notifications.ts";
import { postgresReports } from "./reports.ts";
import { finishAsOwner, SHOW_ROLE, takeoverRightsOf } from "./roles.ts";
import { SequenceValues } from "./sequences.ts";
import { Translator } from "./statements.ts";
import { PostgresTickets } from "./tickets.ts";

const MARK = "INSERT INTO nemcon.marks VALUES ($1, $2)";
/** Only the role that has prepared a transaction may end it; a commit has to be durable; no later branch inherits a setting. */
const RESET = [reused("RESET ALL"), reused("RESET SESSION AUTHORIZATION"), reused("RESET ROLE")];
/** What is deferred is checked, and fires, with the caller's role and settings. */
const FIRE_DEFERRED = reused("SET CONSTRAINTS ALL IMMEDIATE");
/** A temporary table would hide a table of the same name from the session's later branches. */
const DISCARD = reused("DISCARD TEMP");
/** Only the role that has logged in may signal its sessions, and not one that ALTER ROLE … SET role has given it. */
const AS_LOGIN = statement("SELECT set_config('role', 'none', true)");
/** A participant on a copy of the database has the same owner, and may be on the same server. */
const SESSIONS = "SELECT pid FROM pg_stat_activity WHERE application_name = $1 AND datname = current_database()";
/** The SQLSTATEs with which the server refuses to end a prepared transaction. */
const [NO_SUCH_NAME, OF_OTHER_ROLE, OF_OTHER_DATABASE] = ["42704", "42501", "0A000"];
const OWN_ISOLATION = `SELECT set_config('nemcon.isolation', current_setting('default_transaction_isolation'), false),
  set_config('default_transaction_isolation', 'read committed', false)`;
/** Reading pg_locks costs in proportion to the server's limits, even without a lock. Other roles' sessions hide their waits. */
const ANY_WAIT = `SELECT FROM pg_stat_get_backend_idset() backend WHERE CASE pg_stat_get_backend_wait_event_type(backend)
  WHEN 'Lock' THEN true WHEN '<insufficient privilege>' THEN cardinality(pg_blocking_pids(pg_stat_get_backend_pid(backend))) > 0 END`;
/**
 * A prepared holder has no session, and counts as the session 0. It is found by its lock on the same object, and by the
 * lock on its own number.
 */
const LOCK_WAITS = `
  WITH locks AS (SELECT *, (locktype, database, relation, page, tuple, transactionid, classid, objid, objsubid)::text AS object
    FROM pg_locks WHERE EXISTS (${ANY_WAIT}))
  SELECT waiting.pid, holder, prepared.gid, waiting.locktype FROM locks waiting CROSS JOIN unnest(pg_blocking_pids(waiting.pid)) holder
  LEFT JOIN (SELECT held.object, gid FROM locks held JOIN locks own USING (virtualtransaction)
    JOIN pg_prepared_xacts ON transaction = own.transactionid WHERE held.pid IS NULL) prepared
  ON holder = 0 AND prepared.object = waiting.object WHERE NOT waiting.granted`;

/** @throws NemconError CONFIG_INVALID */
export function postgresServer(options: SqlServerOptions): SqlServer {
  const { owner, isolation, warn } = options;
  const address = readPostgresAddress(options.url);
  const [connector, translator] = [new Connector(address), new Translator()];
  const typeNames: TypeNames = new Map();
  const server = { isSerializable: false, isProxied: false };
  /** Every session keeps this synchronous_commit, whatever the server is set to later; null: it is not known yet. */
  let commits: string | null = null;
  /** Sets a session's settings again after RESET ALL, where they did not come with its start. */
  let setAgain: readonly ServerStatement[] = [];
  const connect = async (purpose: ConnectionUse): Promise<DriverConnection> => {
    const name = `nemcon ${owner}`;
    const settings = { ...address.settings, ...sessionSettings(options, purpose, commits) };
    const session = await connector.open({ name, settings, isForCallers: purpose !== "own" });
    const connection = new PostgresConnection(session, typeNames, warn);
    server.isProxied = session.isProxied;
    const late = session.hasSettings ? [] : [setting({ ...settings, application_name: name, client_encoding: "UTF8" })];
    if (purpose === "branches" && late.length > 0) setAgain = late;
    // nemcon's own statements must not fail for their isolation, nor make a serializable branch fail.
    const own = purpose === "own" ? [statement(OWN_ISOLATION)] : [];
    if (late.length + own.length > 0)
      await new ServerConnection(connection).run(...late, ...own).catch((error: unknown) => {
        connection.close();
        throw error instanceof Refusal
          ? refusedByServer(`a setting in the address fails: ${error.message}`, "Correct it")
          : error;
      });
    return connection;
  };
  const pooler = async (run: RunStatements): Promise<Finding> => {
    const other = new ServerConnection(await connect("own"));
    return poolerOf(run, other.run).finally(() => other.close());
  };
  const isSerializable = (): boolean =>
    isolation === "serializable" || (server.isSerializable && isolation !== "read-committed");
  const levelFor = (wanted?: IsolationName): IsolationName => {
    // An operator chooses these two for rules that span databases, so a service can't weaken them.
    const isChosen = isolation === "serializable" || isolation === "locking-reads";
    if (wanted === "serializable" || (wanted !== undefined && !isChosen)) return wanted;
    if (isSerializable()) return "serializable";
    return isolation === "read-committed" ? "read committed" : "repeatable read";
  };
  let finishingAsOwner = Promise.resolve(false);
  const tickets = new PostgresTickets(options);
  const notifications = new PostgresNotifications();
  const sequences = new SequenceValues();
  const resetSession = (): ServerStatement[] => [...RESET, ...setAgain, ...sequences.after()];
  return {
    tickets,
    notifications,
    reports: postgresReports,
    pinsBranches: false,
    limitsStatements: true,
    lockLookMs: 30,
    tables: { marks: "nemcon.marks", nodes: "nemcon.nodes" },
    connect,
    dialect: postgres,
    levelFor,
    guard,
    hasWritten: statement("SELECT 1 WHERE txid_current_if_assigned() IS NOT NULL"),
    translate: (operation, purpose) =>
      translator.translate(operation, purpose === "branches" && isolation === "locking-reads"),
    inspect: async (run) => {
      const shared = server.isProxied ? [await pooler(run)] : [];
      if (shared[0]?.verdict === "failed") return { findings: shared, cannotPrepare: null };
      const settings = await settingsOf(run);
      typeNames.clear();
      server.isSerializable = settings["nemcon.isolation"] === "serializable";
      commits = ["off", "local"].includes(settings.synchronous_commit) ? "on" : settings.synchronous_commit;
      await run(statement("SELECT set_config('synchronous_commit', $1, false)", commits));
      await sequences.inspect(run);
      const tables = await tablesOf(run);
      translator.guardedTables = tables.guarded;
      const unused = address.warnings.map((detail) => ({ name: "address", verdict: "warning", detail }) as const);
      return {
        findings: [...findingsIn(settings, options), ...tables.findings, await rightsOf(run), ...shared, ...unused],
        cannotPrepare: settings.max_prepared_transactions === "0" ? NO_PREPARE : null,
      };
    },
    refresh: sequences.inspect,
    replication: replicationOf,
    logReaders: logReadersOf,
    takeoverRights: async (run, service) => {
      const rights = await rightsOf(run);
      return rights.verdict === "failed" ? [rights] : takeoverRightsOf(run, service);
    },
    setUp: async (run) => {
      await run(SHOW_ROLE);
      await createTables(run);
      await tickets.setUp(run);
      await notifications.setUp(run);
    },
    lock: async (run, name) =>
      (await run(statement("SELECT pg_try_advisory_lock(hashtextextended($1, 0))", name))).rows[0]?.[0] === 1n,
    isLocked: async (run, name) =>
      (await run(statement("SELECT pg_try_advisory_xact_lock_shared(hashtextextended($1, 0))", name))).rows[0]?.[0] ===
      0n,
    readOnly: statement("SELECT 1 WHERE current_setting('transaction_read_only') = 'on'"),
    sessionId: SESSION_ID,
    sessions: async (run) => {
      const { rows } = await run(statement(SESSIONS, `nemcon ${owner}`));
      return rows.map(([pid]) => Number(pid));
    },
    prepared: async (run) => {
      const { rows } = await run(statement("SELECT gid FROM pg_prepared_xacts WHERE database = current_database()"));
      return rows.map(([gid]) => String(gid));
    },
    lockWaits: async (run) => {
      const { rows } = await run(reused(LOCK_WAITS));
      return rows.map(([waiter, holder, gid, lockType]) => ({
        waiter: Number(waiter),
        holder: typeof gid === "string" ? gid : Number(holder),
        ...(lockType === "tuple" && { isQueued: true }),
      }));
    },
    cancel: (session) => [AS_LOGIN, statement(`SELECT pg_cancel_backend(${session})`)],
    terminate: (session) => [AS_LOGIN, statement(`SELECT pg_terminate_backend(${session})`)],
    begin: (_, level = levelFor(), first) => [
      tagged("BEGIN", reused(`BEGIN ISOLATION LEVEL ${level.toUpperCase()}`)),
      ...sequences.before(first),
    ],
    convoy: convoysOf(resetSession, sequences, notifications),
    // A rollback takes back what the branch has set. A commit would keep it, so it is undone before.
    mark: (_, transaction) => [
      FIRE_DEFERRED,
      ...resetSession(),
      DISCARD,
      tagged("INSERT 0 1", reused(MARK, owner, transaction)),
    ],
    prepare: (name) => tagged("PREPARE TRANSACTION", statement(`PREPARE TRANSACTION ${literal(name)}`)),
    commitOnePhase: () => tagged("COMMIT", reused("COMMIT")),
    rollBack: async (run) => void (await run(statement("ROLLBACK"), ...sequences.after())),
    finish: async (run, name, decision) => {
      const verb = decision === "commit" ? "COMMIT PREPARED" : "ROLLBACK PREPARED";
      const ending = tagged(verb, statement(`${verb} ${literal(name)}`));
      try {
        await outwaitingSession(() => run(ending));
        return true;
      } catch (error) {
        const code = error instanceof Refusal ? error.code : "";
        if (code === NO_SUCH_NAME) return false;
        if (code !== OF_OTHER_ROLE && code !== OF_OTHER_DATABASE) throw error;
        // One at a time: a takeover may find more branches than the server has free connections.
        const finish = (): Promise<boolean> =>
          finishAsOwner(run, async () => new ServerConnection(await connect("own")), name, ending);
        return (finishingAsOwner = finishingAsOwner.then(finish, finish));
      }
    },
    probeMark: (transaction) => statement(`${MARK} ON CONFLICT DO NOTHING`, owner, transaction),
    insertMarks,
    deleteMarks: (ids, whose = owner) => deleteMarks(whose, ids),
    beginQuery: () => [reused(isSerializable() ? "BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY" : "BEGIN READ ONLY")],
  };
}

function sessionSettings(
  { lockWaitMs, statementMs }: SqlServerOptions,
  purpose: ConnectionUse,
  commits: string | null,
): Record<string, string> {
  return {
    ...REQUIRED_SETTINGS,
    lock_timeout: String(Math.max(1, lockWaitMs)),
    statement_timeout: String(statementMs),
    // Callers' statements are split into words by this rule.
    ...(purpose !== "own" && { standard_conforming_strings: "on" }),
    extra_float_digits: "3",
    // The server ends the sessions of a machine that is gone after half a minute, and with them their locks.
    tcp_keepalives_idle: "15",
    tcp_keepalives_interval: "5",
    tcp_keepalives_count: "3",
    ...(commits !== null && { synchronous_commit: commits }),
  };
}

function setting(settings: Readonly<Record<string, string>>): ServerStatement {
  const calls = Object.entries(settings).map(
    ([name, value]) => `set_config(${literal(name)}, ${literal(value)}, false)`,
  );
  return reused(`SELECT ${calls.join(", ")}`);
}

/** Needs no right to create what is there already. */
async function createTables(run: RunStatements): Promise<void> {
  const exist = statement("SELECT to_regnamespace('nemcon'), to_regclass('nemcon.marks'), to_regclass('nemcon.nodes')");
  const [[schema, ...tables] = []] = (await run(exist)).rows;
  const texts = [...(schema === null ? ["CREATE SCHEMA nemcon"] : []), ...(tables.includes(null) ? TABLES : [])];
  if (texts.length > 0) await run(...texts.map((text) => statement(text)));
}

function reused(text: string, ...values: readonly string[]): ServerStatement {
  return { text, values, isReused: true };
}

function tagged(tag: string, { text, values, isReused }: ServerStatement): ServerStatement {
  return { text, values, isReused, tag };
}

function literal(text: string): string {
  return `E'${text.replaceAll(/['\\]/g, "$&$&")}'`;
}
