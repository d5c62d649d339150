/** A PostgreSQL server that a comparison starts, and that never outlives it. */

import { existsSync, renameSync, rmSync } from "node:fs";
import { loadDriver } from "../../../runtime/databases/drivers/index.ts";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import { PostgresProcess, postgresPrograms } from "../../bench/databases/postgres-server.ts";

const REMOVALS = 5;

/**
 * @param option what needs the server, as the user has written it
 * @returns the folder with PostgreSQL's programs
 * @throws NemconError DATABASE_UNUSABLE if server or driver is missing
 */
export async function requirePostgres(option: string): Promise<string> {
  const programs = postgresPrograms();
  if (programs === null)
    throw new NemconError(
      "DATABASE_UNUSABLE",
      `${option} starts a PostgreSQL server of its own, and initdb is not on the PATH. Install the server, such as by apt install postgresql, or leave ${option} out.`,
    );
  await loadDriver("pg", () => import("pg"));
  return programs;
}

export class ComparedPostgres {
  readonly url: string;
  private readonly server: PostgresProcess;

  /** @param parent the folder in which its own is made */
  constructor(programs: string, port: number, parent: string) {
    this.server = new PostgresProcess(programs, port, parent);
    this.url = this.server.url;
    process.once("exit", this.release);
  }

  /** @throws NemconError DATABASE_UNUSABLE */
  async start(settings: { readonly port?: number } = {}): Promise<void> {
    try {
      await this.server.start(settings);
    } catch (cause) {
      const message = `PostgreSQL could not be started: ${(cause as Error).message.trim()} As root the comparison runs it as the user nobody, who has to be able to enter --directory.`;
      throw new NemconError("DATABASE_UNUSABLE", message, { cause });
    }
  }

  /** Ends all its processes without a checkpoint. */
  crash(): Promise<void> {
    return this.server.stop("SIGQUIT");
  }

  shutDown(): Promise<void> {
    return this.server.stop("SIGINT");
  }

  /** For a process that ends at once: PostgreSQL would outlive it. */
  private readonly release = (): void => {
    void this.server.stop();
    // A removal stops at a file that the server has just deleted itself.
    for (let tries = 0; tries < REMOVALS && existsSync(this.server.directory); tries += 1)
      rmSync(this.server.directory, { recursive: true, force: true, maxRetries: 20, retryDelay: 50 });
  };

  /** @param keptAt where its data moves to; null: the data is deleted */
  async close(keptAt: string | null = null): Promise<void> {
    await this.server.stop();
    if (keptAt !== null) renameSync(this.server.directory, keptAt);
    await this.server.close();
    process.off("exit", this.release);
  }
}
