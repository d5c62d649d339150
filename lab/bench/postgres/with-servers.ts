/** The PostgreSQL servers and the directory of a run. All are gone when it ends. */

import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NemconError } from "../../../runtime/errors/index.ts";
import { thisMachine } from "../machine.ts";
import type { BenchOptions, BenchReport } from "../run.ts";
import { PostgresProcess, postgresPrograms } from "./server.ts";

/** Starts a server on each port. @throws NemconError DATABASE_UNUSABLE if PostgreSQL is not installed, or does not start */
export async function withServers<Result>(
  options: Pick<BenchOptions, "directory" | "progress"> & { readonly ports: readonly number[] },
  work: (servers: readonly PostgresProcess[], directory: string) => Promise<Result>,
): Promise<Pick<BenchReport, "startedAt" | "elapsedSeconds" | "machine"> & { readonly result: Result }> {
  const programs = postgresPrograms();
  if (programs === null)
    throw new NemconError(
      "DATABASE_UNUSABLE",
      "The benchmark starts two PostgreSQL servers of its own, and initdb is not on the PATH. Install the server, such as by apt install postgresql.",
    );
  const [startedAt, beganMs, parent] = [new Date(), performance.now(), options.directory ?? tmpdir()];
  mkdirSync(parent, { recursive: true });
  const directory = mkdtempSync(join(parent, "nemcon-bench-"));
  const servers = options.ports.map((port) => new PostgresProcess(programs, port, parent));
  try {
    options.progress(1, 1, "starting PostgreSQL");
    // One after the other: after a failure none may be still starting.
    for (const server of servers) await server.start().catch(notStarted);
    const result = await work(servers, directory);
    return {
      result,
      startedAt: startedAt.toISOString(),
      elapsedSeconds: (performance.now() - beganMs) / 1_000,
      machine: thisMachine(directory),
    };
  } finally {
    await Promise.all(servers.map((server) => server.close()));
    rmSync(directory, { recursive: true, force: true });
  }
}

function notStarted(cause: Error): never {
  const message = `PostgreSQL could not be started: ${cause.message.trim()} As root the benchmark runs it as the user nobody, who has to be able to enter --directory.`;
  throw new NemconError("DATABASE_UNUSABLE", message, { cause });
}
