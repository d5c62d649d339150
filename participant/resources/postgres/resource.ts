/** PostgreSQL, by PREPARE TRANSACTION (protocols §A.13). */

import { refusedByServer } from "../external/driver.ts";
import {
  statement,
  type RunStatements,
  type ServerStatement,
  type SqlServer,
  type SqlServerOptions,
} from "../external/sql-server.ts";
import { Refusal } from "../sqlite/index.ts";
import { connect } from "./connection.ts";
import { translate } from "./statements.ts";

const TABLES = [
  "CREATE TABLE IF NOT EXISTS nemcon.marks (owner text, id text, PRIMARY KEY (owner, id))",
  "CREATE TABLE IF NOT EXISTS nemcon.nodes (owner text PRIMARY KEY, participant text NOT NULL, generation bigint NOT NULL)",
];
const MARK = "INSERT INTO nemcon.marks VALUES ($1, $2)";
const RESET_USER = [reused("RESET SESSION AUTHORIZATION"), reused("RESET ROLE")];
/**
 * Undoes what a caller's statements may have done. Only the role that has prepared a transaction may end it; a commit has
 * to be durable; and a temporary table would hide a table of the same name from the session's later branches.
 */
const AFTER_WORK = [...RESET_USER, reused("RESET synchronous_commit"), reused("DISCARD TEMP")];
/** A member inherits no setting and no role. What is deferred would be checked, or fire, after the later members. */
const CONVOY = {
  before: [
    reused("SELECT tgrelid::regclass || ' has a deferrable constraint' FROM pg_trigger WHERE tgdeferrable LIMIT 1"),
  ],
  between: [reused("RESET ALL"), ...RESET_USER],
};
const NO_PREPARE =
  "PostgreSQL has max_prepared_transactions = 0: a transaction can include one such database under 2pc, and none under 3pc or paxos-commit, the default where there are acceptors. Name the protocol 2pc. To lift the limit, run ALTER SYSTEM SET max_prepared_transactions = 1024, and restart the server (docs/databases.md).";
/** A prepared holder has no session: it is found by its transaction's number. */
const LOCK_WAITS = `
  SELECT locks.pid, unnest(pg_blocking_pids(locks.pid)), prepared.gid FROM pg_locks locks
  LEFT JOIN pg_prepared_xacts prepared ON prepared.transaction = locks.transactionid WHERE NOT locks.granted`;

export function postgresServer(options: SqlServerOptions): SqlServer {
  const { owner, lockName, isolation, warn } = options;
  // RESET ALL: an earlier branch may have changed the session by set_config.
  const begin = [
    reused("RESET ALL"),
    reused(`BEGIN ISOLATION LEVEL ${isolation === "read-committed" ? "READ COMMITTED" : "REPEATABLE READ"}`),
  ];
  let isAsynchronous = false;
  return {
    pinsBranches: false,
    lockLookMs: 30,
    readLock: isolation === "locking-reads" ? "FOR SHARE" : "",
    tables: { marks: "nemcon.marks", nodes: "nemcon.nodes" },
    connect: () => connect(withSettings(options, isAsynchronous), warn),
    translate,
    lock: async (run) =>
      (await run(statement("SELECT pg_try_advisory_lock(hashtextextended($1, 0))", lockName))).rows[0]?.[0] === 1n,
    setUp: async (run) => {
      const setting = async (name: string) => (await run(statement(`SHOW ${name}`))).rows[0]?.[0];
      if ((await setting("synchronous_commit")) === "off") {
        isAsynchronous = true;
        await run(statement("SET synchronous_commit = on"));
      }
      await createTables(run);
      if ((await setting("fsync")) === "off")
        warn("PostgreSQL has fsync = off: a power cut can lose prepared and committed branches.");
      const slots = Number(await setting("max_prepared_transactions"));
      if (slots === 0) warn(NO_PREPARE);
      else if (slots < 4 * options.connections)
        warn(
          `PostgreSQL has max_prepared_transactions = ${slots}. Transactions abort if more are under way: set it to ${4 * options.connections} or more.`,
        );
      return slots === 0 ? NO_PREPARE : null;
    },
    sessions: async (run) => {
      const { rows } = await run(
        statement("SELECT pid FROM pg_stat_activity WHERE application_name = $1", `nemcon ${owner}`),
      );
      return rows.map(([pid]) => Number(pid));
    },
    prepared: async (run) => {
      const { rows } = await run(statement("SELECT gid FROM pg_prepared_xacts WHERE database = current_database()"));
      return rows.map(([gid]) => String(gid));
    },
    lockWaits: async (run) => {
      const { rows } = await run(reused(LOCK_WAITS));
      return rows.map(([waiter, holder, gid]) => ({
        waiter: Number(waiter),
        holder: typeof gid === "string" ? gid : Number(holder),
      }));
    },
    cancel: (session) => statement(`SELECT pg_cancel_backend(${session})`),
    terminate: (session) => statement(`SELECT pg_terminate_backend(${session})`),
    begin: () => begin,
    convoy: CONVOY,
    mark: (_, transaction) => [...AFTER_WORK, reused(MARK, owner, transaction)],
    prepare: (name) => statement(`PREPARE TRANSACTION ${literal(name)}`),
    commitOnePhase: () => reused("COMMIT"),
    rollBack: async (run) => void (await run(statement("ROLLBACK"))),
    finish: async (run, name, decision) => {
      try {
        await run(statement(`${decision === "commit" ? "COMMIT" : "ROLLBACK"} PREPARED ${literal(name)}`));
        return true;
      } catch (error) {
        if (error instanceof Refusal && error.code === "42704") return false;
        throw error;
      }
    },
    probeMark: (transaction) => statement(`${MARK} ON CONFLICT DO NOTHING`, owner, transaction),
    deleteMarks: (transactions) =>
      statement(`DELETE FROM nemcon.marks WHERE owner = $1 AND id IN (${transactions.map(literal).join()})`, owner),
    beginQuery: [reused("BEGIN READ ONLY")],
  };
}

/** The address with the settings of a session, to which RESET ALL goes back. */
function withSettings({ url, owner, lockWaitMs, statementMs }: SqlServerOptions, isAsynchronous: boolean): string {
  const settings = {
    lock_timeout: Math.max(1, lockWaitMs),
    statement_timeout: statementMs,
    standard_conforming_strings: "on",
    bytea_output: "hex",
    extra_float_digits: 3,
    // The server ends the sessions of a machine that is gone after half a minute, and with them their locks.
    tcp_keepalives_idle: 15,
    tcp_keepalives_interval: 5,
    tcp_keepalives_count: 3,
    ...(isAsynchronous && { synchronous_commit: "on" }),
  };
  const address = new URL(url);
  const flags = Object.entries(settings).map(([name, value]) => `-c ${name}=${value}`);
  address.searchParams.set("options", [address.searchParams.get("options") ?? "", ...flags].join(" "));
  address.searchParams.set("application_name", `nemcon ${owner}`);
  return address.href;
}

/** Needs no right to create what is there already. */
async function createTables(run: RunStatements): Promise<void> {
  try {
    const [[schema, nodes] = []] = (
      await run(statement("SELECT to_regnamespace('nemcon'), to_regclass('nemcon.nodes')"))
    ).rows;
    if (schema === null) await run(statement("CREATE SCHEMA nemcon"));
    if (nodes === null) await run(...TABLES.map((text) => statement(text)));
  } catch (error) {
    throw error instanceof Refusal && error.code === "42501"
      ? refusedByServer("its user may not create the schema nemcon and tables in it")
      : error;
  }
}

function reused(text: string, ...values: readonly string[]): ServerStatement {
  return { text, values, isReused: true };
}

function literal(text: string): string {
  return `E'${text.replaceAll(/['\\]/g, "$&$&")}'`;
}
