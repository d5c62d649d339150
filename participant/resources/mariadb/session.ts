/** Sets a new session of MariaDB up, and notes how to do that again after a reset. */

import { ServerConnection } from "../sql-common/connections.ts";
import { refusedByServer } from "../../../runtime/databases/drivers/index.ts";
import { statement, type RunStatements } from "../sql-common/server.ts";
import { Refusal } from "../../sql/refusal.ts";
import type { MariadbAddress } from "./address.ts";
import { openSession } from "./connect.ts";
import { MariadbConnection } from "./connection.ts";
import { literalOf } from "./values.ts";

/** The session as the server and the address have made it. */
export interface SessionFacts {
  readonly isMysql: boolean;
  readonly sqlMode: string;
}

const FACTS = `SELECT CONNECTION_ID(), VERSION(), @@sql_mode, @@collation_connection, @@max_allowed_packet, LENGTH(@@init_connect) > 0 LIMIT 1`;
const ROLE = "coalesce(HEX(CURRENT_ROLE()), '')";
const NO_ROWS = "SELECT 1 FROM DUAL WHERE FALSE";
/** Variables that change by themselves. */
const VOLATILE = /timestamp|rand_seed|_count$|_id$|^identity$|gtid|^in_transaction$|^session_track/;

/** @param assignments what the participant sets in the session, as `name = value` */
export async function connect(
  address: MariadbAddress,
  assignments: (facts: SessionFacts) => readonly string[],
): Promise<MariadbConnection> {
  const connection = new MariadbConnection(await openSession(address));
  const { run } = new ServerConnection(connection);
  try {
    for (const text of address.setUp) await run(statement(text));
    const [[id, version, sqlMode, collation, packetBytes, hasInitConnect] = []] = (await run(statement(FACTS))).rows;
    const isMysql = !/mariadb/i.test(String(version));
    const own = assignments({ isMysql, sqlMode: String(sqlMode) });
    // Text is sent as UTF-8, whatever init_connect says.
    const names = `NAMES utf8mb4${String(collation).startsWith("utf8mb4_") ? ` COLLATE ${String(collation)}` : ""}`;
    const lost = hasInitConnect === 1n ? await lostByReset(connection, run, isMysql) : [];
    connection.id = Number(id);
    connection.mostStatementBytes = Number(packetBytes);
    const set = `SET ${[...lost, names, ...own].join(", ")}`;
    await run(...[...(hasInitConnect === 1n ? address.setUp : []), set].map((text) => statement(text)));
    const [[role] = []] = (await run(statement(`SELECT ${ROLE} LIMIT 1`))).rows;
    connection.setUp = [...address.setUp, ...afterReset(set, String(role), isMysql)];
    return connection;
  } catch (error) {
    connection.close();
    throw error instanceof Refusal
      ? refusedByServer(`a setting of the session fails: ${error.message}`, "Correct it in the address")
      : error;
  }
}

/**
 * A reset keeps FOUND_ROWS(), and the role that a stored program has set. So a query without rows follows it, and an
 * assignment that fails under another role, which ends the session. In MariaDB one statement does it all.
 */
function afterReset(set: string, role: string, isMysql: boolean): string[] {
  const checked = `${set}, completion_type = IF(${ROLE} = '${role}', 'NO_CHAIN', 'another role')`;
  return isMysql ? [checked, NO_ROWS] : [`${checked}, @nemcon = (${NO_ROWS})`];
}

/** The server does not run init_connect again after a reset. @returns what that had set, as assignments */
async function lostByReset(connection: MariadbConnection, run: RunStatements, isMysql: boolean): Promise<string[]> {
  // With a LIMIT, since sql_select_limit would cut the list.
  const all = `SELECT lower(variable_name), variable_value FROM ${isMysql ? "performance" : "information"}_schema.session_variables LIMIT 100000`;
  const variables = async (): Promise<Map<string, string>> => {
    const { rows } = await run(statement(all));
    return new Map(rows.map(([name, value]) => [String(name), String(value ?? "")]));
  };
  const before = await variables();
  await connection.reset();
  const after = await variables();
  return [...before]
    .filter(([name, value]) => after.get(name) !== value && !VOLATILE.test(name))
    .map(([name, value]) => `${name} = ${/^[\d.]+$/.test(value) ? value : literalOf(value, "hex")}`);
}
