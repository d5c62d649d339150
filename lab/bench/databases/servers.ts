/** The database servers of a stage. Each starts at its first use, with its own defaults for forced writes. */

import { existsSync } from "node:fs";
import { userInfo } from "node:os";
import { join } from "node:path";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import { freePorts } from "../../../runtime/host/process/index.ts";
import type { Need } from "../harness/case.ts";
import { needsCommand, needsPackage } from "../harness/needs.ts";
import type { Stage } from "../harness/stage.ts";
import { openDatabase, type BenchDatabase, type BenchDialect } from "./connection.ts";
import { PostgresProcess, postgresPrograms } from "./postgres-server.ts";

/** Debian keeps these servers off the PATH of ordinary users. */
const inSbin = (name: string): string => (existsSync(`/usr/sbin/${name}`) ? `/usr/sbin/${name}` : name);
const programs = { mysql: process.env["MYSQLD"] ?? inSbin("mysqld"), mariadb: inSbin("mariadbd") };
const mariadbDriver = needsPackage("mariadb");

export const databaseNeeds: Readonly<Record<BenchDialect, readonly Need[]>> = {
  postgres: [
    needsPackage("pg"),
    () => (postgresPrograms() === null ? "install PostgreSQL's server, as by apt install postgresql" : null),
  ],
  mysql: [
    mariadbDriver,
    // MariaDB installs a program of the same name.
    needsCommand(
      [programs.mysql, "--version"],
      "install MySQL's server, and name its mysqld in MYSQLD",
      /^(?!.*MariaDB)/,
    ),
  ],
  mariadb: [
    mariadbDriver,
    needsCommand([programs.mariadb, "--version"], "install MariaDB's server, as by apt install mariadb-server"),
  ],
  sqlite: [],
};

/** @param server databases with the same number share a server */
export async function createDatabase(
  stage: Stage,
  kind: BenchDialect,
  server: number,
  name: string,
  schema: readonly string[],
): Promise<BenchDatabase> {
  if (kind === "sqlite") {
    const database = await open(stage, join(stage.plan.directory, `${name}-${server}.db`));
    await database.commit(schema.map((sql) => ({ sql })));
    return database;
  }
  const administrator = await stage.once(`${kind} ${server}`, async () =>
    open(stage, await (kind === "postgres" ? startPostgres(stage) : startMariadb(stage, kind, server))),
  );
  const identifier = name.replaceAll("-", "_");
  await administrator.rows(`CREATE DATABASE ${identifier}`);
  const database = await open(stage, new URL(identifier, administrator.address).href);
  for (const sql of schema) await database.rows(sql);
  return database;
}

function open(stage: Stage, address: string): Promise<BenchDatabase> {
  stage.atEnd(async () => (await opened).close());
  const opened = openDatabase(address);
  return opened;
}

async function startPostgres(stage: Stage): Promise<string> {
  const [port = 0] = await freePorts(1);
  // A server that is still starting would survive its end.
  stage.atEnd(() => started.catch(() => undefined).then(() => server.close()));
  const server = new PostgresProcess(postgresPrograms() ?? "", port, stage.plan.parentDirectory);
  const started = server.start();
  await started.catch((cause: Error) => {
    const message = `PostgreSQL could not be started: ${cause.message.trim()} As root the benchmark runs it as the user nobody, who has to be able to enter --directory.`;
    throw new NemconError("DATABASE_UNUSABLE", message, { cause });
  });
  stage.servers.push({ name: "databases", pid: server.pid });
  return server.url;
}

async function startMariadb(stage: Stage, kind: "mysql" | "mariadb", server: number): Promise<string> {
  const [port = 0] = await freePorts(1);
  const name = `${kind}-server-${server}`;
  const data = join(stage.plan.directory, name);
  const common = ["--no-defaults", `--datadir=${data}`, `--user=${userInfo().username}`];
  const own = kind === "mysql" ? ["--mysqlx=OFF"] : ["--skip-name-resolve"];
  const install =
    kind === "mysql"
      ? [programs.mysql, ...common, "--initialize-insecure"]
      : ["mariadb-install-db", ...common, "--auth-root-authentication-method=normal", "--skip-test-db"];
  await stage.processes.command(name, [...install, ...own]);
  const addresses = [`--port=${port}`, "--bind-address=127.0.0.1", "--socket=socket"];
  const pid = await stage.processes.program(name, [programs[kind], ...common, ...own, ...addresses], [port]);
  stage.servers.push({ name: "databases", pid });
  return `${kind}://root@127.0.0.1:${port}/mysql`;
}
