/** The PostgreSQL in which the coordinators of a comparison share their journals. */

import { existsSync, rmSync } from "node:fs";
import { loadDriver } from "../../runtime/drivers/index.ts";
import { NemconError } from "../../runtime/errors/index.ts";
import { freePorts } from "../../runtime/process/index.ts";
import { PostgresProcess, postgresPrograms } from "../bench/postgres/server.ts";
import type { LinkProxies } from "../cluster/index.ts";
import { SHARED_2PC } from "./contenders.ts";

/** Its name in the network that faults cut. */
export const STORE = "postgres";

const REMOVALS = 5;

/** @returns the folder with PostgreSQL's programs @throws NemconError DATABASE_UNUSABLE if server or driver is missing */
export async function requirePostgres(): Promise<string> {
  const programs = postgresPrograms();
  if (programs === null)
    throw new NemconError(
      "DATABASE_UNUSABLE",
      `${SHARED_2PC} starts a PostgreSQL server of its own, and initdb is not on the PATH. Install the server, such as by apt install postgresql, or leave ${SHARED_2PC} out.`,
    );
  await loadDriver("pg", () => import("pg"));
  return programs;
}

export class SharedStore {
  private readonly server: PostgresProcess;

  private constructor(server: PostgresProcess) {
    this.server = server;
    process.once("exit", this.release);
  }

  /** @param parent the folder in which its own is made @throws NemconError DATABASE_UNUSABLE */
  static async start(parent: string): Promise<SharedStore> {
    const [port = 0] = await freePorts(1);
    const store = new SharedStore(new PostgresProcess(await requirePostgres(), port, parent));
    try {
      await store.server.start();
    } catch (cause) {
      await store.close();
      const message = `PostgreSQL could not be started: ${(cause as Error).message.trim()} As root the comparison runs it as the user nobody, who has to be able to enter --directory.`;
      throw new NemconError("DATABASE_UNUSABLE", message, { cause });
    }
    return store;
  }

  /** @returns by coordinator, an address of the store that leads through the network of `proxies` */
  async addressesFor(coordinators: readonly string[], proxies: LinkProxies): Promise<ReadonlyMap<string, string>> {
    const addresses = new Map<string, string>();
    for (const name of coordinators) {
      const url = new URL(this.server.url);
      url.host = await proxies.tunnel(name, STORE, url.host);
      addresses.set(name, url.href);
    }
    return addresses;
  }

  /** For a process that ends at once: PostgreSQL would outlive it. */
  private readonly release = (): void => {
    void this.server.stop();
    // A removal stops at a file that the server has just deleted itself.
    for (let tries = 0; tries < REMOVALS && existsSync(this.server.directory); tries += 1)
      rmSync(this.server.directory, { recursive: true, force: true, maxRetries: 20, retryDelay: 50 });
  };

  async close(): Promise<void> {
    await this.server.close();
    process.off("exit", this.release);
  }
}
