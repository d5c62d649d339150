/** MariaDB and MySQL, by XA (protocols §A.14). */

import { refusedByServer } from "../external/driver.ts";
import { statement, type RunStatements, type SqlServer, type SqlServerOptions } from "../external/sql-server.ts";
import { Refusal } from "../sqlite/index.ts";
import { connect } from "./connection.ts";
import { translate } from "./statements.ts";

const TABLES = [
  "nemcon_marks (owner CHAR(22), id VARCHAR(100), PRIMARY KEY (owner, id))",
  "nemcon_nodes (owner CHAR(22) PRIMARY KEY, participant VARCHAR(100) NOT NULL, generation BIGINT NOT NULL)",
].map((table) =>
  statement(`CREATE TABLE IF NOT EXISTS ${table} ENGINE = InnoDB CHARACTER SET ascii COLLATE ascii_bin`),
);
const LOCK_WAITS = `
  SELECT waiter.trx_mysql_thread_id, holder.trx_mysql_thread_id FROM information_schema.innodb_lock_waits
  JOIN information_schema.innodb_trx waiter ON waiter.trx_id = requesting_trx_id
  JOIN information_schema.innodb_trx holder ON holder.trx_id = blocking_trx_id`;

export function mariadbServer({ url, owner, lockName, isolation, lockWaitMs, warn }: SqlServerOptions): SqlServer {
  // Sessions have no name. Each takes a lock that names its owner and its number.
  const sessionLock = (id: string): string => `CONCAT('nemcon ${owner} ', ${id})`;
  const waitSeconds = Math.max(1, Math.ceil(lockWaitMs / 1000));
  return {
    pinsBranches: true,
    // The server renews its tables of locks only if nobody has read them for a tenth of a second.
    lockLookMs: 110,
    readLock: "",
    tables: { marks: "nemcon_marks", nodes: "nemcon_nodes" },
    connect: (purpose) => {
      // Under MariaDB's REPEATABLE READ a transaction that reads and then writes loses updates. SERIALIZABLE locks what it reads.
      const level = purpose === "branches" && isolation !== "read-committed" ? "SERIALIZABLE" : "READ COMMITTED";
      return connect(url, [
        `SET SESSION TRANSACTION ISOLATION LEVEL ${level}`,
        `SET autocommit = 1, innodb_lock_wait_timeout = ${waitSeconds}, lock_wait_timeout = ${waitSeconds}`,
        `DO GET_LOCK(${sessionLock("CONNECTION_ID()")}, 0)`,
      ]);
    },
    translate,
    lock: async (run) => {
      // This session is used every second. If its machine is gone, the server ends it after half a minute.
      const { rows } = await run(
        statement("SET wait_timeout = 30"),
        statement(`SELECT GET_LOCK(CONCAT('nemcon ${lockName} ', CRC32(DATABASE())), 0)`),
      );
      return rows[0]?.[0] === 1n;
    },
    setUp: async (run) => {
      await setUp(run, warn);
      return null;
    },
    sessions: async (run) => {
      const { rows } = await run(
        statement(`SELECT id FROM information_schema.processlist WHERE IS_USED_LOCK(${sessionLock("id")}) = id`),
      );
      return rows.map(([id]) => Number(id));
    },
    prepared: async (run) => (await run(statement("XA RECOVER"))).rows.map((row) => String(row[3])),
    lockWaits: async (run) => {
      try {
        return (await run(statement(LOCK_WAITS))).rows.map(([waiter, holder]) => ({
          waiter: Number(waiter),
          holder: Number(holder),
        }));
      } catch (error) {
        if (!(error instanceof Refusal)) throw error;
        warn(
          `Deadlocks over several databases last for times.lockWaitMs, since the server does not tell who waits for whom: ${error.message}`,
        );
        return [];
      }
    },
    cancel: (session) => statement(`KILL QUERY ${session}`),
    terminate: (session) => statement(`KILL CONNECTION ${session}`),
    begin: (name) => [statement(`XA START ${xid(name)}`)],
    convoy: { before: [], between: [] },
    mark: (name, transaction) => [
      statement("INSERT INTO nemcon_marks VALUES (?, ?)", owner, transaction),
      statement(`XA END ${xid(name)}`),
    ],
    prepare: (name) => statement(`XA PREPARE ${xid(name)}`),
    commitOnePhase: (name) => statement(`XA COMMIT ${xid(name)} ONE PHASE`),
    rollBack: async (run, name) => {
      // Fails if the branch has ended already, or the server has rolled it back after a deadlock.
      await run(statement(`XA END ${xid(name)}`)).catch(() => undefined);
      await run(statement(`XA ROLLBACK ${xid(name)}`));
    },
    finish: async (run, name, decision) => {
      try {
        await run(statement(`XA ${decision === "commit" ? "COMMIT" : "ROLLBACK"} ${xid(name)}`));
        return true;
      } catch (error) {
        // XAER_NOTA and XA_RB…
        if (error instanceof Refusal && /^(XAE04|XA1)/.test(error.code)) return false;
        throw error;
      }
    },
    probeMark: (transaction) => statement("INSERT IGNORE INTO nemcon_marks VALUES (?, ?)", owner, transaction),
    // Row by row through the key: a scan of the table would wait for the marks of prepared branches.
    deleteMarks: (transactions) => {
      const ids = transactions.map((id) => `SELECT _ascii ${hex(id)} COLLATE ascii_bin AS id`).join(" UNION ALL ");
      return statement(
        `DELETE marks FROM (${ids}) ended STRAIGHT_JOIN nemcon_marks marks FORCE INDEX (PRIMARY) ON marks.owner = '${owner}' AND marks.id = ended.id`,
      );
    },
    beginQuery: [statement("START TRANSACTION READ ONLY")],
  };
}

async function setUp(run: RunStatements, warn: SqlServerOptions["warn"]): Promise<void> {
  const [[version, flushes] = []] = (await run(statement("SELECT VERSION(), @@innodb_flush_log_at_trx_commit"))).rows;
  if (/^(5\.|10\.[0-4]\.)/.test(String(version)))
    throw refusedByServer(
      `its version ${String(version)} can lose prepared transactions, and MariaDB 10.5 or MySQL 8 is needed`,
    );
  if (flushes === 0n || flushes === 2n)
    warn(
      `The server has innodb_flush_log_at_trx_commit = ${flushes}: a crash can lose prepared and committed branches. Set it to 1.`,
    );
  const { rows } = await run(
    statement(
      "SELECT table_name, engine FROM information_schema.tables WHERE table_schema = DATABASE() AND engine IS NOT NULL",
    ),
  );
  const unsafe = rows.filter(([, engine]) => engine !== "InnoDB").map(([name]) => String(name));
  if (unsafe.length > 0)
    warn(`Changes to ${unsafe.join(", ")} are not atomic: only tables with ENGINE = InnoDB can be rolled back.`);
  if (rows.some(([name]) => name === "nemcon_nodes")) return;
  await run(...TABLES).catch((error: unknown) => {
    throw error instanceof Refusal && error.code === "42000"
      ? refusedByServer("its user may not create the tables nemcon_marks and nemcon_nodes")
      : error;
  });
}

/** The two parts of an xid hold 64 bytes each, and XA RECOVER lists them joined. */
function xid(name: string): string {
  return `${hex(name.slice(0, 64))}, ${hex(name.slice(64))}`;
}

function hex(text: string): string {
  return `X'${Buffer.from(text).toString("hex")}'`;
}
