/** Runs the command in its arguments beside the databases and servers that the Python package's tests expect. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Database from "better-sqlite3";
import { serveCoordinator } from "../../../coordinator/index.ts";
import { serveParticipant } from "../../../participant/index.ts";
import { loadConfig } from "../../../runtime/host/config/index.ts";
import { silentLog } from "../../../runtime/base/telemetry/logs/index.ts";
import type { PartHosts } from "../../../runtime/base/values/index.ts";
import { isMissing, startServer } from "../../support/database-servers.ts";

const TABLES = [
  "CREATE TABLE account (id int PRIMARY KEY, balance bigint)",
  "INSERT INTO account VALUES (1, 100), (2, 100)",
  "CREATE TABLE sale (id text PRIMARY KEY, level text DEFAULT current_setting('transaction_isolation'))",
];

const SQLITE_TABLES = `
  CREATE TABLE sale (id text PRIMARY KEY);
  CREATE VIRTUAL TABLE search USING fts5(body);
  CREATE TABLE sale_line (id integer PRIMARY KEY, sale text REFERENCES sale ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED)`;
/** The participants on SQLite, each with its setting for foreign keys. */
const FILES = { shop: "on", kiosk: "off" };

const MYSQL_TABLES = [
  "CREATE TABLE account (id int PRIMARY KEY, balance bigint)",
  "CREATE TABLE sale (id varchar(100) PRIMARY KEY)",
  "CREATE TABLE visit (id int PRIMARY KEY) ENGINE = MyISAM",
];
/** The participants on MySQL, each with its setting for parts. */
const ON_MYSQL = { market: { parts: "allowed" }, bazaar: {} };

const folder = mkdtempSync(join(tmpdir(), "nemcon-python-"));
const log = silentLog();
const sourcesOf = (node: string, flags: Record<string, string>) => ({
  file: null,
  environment: {},
  flags: { node, directory: join(folder, node), listen: "127.0.0.1:0", ...flags },
});

const [server, mysql, mariadb] = await Promise.all([
  startServer("postgres"),
  ...(["mysql", "mariadb"] as const).map(async (kind) => (isMissing(kind) ? null : await startServer(kind))),
]);
const partHosts: PartHosts = new Map();
const coordinator = await serveCoordinator(loadConfig("coordinator", sourcesOf("c", { "times.voteMs": "20000" })), {
  log,
  partHosts,
});
const running: { close(): Promise<unknown> }[] = [coordinator];
try {
  for (const node of ["stock", "orders"]) {
    await server.create(node, ...TABLES);
    const sources = sourcesOf(node, { database: server.urlOf(node), coordinators: coordinator.address });
    running.push(await serveParticipant(loadConfig("participant", sources), { log }));
  }
  for (const [node, foreignKeys] of Object.entries(FILES)) {
    const database = join(folder, `${node}.db`);
    new Database(database).exec(SQLITE_TABLES).close();
    const flags = {
      node,
      database,
      foreignKeys,
      parts: "allowed",
      listen: "127.0.0.1:0",
      coordinators: coordinator.address,
    };
    const config = loadConfig("participant", { file: null, environment: {}, flags });
    running.push(await serveParticipant(config, { log, partHosts }));
  }
  for (const [node, flags] of Object.entries(ON_MYSQL)) {
    if (!mysql) break;
    await mysql.create(node, ...MYSQL_TABLES);
    const sources = sourcesOf(node, { database: mysql.urlOf(node), coordinators: coordinator.address, ...flags });
    running.push(await serveParticipant(loadConfig("participant", sources), { log }));
  }
  const env = {
    ...process.env,
    SQLITE_FOLDER: folder,
    DATABASE_URL: server.urlOf("stock"),
    MYSQL_URL: mysql?.urlOf("market"),
    MARIADB_URL: mariadb?.urlOf("mysql"),
    NEMCON_URL: `http://${coordinator.address}`,
    NEMCON_PARTICIPANT: "orders",
  };
  const [program = "", ...rest] = process.argv.slice(2);
  const child = spawn(program, rest, { env, stdio: "inherit" });
  await once(child, "close");
  process.exitCode = child.exitCode ?? 1;
} finally {
  await Promise.all(running.map((each) => each.close()));
  await Promise.all([server.close(), mysql?.close(), mariadb?.close()]);
  rmSync(folder, { recursive: true, force: true });
}
