/** Warns of the readers of a binary log: replicas whose promotion can lose writes, and tools that ignore XA. */

import { statement, type Finding, type RunStatements } from "../sql-common/server.ts";

/** After its timeout a semisynchronous server confirms writes that no replica has. A day counts as never. */
const NEVER_MS = 86_400_000;
const SENDERS = "SELECT count(*) FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'";
const NAMES = "WHERE Variable_name LIKE 'rpl_semi_sync%' OR Variable_name = 'slaves_connected'";

export async function replicationOf(run: RunStatements): Promise<Finding[]> {
  if ((await run(statement("SELECT @@log_bin"))).rows[0]?.[0] === 0n) return [];
  const status = await valuesOf(run, "STATUS");
  const clients = Number(status.get("clients") ?? 0);
  // The process list needs the right PROCESS, and only MariaDB has the counter.
  const senders = Number((await run(statement(SENDERS))).rows[0]?.[0]);
  const replicas = Math.max(senders, Number(status.get("slaves_connected") ?? 0));
  if (replicas === 0) return [];
  const settings = await valuesOf(run, "VARIABLES");
  const alwaysWaits =
    status.get("status") === "ON" &&
    settings.get("wait_no_slave") === "ON" &&
    Number(settings.get("timeout")) >= NEVER_MS;
  if (alwaysWaits && replicas <= Math.min(clients, Number(settings.get("wait_for_slave_count") ?? 1))) return [];
  const detail = `The server's binary log goes to a replica that commits do not always wait for: a failover to it can lose prepared and committed branches. Use semisynchronous replication with a timeout of at least ${NEVER_MS} ms and promote only the replica that has received the most, or never promote one (docs/use/databases.md).`;
  return [{ name: "durability", verdict: "warning", detail }];
}

/** Also while no reader is connected: a tool may come later, and a dump is never seen. */
export async function logReadersOf(run: RunStatements): Promise<Finding[]> {
  const [[hasLog, version] = []] = (await run(statement("SELECT @@log_bin, VERSION()"))).rows;
  if (hasLog === 0n) return [];
  const ofCrashes = /mariadb/i.test(String(version))
    ? " A crash of MariaDB can stop its replicas with XAER_NOTA: look at each replica after a crash, and rebuild one that has stopped."
    : "";
  const detail =
    "The binary log gets a branch's rows when it is prepared, even if it aborts later. Replicas handle that, but tools for change data capture, such as Debezium, deliver the aborted rows. A dump with --master-data needs a lock, or it can lose commits (docs/use/databases.md#the-binary-log).";
  return [{ name: "settings", verdict: "warning", detail: detail + ofCrashes }];
}

/** By MariaDB's names, without `rpl_semi_sync_master_`. */
async function valuesOf(run: RunStatements, what: "STATUS" | "VARIABLES"): Promise<Map<string, string>> {
  const { rows } = await run(statement(`SHOW GLOBAL ${what} ${NAMES}`));
  const short = (name: string): string =>
    name
      .toLowerCase()
      .replace(/^rpl_semi_sync_(master|source)_/, "")
      .replace("replica", "slave");
  return new Map(rows.map(([name, value]) => [short(String(name)), String(value)]));
}
