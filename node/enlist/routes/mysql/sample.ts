/** What the route `branch` learns from a connection of a MySQL or MariaDB pool. */

import { lengthEncodedAt } from "../../../../runtime/base/values/index.ts";
import type { PoolSample, SessionSettings } from "../branch/comparison.ts";
import { BranchRoute } from "../branch/route.ts";
import { invalid } from "../../options.ts";
import { ConnectionMaker, mysqlTextRows, type MysqlConnection } from "./driver.ts";

/** These change what a statement does or returns. */
const COMPARED = `time_zone sql_mode autocommit foreign_key_checks unique_checks sql_safe_updates sql_select_limit
  sql_auto_is_null auto_increment_increment auto_increment_offset div_precision_increment group_concat_max_len
  default_week_format lc_time_names lc_messages max_sort_length`.split(/\s+/);
const NOT_TRANSACTIONAL = `SELECT LOWER(table_name) FROM information_schema.tables
  WHERE table_schema = DATABASE() AND table_type = 'BASE TABLE' AND engine <> 'InnoDB'`;
const FOUND_ROWS = 2;
const NULL_VALUE = 0xfb;

export async function sampleMysql(given: object): Promise<PoolSample> {
  const connection = given as MysqlConnection;
  const expressions = await expressionsFor(connection);
  const query = `SELECT ${Object.values(expressions).join(", ")} LIMIT 1`;
  const settingsOf = (values: readonly (string | null)[], foundRows: boolean): SessionSettings => ({
    ...Object.fromEntries(Object.keys(expressions).map((name, at) => [name, values[at] ?? null])),
    rowCount: foundRows ? "found" : "changed",
  });
  const [values = []] = await mysqlTextRows(connection, query);
  const settings = settingsOf(values, (connection.config.clientFlags & FOUND_ROWS) !== 0);
  if (settings["charset"] !== "utf8mb4")
    throw invalid(`The pool's charset ${settings["charset"]} is refused on the branch route. Use utf8mb4.`);
  const lasting = new Set((await mysqlTextRows(connection, NOT_TRANSACTIONAL)).flat().map(String));
  const maker = new ConnectionMaker(connection);
  return {
    settings,
    readAt: async (session, comment) => {
      const { head, rows } = session.replyIn(await session.send(comment + query), "mysql");
      const row = rows.find(([kind]) => kind === "row")?.[1] as Uint8Array | undefined;
      if (row === undefined) throw invalid("The pool and its participant use different kinds of servers.");
      return settingsOf(textsIn(Buffer.from(row)), head.foundRows);
    },
    // InnoDB reads the latest rows at both levels that a branch can have.
    routeOver: async (session, level) =>
      new BranchRoute({ ...level, poolIsolation: undefined, session, connection: maker, target: session, lasting }),
  };
}

async function expressionsFor(connection: MysqlConnection): Promise<Record<string, string>> {
  const isMariadb = /mariadb/i.test(connection._handshakePacket.serverVersion);
  const table = isMariadb
    ? "information_schema.user_variables"
    : "performance_schema.user_variables_by_thread WHERE thread_id = PS_CURRENT_THREAD_ID()";
  // MySQL lists the session's own variables only to those who may read its performance schema.
  const listed = await mysqlTextRows(connection, `SELECT variable_name FROM ${table}`).catch(() => []);
  const variables = listed.map(([name]) => `@\`${name?.replaceAll("`", "``")}\``);
  const ofTransaction = isMariadb ? "@@tx" : "@@transaction";
  return {
    database: "DATABASE()",
    user: "SUBSTRING_INDEX(CURRENT_USER(), '@', 1)",
    role: "CURRENT_ROLE()",
    charset: "@@character_set_client",
    character_set_results: "@@character_set_results",
    collation: "@@collation_connection",
    isolation: `LOWER(REPLACE(${ofTransaction}_isolation, '-', ' '))`,
    transaction_read_only: `${ofTransaction}_read_only`,
    ...(!isMariadb && { block_encryption_mode: "@@block_encryption_mode" }),
    ...Object.fromEntries(COMPARED.map((name) => [name, `@@${name}`])),
    ...Object.fromEntries(variables.map((name) => [name, name])),
  };
}

/** The values of a row in the text protocol. */
function textsIn(row: Buffer): (string | null)[] {
  const texts: (string | null)[] = [];
  for (let at = 0; at < row.length;) {
    const { value: length, end } = lengthEncodedAt(row, at);
    const isNull = row[at] === NULL_VALUE;
    at = isNull ? end : end + length;
    texts.push(isNull ? null : row.toString("utf8", end, at));
  }
  return texts;
}
