/** What the provider of a managed PostgreSQL does. */

import { execFile } from "node:child_process";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { onTestFinished } from "vitest";
import { PostgresProcess } from "../../../lab/bench/databases/postgres-server.ts";
import { setStandbys } from "../../support/databases/standbys.ts";
import { condaPrograms } from "../../support/conda.ts";
import { startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { follow } from "../../support/replicas/postgres.ts";

const rulesIn = (directory: string) => join(directory, "pg_hba.conf");

/** Its customers need passwords, and their role `admin` is no superuser. */
async function asManaged(server: DatabaseServer) {
  const rules = [
    "local all postgres trust",
    "host all postgres 127.0.0.1/32 trust",
    "host replication postgres 127.0.0.1/32 trust",
    "host all all 127.0.0.1/32 scram-sha-256",
  ];
  writeFileSync(rulesIn(server.directory), rules.join("\n"));
  await server.sql("", "SELECT pg_reload_conf()", "CREATE ROLE admin LOGIN CREATEDB CREATEROLE PASSWORD 'admin'");
}

/** A server with a synchronous standby. Neither allows prepared transactions yet. */
export async function managedWithStandby() {
  const asInstalled = { max_prepared_transactions: null, wal_retrieve_retry_interval: 100 };
  const [postgres, standby] = [await startServer("postgres", asInstalled), await startServer("postgres", asInstalled)];
  for (const server of [postgres, standby]) onTestFinished(() => server.close());
  await asManaged(postgres);
  await standby.kill();
  await follow(standby, postgres);
  await setStandbys(postgres, "*");
  return { postgres, standby };
}

export async function restartWith(server: DatabaseServer, setting: string, value: string) {
  await server.sql("", `ALTER SYSTEM SET ${setting} = ${value}`);
  await server.kill();
  await server.start();
}

/** Runs pg_upgrade. The newest version then serves on the same port. */
export async function upgrade({ directory, port }: DatabaseServer, programs: string) {
  const newest = condaPrograms("postgresql")!;
  const next = new PostgresProcess(newest, port);
  onTestFinished(() => next.close());
  const { uid, gid } = statSync(directory);
  const run = (folder: string, program: string, ...args: string[]) =>
    promisify(execFile)(join(folder, program), args, { uid, gid, cwd: next.directory });
  await run(programs, "pg_ctl", "stop", "-D", directory);
  const common = ["-D", next.directory, "-U", "postgres", "--no-sync"];
  await run(newest, "initdb", ...common, "-E", "UTF8", "--no-locale", "--no-data-checksums");
  await run(newest, "pg_upgrade", ...common, "-b", programs, "-d", directory);
  writeFileSync(rulesIn(next.directory), readFileSync(rulesIn(directory)));
  await next.start();
}
