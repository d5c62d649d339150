/** Fills the databases of a way, and starts its processes. */

import { join } from "node:path";
import Database from "better-sqlite3";
import type { BenchDatabases } from "../databases/connections.ts";
import { BenchCluster } from "../harness/cluster.ts";
import type { Stage } from "../harness/stage.ts";
import type { StartedWorker } from "../processes/processes.ts";
import type { TpccTarget } from "./load.ts";
import type { TpccWay } from "./parts.ts";
import { SITES } from "./scale.ts";
import type { TpccRows } from "./transactions.ts";

interface SiteDatabase {
  readonly address: string;
  read(sql: string): Promise<TpccRows>;
}

export interface TpccDeployment {
  readonly target: TpccTarget;
  readonly client: StartedWorker;
  /** Reads all sites, without nemcon. */
  readonly read: (sql: string) => Promise<TpccRows>;
}

/** @param scripts what fills each site @param postgres null: the way runs on SQLite */
export async function deploy(
  stage: Stage,
  way: TpccWay,
  scripts: readonly (readonly string[])[],
  postgres: BenchDatabases | null,
): Promise<TpccDeployment> {
  // Each way needs a client process of its own. The report shows the profile of `stage.load` as that of the client.
  const client = stage.only.size === 1 ? stage.load : stage.processes.worker(`terminals-${way}`, "tpcc");
  const sites = await Promise.all(
    scripts.map(async (script, at) =>
      postgres === null
        ? sqliteSite(join(stage.directory, `${way}-${at}.db`), script)
        : postgresSite(postgres, at, script),
    ),
  );
  const databases = Object.fromEntries(SITES.map((site, at) => [site, sites[at]?.address ?? ""]));
  const nodes = way === "plain" ? { coordinator: null, servers: [] } : await startNodes(stage, way, databases);
  return {
    target: { way, databases, ...nodes },
    client,
    read: async (sql) => (await Promise.all(sites.map((site) => site.read(sql)))).flat(),
  };
}

function sqliteSite(file: string, script: readonly string[]): SiteDatabase {
  new Database(file).exec(`BEGIN; ${script.join(";")}; COMMIT; PRAGMA journal_mode = WAL`).close();
  return {
    address: file,
    read: async (sql) => {
      const database = new Database(file, { readonly: true });
      try {
        return database.prepare(sql).raw().all() as TpccRows;
      } finally {
        database.close();
      }
    },
  };
}

async function postgresSite(servers: BenchDatabases, at: number, script: readonly string[]): Promise<SiteDatabase> {
  // Only the filling session skips the checks of foreign keys. It leaves no vacuum or checkpoint to the measurement.
  const filling = ["SET session_replication_role = replica", ...script, "VACUUM", "CHECKPOINT"];
  const database = await servers.create(at, "tpcc", filling);
  return { address: database.url, read: async (sql) => (await database.rows(sql)).map(Object.values) };
}

async function startNodes(
  stage: Stage,
  way: TpccWay,
  databases: TpccTarget["databases"],
): Promise<Pick<TpccTarget, "coordinator" | "servers">> {
  const hasFunctions = way === "functions";
  const cluster = await BenchCluster.start(stage, { name: way, databases: hasFunctions ? {} : databases });
  const withFunctions = Object.entries(hasFunctions ? databases : {}).map(async ([node, database]) => {
    const worker = stage.processes.worker(node, "tpcc-participant");
    await worker.call("serve", { node, database, listen: "127.0.0.1:0", coordinators: [cluster.address] });
    return { name: node, pid: worker.pid };
  });
  const servers = [...cluster.servers, ...(await Promise.all(withFunctions))];
  await cluster.reach({}, [...SITES]);
  return { coordinator: cluster.address, servers };
}
