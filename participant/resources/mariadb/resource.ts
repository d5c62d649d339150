/** MariaDB and MySQL, by XA (protocols §A.14). */

import { isStronger, mysql, type IsolationName } from "../../../runtime/databases/sql/index.ts";
import {
  statement,
  type ConnectionUse,
  type RunStatements,
  type SqlServer,
  type SqlServerOptions,
} from "../sql-common/server.ts";
import { Refusal } from "../../sql/refusal.ts";
import { isPart } from "../external/parts.ts";
import { Postponed } from "../external/resource.ts";
import { readAddress } from "./address.ts";
import { MariadbConvoys } from "./convoys.ts";
import { guardOf } from "./guard.ts";
import { findingsIn, rightsOf, TABLES, takeoverRightsOf, variablesOf } from "./inspect.ts";
import { locksOfParts, lockWaitsIn } from "./lock-waits.ts";
import { deletionOf } from "./marks.ts";
import { hex, OwnBranches, preparedNames, sessionLock, sessionsOf, xid } from "./own-branches.ts";
import { BinaryLogGaps } from "./replay-gaps.ts";
import { logReadersOf, replicationOf } from "./replication.ts";
import { mariadbReports } from "./reports.ts";
import { checkNoOnlineBuild, mayChangeSchema } from "./schema-changes.ts";
import { connect, type SessionFacts } from "./session.ts";
import { translatorFor } from "./statements.ts";
import { fenceOf } from "./ticket-script.ts";
import { MysqlTickets } from "./tickets.ts";
import { UnsafeTables } from "./unsafe-tables.ts";

/** nemcon's own statements mean the same under any settings of the server. */
const OWN_SETTINGS = [
  "sql_mode = 'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION'",
  "sql_safe_updates = 0",
  "sql_big_selects = 1",
  "unique_checks = 1",
  "sql_select_limit = 18446744073709551615",
];

/** @throws NemconError CONFIG_INVALID */
export function mariadbServer(options: SqlServerOptions): SqlServer {
  const { url, owner, isolation, lockWaitMs } = options;
  const address = readAddress(url);
  const branches = new OwnBranches(owner);
  const lockOf = (name: string): string => `CONCAT('nemcon ${name} ', CRC32(DATABASE()))`;
  const waitSeconds = Math.max(1, Math.ceil(lockWaitMs / 1000));
  let latest: SessionFacts = { isMysql: false, sqlMode: "" };
  /** Where a string ends depends on the mode. So callers' sessions all get the first one seen, by which their statements are read. */
  let callers = { sqlMode: "", translate: translatorFor(), isKnown: false };
  let hasSnapshotChecks = false;
  let hasBinaryLog = false;
  const usualLevel = isolation === "read-committed" ? "read committed" : "serializable";
  // Under REPEATABLE READ a branch would keep one snapshot for all of a request's transactions, so that a read after a
  // lock would miss the last holder's writes. SERIALIZABLE has the same gap locks, and reads the latest rows.
  const levelFor = (wanted: IsolationName = usualLevel): IsolationName => {
    const isChosen = isolation === "serializable" || isolation === "locking-reads";
    return isChosen || isStronger(wanted, "read committed") ? "serializable" : "read committed";
  };
  const assignmentsFor = (purpose: ConnectionUse, facts: SessionFacts): string[] => {
    if (purpose === "own") latest = facts;
    // Under MariaDB's REPEATABLE READ a transaction that reads and then writes loses updates. SERIALIZABLE locks what it reads.
    const level = purpose === "branches" && isolation !== "read-committed" ? "SERIALIZABLE" : "READ-COMMITTED";
    return [
      `SESSION ${facts.isMysql ? "transaction_isolation" : "tx_isolation"} = '${level}'`,
      // A branch locks what it reads. This check would only abort one that has waited for a row.
      ...(hasSnapshotChecks && purpose === "branches" ? ["innodb_snapshot_isolation = OFF"] : []),
      "autocommit = 1",
      "completion_type = 'NO_CHAIN'",
      `innodb_lock_wait_timeout = ${waitSeconds}`,
      `lock_wait_timeout = ${waitSeconds}`,
      ...(purpose === "own"
        ? [...OWN_SETTINGS, `${facts.isMysql ? "max_execution_time" : "max_statement_time"} = 0`]
        : [`sql_mode = '${callers.sqlMode}'`]),
      `@nemcon = GET_LOCK(${sessionLock(owner, "CONNECTION_ID()")}, 0)`,
    ];
  };
  const tickets = new MysqlTickets(options, () => latest.isMysql);
  const unsafeTables = new UnsafeTables();
  return {
    tickets,
    reports: {
      ...mariadbReports,
      partLocks: async (run, name) => (tickets.canBeJoined ? locksOfParts(run, name) : []),
    },
    pinsBranches: true,
    // MySQL keeps the metadata locks of a prepared branch without its session.
    get mayChangeSchema() {
      return latest.isMysql ? undefined : mayChangeSchema;
    },
    // MySQL limits only SELECTs, and MariaDB's limit leaves procedures out.
    limitsStatements: false,
    lockLookMs: 110,
    tables: { marks: "nemcon_marks", nodes: "nemcon_nodes" },
    connect: (purpose) =>
      connect(purpose === "own" ? { ...address, foundRows: true } : address, (facts) => assignmentsFor(purpose, facts)),
    get dialect() {
      return mysql(callers.sqlMode);
    },
    levelFor,
    guard: (write, conflict) => guardOf(write, mysql(callers.sqlMode), latest.isMysql, conflict),
    translate: (operation, purpose, level = usualLevel) =>
      callers.translate(operation, purpose === "branches" && level === "read committed"),
    checkWrites: (operations, run) => unsafeTables.check(operations, mysql(callers.sqlMode), run),
    inspect: async (run) => {
      if (!callers.isKnown)
        callers = { sqlMode: latest.sqlMode, translate: translatorFor(latest.sqlMode), isKnown: true };
      const variables = await variablesOf(run);
      hasSnapshotChecks = variables.innodb_snapshot_isolation !== undefined;
      hasBinaryLog = variables.log_bin === "ON";
      const unused = address.warnings.map((detail) => ({ name: "address", verdict: "warning", detail }) as const);
      const findings = [...findingsIn(variables), ...(await rightsOf(run, variables)), ...unused];
      return { findings, cannotPrepare: null };
    },
    replication: replicationOf,
    logReaders: logReadersOf,
    replayGaps: new BinaryLogGaps(owner, () => hasBinaryLog),
    takeoverRights: takeoverRightsOf,
    setUp: async (run) => {
      // This session is used every second. If its machine is gone, the server ends it after half a minute.
      const { rows } = await run(statement("SET wait_timeout = 30"), statement("SHOW TABLES LIKE 'nemcon\\_nodes'"));
      if (rows.length === 0) await run(...TABLES.map((text) => statement(text)));
      await branches.setUp(run);
      await tickets.setUp(run);
      await unsafeTables.look(run, mysql(callers.sqlMode));
    },
    lock: async (run, name) => (await run(statement(`SELECT GET_LOCK(${lockOf(name)}, 0)`))).rows[0]?.[0] === 1n,
    // This is the last query of a new session before its first branch, and leaves FOUND_ROWS() at 0.
    isLocked: async (run, name) =>
      (await run(statement(`SELECT 1 FROM DUAL WHERE NOT IS_FREE_LOCK(${lockOf(name)}) <=> 0 LIMIT 1`))).rows.length ===
      0,
    readOnly: statement("SELECT 1 FROM DUAL WHERE CAST(@@global.read_only AS CHAR) NOT IN ('0', 'OFF')"),
    sessionId: statement("SELECT CONNECTION_ID()"),
    sessions: async (run) => {
      const { rows } = await run(statement(sessionsOf(owner, "here")));
      return rows.map(([id]) => Number(id));
    },
    prepared: async (run) => branches.among(run, await preparedNames(run)),
    lockWaits: (run) => lockWaitsIn(tickets.withLatestRights(run), latest.isMysql, tickets.canBeJoined),
    cancel: (session) => [statement(`KILL QUERY ${session}`)],
    terminate: (session) => [statement(`KILL CONNECTION ${session}`)],
    // The session is reset after the branch, which restores its level.
    begin: (name, level = usualLevel) => [
      ...(level === usualLevel ? [] : [statement(`SET SESSION TRANSACTION ISOLATION LEVEL ${level}`)]),
      statement(`XA START ${xid(name)}`),
    ],
    convoy: new MariadbConvoys(() => latest.isMysql),
    mark: (name, transaction) => [
      statement(`INSERT INTO nemcon_marks VALUES ('${owner}', ${hex(transaction)})`),
      statement(`XA END ${xid(name)}`),
    ],
    prepare: (name) => statement(`XA PREPARE ${xid(name)}`),
    commitOnePhase: (name) => statement(`XA COMMIT ${xid(name)} ONE PHASE`),
    rollBack: async (run, name) => {
      // Fails if the branch has ended already, or the server has rolled it back after a deadlock.
      await run(statement(`XA END ${xid(name)}`)).catch(() => undefined);
      await run(statement(`XA ROLLBACK ${xid(name)}`));
    },
    finish: async (run, name, decision, isPinned = false) => {
      const isProved = isPinned || tickets.takeProof(name);
      if (!isProved && (await branches.among(run, [name])).length === 0) return false;
      if (!isProved && isPart(name)) await checkHandedOver(run, name);
      if (!isPinned && decision === "commit" && !latest.isMysql) await checkNoOnlineBuild(run);
      try {
        await run(statement(`XA ${decision === "commit" ? "COMMIT" : "ROLLBACK"} ${xid(name)}`));
        if (decision === "abort" && isPart(name)) await tickets.noteRollback(run, name);
        return true;
      } catch (error) {
        // XAER_NOTA and XA_RB…
        if (error instanceof Refusal && /^(XAE04|XA1)/.test(error.code)) return false;
        throw error;
      }
    },
    probeMark: (transaction) => statement(`INSERT IGNORE INTO nemcon_marks VALUES ('${owner}', ${hex(transaction)})`),
    insertMarks: (whose, ids) =>
      statement(`INSERT INTO nemcon_marks VALUES ${ids.map((id) => `(${hex(whose)}, ${hex(id)})`).join()}`),
    deleteMarks: (ids, whose = owner) => [deletionOf(ids.map((id) => ({ owner: whose, id })))],
    beginQuery: () => [statement("START TRANSACTION READ ONLY")],
  };
}

/** To be called after the part was listed as prepared. @throws Postponed while the part's session holds its fence */
async function checkHandedOver(run: RunStatements, name: string): Promise<void> {
  const { rows } = await run(statement(`SELECT IS_FREE_LOCK(${fenceOf(name)})`));
  if (Number(rows[0]?.[0]) !== 1)
    throw new Postponed(`The service that has prepared ${name} has not handed it over yet.`);
}
