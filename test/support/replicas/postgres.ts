/** A PostgreSQL with a synchronous standby, which a test can fail over to. It ends with the test. */

import { execFile, execFileSync } from "node:child_process";
import { chmodSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { onTestFinished } from "vitest";
import { startServer, type DatabaseServer } from "../database-servers.ts";
import { eventually } from "../processes/processes.ts";

const programsOf = async (server: DatabaseServer): Promise<string> =>
  String(await server.sql("", "SELECT setting FROM pg_config WHERE name = 'BINDIR'"));

const waitFor = (server: DatabaseServer, standbys: "*" | "") =>
  server.sql("", `ALTER SYSTEM SET synchronous_standby_names = '${standbys}'`, "SELECT pg_reload_conf()");

export async function copyByDump(server: DatabaseServer, from: string, to: string): Promise<void> {
  const programs = await programsOf(server);
  const input = execFileSync(join(programs, "pg_dump"), ["-Fc", server.urlOf(from)]);
  execFileSync(join(programs, "pg_restore"), ["-d", server.urlOf(to)], { input });
}

/** Makes a server that is down a standby of another one. */
export async function follow(standby: DatabaseServer, primary: DatabaseServer): Promise<void> {
  const programs = await programsOf(primary);
  const { uid, gid } = statSync(standby.directory);
  rmSync(standby.directory, { recursive: true });
  const args = ["-d", primary.urlOf(""), "-D", standby.directory, "-R", "-c", "fast", "--no-sync"];
  await promisify(execFile)(join(programs, "pg_basebackup"), args, {
    uid,
    gid,
    cwd: "/",
    env: { HOME: "/" },
  });
  chmodSync(standby.directory, 0o700);
  await standby.start();
  const streams = "SELECT FROM pg_stat_replication WHERE state = 'streaming'";
  await eventually("the standby follows", async () => (await primary.sql("", streams)).length > 0);
}

export async function primaryAndStandby({ isSynchronous = true } = {}) {
  const servers = await Promise.all([startServer("postgres"), startServer("postgres")]);
  onTestFinished(async () => void (await Promise.all(servers.map((server) => server.close()))));
  await servers[1].kill();
  await follow(servers[1], servers[0]);
  for (const server of isSynchronous ? servers : []) await waitFor(server, "*");
  return {
    get primary() {
      return servers[0];
    },
    get standby() {
      return servers[1];
    },
    /** The old primary keeps its connections and answers reads until `meanwhile` is over. It commits nothing. */
    async failOverBesideOldPrimary(meanwhile: () => Promise<void>): Promise<void> {
      await waitFor(servers[1], "");
      await servers[1].sql("", "SELECT pg_promote()");
      servers.reverse();
      await meanwhile();
      await servers[1].kill();
      await waitFor(servers[0], "*");
      await follow(servers[1], servers[0]);
    },
    /** The new primary lacks all that the old one has confirmed during `write`, and gets no standby. */
    async failOverWithout<Written>(write: () => Promise<Written>): Promise<Written> {
      await servers[1].sql("", "SELECT pg_promote()");
      for (const server of servers) await waitFor(server, "");
      const written = await write();
      await servers[0].kill();
      servers.reverse();
      return written;
    },
    /** Commits wait until the killed server is the new standby. */
    async failOver(): Promise<void> {
      await servers[0].kill();
      await servers[1].sql("", "SELECT pg_promote()");
      servers.reverse();
      await follow(servers[1], servers[0]);
    },
  };
}
