/** The PostgreSQL servers of a run. They and their files are gone when it ends. */

import { NemconError } from "../../../runtime/errors/index.ts";
import { freePorts } from "../../../runtime/process/index.ts";
import type { BenchRun } from "../harness/stage.ts";
import { PostgresProcess, postgresPrograms } from "../postgres/server.ts";
import { BenchDatabases } from "./connections.ts";

/** @throws NemconError DATABASE_UNUSABLE if PostgreSQL is not installed, or does not start */
export async function withServers<Result>(
  run: BenchRun,
  work: (databases: BenchDatabases) => Promise<Result>,
  count = 2,
): Promise<Result> {
  const programs = postgresPrograms();
  if (programs === null)
    throw new NemconError(
      "DATABASE_UNUSABLE",
      "The benchmark starts PostgreSQL servers of its own, and initdb is not on the PATH. Install the server, such as by apt install postgresql.",
    );
  const servers = (await freePorts(count)).map((port) => new PostgresProcess(programs, port, run.parentDirectory));
  const databases = new BenchDatabases(servers.map(({ url }) => url));
  try {
    run.progress("starting PostgreSQL");
    // One after the other: after a failure none may be still starting.
    for (const server of servers) await server.start().catch(notStarted);
    return await work(databases);
  } finally {
    await databases.close();
    await Promise.all(servers.map((server) => server.close()));
  }
}

function notStarted(cause: Error): never {
  const message = `PostgreSQL could not be started: ${cause.message.trim()} As root the benchmark runs it as the user nobody, who has to be able to enter --directory.`;
  throw new NemconError("DATABASE_UNUSABLE", message, { cause });
}
