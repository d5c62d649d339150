/** Real database servers for tests. Where one is not installed its tests are skipped, and fail in CI. */

import { execFile, execFileSync, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { delimiter, join } from "node:path";
import { promisify } from "node:util";
import { createConnection } from "mariadb";
import { Client } from "pg";
import { freePorts } from "../../cli/ports.ts";
import { PostgresProcess, postgresPrograms } from "../../lab/bench/postgres/server.ts";
import { inCi } from "./counts.ts";

export const serverKinds = ["postgres", "mariadb"] as const;
export type ServerKind = (typeof serverKinds)[number];

export interface DatabaseServer {
  urlOf(database: string): string;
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

/** Whether tests that need such a server have to be skipped. */
export function isMissing(kind: ServerKind): boolean {
  return !inCi && (kind === "postgres" ? postgresPrograms() === null : mariadbd === undefined);
}

/** @param settings of PostgreSQL */
export async function startServer(
  kind: ServerKind,
  settings: Readonly<Record<string, string | number>> = {},
): Promise<DatabaseServer> {
  const [port = 0] = await freePorts(1);
  const parts = kind === "postgres" ? postgres(port, settings) : await mariadb(port);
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

function postgres(port: number, settings: Readonly<Record<string, string | number>>): Omit<DatabaseServer, "create"> {
  const server = new PostgresProcess(postgresPrograms() ?? "", port);
  const urlOf = (database: string): string => server.url.replace(/postgres$/, database);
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
    urlOf,
    sql,
    prepared: async () => (await sql("", "SELECT gid FROM pg_prepared_xacts")).flat(),
    endByHand: (database, name, how) => sql(database, `${how} PREPARED '${name}'`),
    start: () => server.start(settings),
    kill: async () => {
      if (server.pid === 0) return;
      // Stopped first, so that it starts no new processes and its children keep their numbers.
      process.kill(server.pid, "SIGSTOP");
      const all = execFileSync("ps", ["-A", "-o", "pid=", "-o", "ppid="], { encoding: "utf8" });
      for (const [, pid, parent] of all.matchAll(/(\d+) +(\d+)/g))
        if (Number(parent) === server.pid) process.kill(Number(pid), "SIGKILL");
      await server.stop("SIGKILL");
    },
    close: () => server.close(),
  };
}

async function mariadb(port: number): Promise<Omit<DatabaseServer, "create">> {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-mariadb-"));
  const common = [
    "--no-defaults",
    `--datadir=${directory}`,
    `--tmpdir=${directory}`,
    `--user=${userInfo().username}`,
    "--innodb-log-file-size=16M",
  ];
  await promisify(execFile)("mariadb-install-db", [
    ...common,
    "--auth-root-authentication-method=normal",
    "--skip-test-db",
    "--skip-name-resolve",
  ]);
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
    urlOf: (database) => `mariadb://root@127.0.0.1:${port}/${database}`,
    sql,
    prepared: async () => (await sql("", "XA RECOVER")).map((row) => row[3] ?? ""),
    endByHand: (database, name, how) => sql(database, `XA ${how} '${name.slice(0, 64)}', '${name.slice(64)}'`),
    start: () =>
      new Promise((resolve, reject) => {
        const network = [
          `--port=${port}`,
          "--bind-address=127.0.0.1",
          `--socket=${join(directory, "socket")}`,
          "--skip-name-resolve",
        ];
        child = spawn(mariadbd ?? "mariadbd", [...common, ...network], { stdio: ["ignore", "ignore", "pipe"] });
        let said = "";
        child.stderr?.setEncoding("utf8").on("data", (text: string) => {
          said = said.slice(-2_000) + text;
          if (said.includes("ready for connections")) resolve();
        });
        child.once("error", reject).once("close", () => reject(new Error(`MariaDB did not start: ${said}`)));
      }),
    kill,
    close: async () => {
      await kill();
      rmSync(directory, { recursive: true, force: true });
    },
  };
}
