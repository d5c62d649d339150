/** Real database servers for tests. Where one is not installed its tests are skipped, and fail in CI. */

import { execFile, execFileSync, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statfsSync, statSync } from "node:fs";
import { rename } from "node:fs/promises";
import { tmpdir, userInfo } from "node:os";
import { basename, delimiter, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { createConnection } from "mariadb";
import { Client } from "pg";
import { freePorts } from "../../runtime/host/process/ports.ts";
import { PostgresProcess, postgresPrograms } from "../../lab/bench/databases/postgres-server.ts";
import { condaPrograms } from "./conda.ts";
import { inCi, inSoak } from "./counts.ts";

/** One of each dialect. */
export const serverKinds = ["postgres", "mariadb"] as const;
/** postgres is Debian's, and newest-postgres that of conda-forge. */
export const allServerKinds = [...serverKinds, "mysql", "newest-postgres"] as const;
/** mysql is 8.4. newest-mysql is conda-forge's MySQL 9, on which only the contract runs. */
export type ServerKind = (typeof allServerKinds)[number] | "newest-mysql";

export const isPostgres = (kind: ServerKind): boolean => kind.endsWith("postgres");
const isMysql = (kind: ServerKind): boolean => kind.endsWith("mysql");
type Settings = Readonly<Record<string, string | number | null>>;

export interface DatabaseServer {
  readonly port: number;
  /** The folder with its data. MariaDB and MySQL have their socket there, as `socket`. */
  readonly directory: string;
  /** @param account `user` or `user:password`; default: the administrator */
  urlOf(database: string, account?: string): string;
  /** Runs statements as the server's administrator. @returns the rows of the last one, each value as text */
  sql(database: string, ...statements: readonly string[]): Promise<string[][]>;
  create(database: string, ...statements: readonly string[]): Promise<void>;
  /** The names of all prepared transactions. */
  prepared(): Promise<string[]>;
  endByHand(database: string, name: string, how: "COMMIT" | "ROLLBACK"): Promise<unknown>;
  start(): Promise<void>;
  /** SIGKILL, to each of its processes. */
  kill(): Promise<void>;
  close(): Promise<void>;
}

const mariadbd = [...(process.env["PATH"] ?? "").split(delimiter), "/usr/sbin"]
  .map((folder) => join(folder, "mariadbd"))
  .find((file) => existsSync(file));

const MEMORY = "/dev/shm";
const ROOM_BYTES = 4 * 2 ** 30;

/**
 * Where a server's data goes: into memory if there is room, since to make and force its files takes a sixth of a test's
 * time. A server that is killed finds there what it would find on a disk. The soak keeps the timing of a disk.
 */
function dataFolder(): string {
  const mayUseMemory = !inSoak && existsSync(MEMORY);
  if (!mayUseMemory) return tmpdir();
  const { bavail, bsize } = statfsSync(MEMORY);
  return bavail * bsize >= ROOM_BYTES ? MEMORY : tmpdir();
}

/** Whether tests that need such a server have to be skipped. */
export function isMissing(kind: ServerKind): boolean {
  return !inCi && programsOf(kind) === null;
}

function programsOf(kind: ServerKind): string | null {
  if (kind === "mariadb") return mariadbd === undefined ? null : dirname(mariadbd);
  const folders = { mysql: "mysql-server", "newest-mysql": "mysql-server-9", "newest-postgres": "postgresql" } as const;
  return kind === "postgres" ? postgresPrograms() : condaPrograms(folders[kind]);
}

/** @param settings as the server takes them on its command line */
export async function startServer(kind: ServerKind, settings: Settings = {}): Promise<DatabaseServer> {
  const programs = programsOf(kind);
  if (programs === null) throw new Error(`The server ${kind} is not installed. bash .ci/run installs it.`);
  const [port = 0] = await freePorts(1);
  const parts = await (isPostgres(kind) ? postgres(programs, port, settings) : mariadb(kind, programs, port, settings));
  await parts.start();
  return {
    ...parts,
    create: async (database, ...statements) => {
      await parts.sql("", `CREATE DATABASE ${database}`);
      await parts.sql(database, ...statements);
    },
  };
}

const asText = (rows: readonly (readonly unknown[])[]): string[][] => rows.map((row) => row.map(String));

async function postgres(programs: string, port: number, settings: Settings): Promise<Omit<DatabaseServer, "create">> {
  const server = new PostgresProcess(programs, port, dataFolder());
  await fillData(join(programs, "postgres"), server.directory, () => server.initialize());
  const urlOf = (database: string, account = "postgres"): string =>
    `postgres://${account}@127.0.0.1:${port}/${database}`;
  const sql: DatabaseServer["sql"] = async (database, ...statements) => {
    const client = new Client(urlOf(database)).on("error", () => undefined);
    await client.connect();
    try {
      let rows: unknown[][] = [];
      for (const text of statements) ({ rows } = await client.query({ text, rowMode: "array" }));
      return asText(rows);
    } finally {
      await client.end();
    }
  };
  return {
    port,
    directory: server.directory,
    urlOf,
    sql,
    prepared: async () => (await sql("", "SELECT gid FROM pg_prepared_xacts")).flat(),
    endByHand: (database, name, how) => sql(database, `${how} PREPARED '${name}'`),
    // Shared memory in the data folder goes with that folder, also after a kill.
    start: () => server.start({ dynamic_shared_memory_type: "mmap", ...settings }),
    kill: async () => {
      if (server.pid === 0) return;
      // Stopped first, so that it starts no new processes and its children keep their numbers.
      process.kill(server.pid, "SIGSTOP");
      const all = execFileSync("ps", ["-A", "-o", "pid=", "-o", "ppid="], { encoding: "utf8" });
      for (const [, pid, parent] of all.matchAll(/(\d+) +(\d+)/g))
        if (Number(parent) === server.pid) process.kill(Number(pid), "SIGKILL");
      await server.stop("SIGKILL");
      await removeSharedMemory(server.directory);
    },
    close: () => server.close(),
  };
}

const run = promisify(execFile);

/** A killed PostgreSQL leaves a System V segment, whose key and id are in the seventh line of its lock file. */
async function removeSharedMemory(directory: string): Promise<void> {
  const lockFile = join(directory, "postmaster.pid");
  const id = existsSync(lockFile) && readFileSync(lockFile, "utf8").split("\n")[6]?.trim().split(/ +/)[1];
  if (id) await run("ipcrm", ["-m", id]).catch(() => undefined);
}

function optionsFor(kind: ServerKind, directory: string): string[] {
  const log = isMysql(kind) ? ["--innodb-redo-log-capacity=8M", "--mysqlx=OFF"] : ["--innodb-log-file-size=16M"];
  return ["--no-defaults", `--datadir=${directory}`, `--tmpdir=${tmpdir()}`, `--user=${userInfo().username}`, ...log];
}

const EMPTY_FOLDERS = fileURLToPath(new URL("../../node_modules/.cache/empty-servers/", import.meta.url));

/** A new data folder takes three times the CPU time of a start, so the first one of each installed server is kept, and copied. */
async function fillData(program: string, directory: string, initialize: () => Promise<unknown>): Promise<void> {
  const { ino, mtimeMs } = statSync(program);
  const kept = join(EMPTY_FOLDERS, `${basename(program)}-${ino}-${mtimeMs}-${userInfo().uid}`);
  // Unlike Node's own copy, this keeps the files' owner, who is not root for PostgreSQL.
  const copy = (from: string, to: string) => run("cp", ["-Rp", `${from}/.`, to]);
  if (existsSync(kept)) return void (await copy(kept, directory));
  await initialize();
  mkdirSync(EMPTY_FOLDERS, { recursive: true });
  const own = mkdtempSync(`${kept}-`);
  await copy(directory, own);
  // Another worker may have been first.
  await rename(own, kept).catch(() => rmSync(own, { recursive: true }));
}

/** MariaDB lets no other session end a branch that still has its own. */
export async function endBranchSessions(server: Pick<DatabaseServer, "sql">, database: string): Promise<void> {
  // The server renews this table only after a pause of a tenth of a second.
  const sessions = (condition: string) =>
    server.sql(
      database,
      "DO SLEEP(0.11)",
      `SELECT trx_mysql_thread_id FROM information_schema.innodb_trx WHERE ${condition}`,
    );
  const idle =
    "SELECT id FROM information_schema.processlist WHERE db = DATABASE() AND coalesce(info, 'SELECT 1') = 'SELECT 1'";
  for (const [id] of await sessions(`trx_rows_modified > 0 AND trx_mysql_thread_id IN (${idle})`)) {
    await server.sql("", `KILL CONNECTION ${id}`).catch(() => undefined);
    while ((await sessions(`trx_mysql_thread_id = ${id}`)).length > 0);
  }
}

async function mariadb(
  kind: ServerKind,
  programs: string,
  port: number,
  settings: Settings,
): Promise<Omit<DatabaseServer, "create">> {
  const directory = mkdtempSync(join(dataFolder(), `nemcon-${kind}-`));
  const program = join(programs, isMysql(kind) ? "mysqld" : "mariadbd");
  const common = [...optionsFor(kind, directory), `--tmpdir=${directory}`];
  const installing = ["--auth-root-authentication-method=normal", "--skip-test-db", "--skip-name-resolve"];
  await fillData(program, directory, () =>
    isMysql(kind)
      ? run(program, [...optionsFor(kind, directory), "--initialize-insecure"])
      : run("mariadb-install-db", [...common, ...installing]),
  );
  // A replica needs another identity than its source, and both are copies of one folder.
  rmSync(join(directory, "auto.cnf"), { force: true });
  let child: ChildProcess | null = null;
  const sql: DatabaseServer["sql"] = async (database, ...statements) => {
    const connection = await createConnection({
      host: "127.0.0.1",
      port,
      user: "root",
      database,
      rowsAsArray: true,
      connectTimeout: 10_000,
    });
    connection.on("error", () => undefined);
    try {
      let rows: unknown = [];
      for (const text of statements) rows = await connection.query(text);
      return Array.isArray(rows) ? asText(rows as unknown[][]) : [];
    } finally {
      await connection.end();
    }
  };
  const kill = async (): Promise<void> => {
    if (child?.kill("SIGKILL") === true) await once(child, "close");
    child = null;
  };
  return {
    port,
    directory,
    urlOf: (database, account = "root") => `${kind.replace("newest-", "")}://${account}@127.0.0.1:${port}/${database}`,
    sql,
    prepared: async () => (await sql("", "XA RECOVER")).map((row) => row[3] ?? ""),
    endByHand: async (database, name, how) => {
      if (kind === "mariadb") await endBranchSessions({ sql }, database);
      return sql(database, `XA ${how} '${name.slice(0, 64)}', '${name.slice(64)}'`);
    },
    start: () =>
      new Promise((resolve, reject) => {
        const network = [
          `--port=${port}`,
          "--bind-address=127.0.0.1",
          `--socket=${join(directory, "socket")}`,
          // MySQL's administrator is root@localhost only.
          ...(isMysql(kind) ? [] : ["--skip-name-resolve"]),
          ...Object.entries(settings).map(([name, value]) => `--${name}=${value}`),
        ];
        child = spawn(program, [...common, ...network], { stdio: ["ignore", "ignore", "pipe"] });
        let said = "";
        child.stderr?.setEncoding("utf8").on("data", (text: string) => {
          said = said.slice(-2_000) + text;
          if (said.includes("ready for connections")) resolve();
        });
        child.once("error", reject).once("close", () => reject(new Error(`${kind} did not start: ${said}`)));
      }),
    kill,
    close: async () => {
      await kill();
      rmSync(directory, { recursive: true, force: true });
    },
  };
}
