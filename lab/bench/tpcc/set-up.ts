/** Fills the databases of a way, and starts its processes: a coordinator, and a participant for each site. */

import { createDatabase } from "../databases/servers.ts";
import type { RunningWay } from "../harness/case.ts";
import type { Stage } from "../harness/stage.ts";
import type { TimedProcess } from "../processes/usage.ts";
import { reach, serverFlags } from "../shop/set-up.ts";
import { inconsistencies, type TpccTold } from "./consistency.ts";
import { siteScript } from "./data.ts";
import type { TpccTarget } from "./load.ts";
import { SITES, TpccScale } from "./scale.ts";
import type { TpccWay } from "./ways.ts";

/** @param size how many times the usual items the data has */
export async function startTpcc(stage: Stage, way: TpccWay, size: number): Promise<RunningWay> {
  const { records, seed } = stage.plan.workload;
  const [name, scale] = [`${way}-${size}`, new TpccScale(size * records)];
  const sites = await Promise.all(
    SITES.map((site, server) => {
      const script = siteScript(site, scale, seed);
      if (way !== "postgres") return createDatabase(stage, "sqlite", server, name, script);
      // Only the filling session skips the checks of foreign keys. It leaves no vacuum or checkpoint to the measurement.
      const filling = ["SET session_replication_role = replica", ...script, "VACUUM", "CHECKPOINT"];
      return createDatabase(stage, "postgres", server, name, filling);
    }),
  );
  // The filling must leave nothing in SQLite's log either.
  if (way !== "postgres") for (const site of sites) await site.rows("PRAGMA wal_checkpoint(TRUNCATE)");
  const databases = Object.fromEntries(SITES.map((site, at) => [site, sites[at]?.address ?? ""]));
  const nodes = way === "plain" ? null : await startNodes(stage, name, way, databases);
  const client = stage.processes.worker(`${name}-terminals`, "tpcc");
  const target: TpccTarget = { way, databases, coordinator: nodes?.coordinator ?? null, items: scale.items, seed };
  await client.call("open", target);
  const read = async (sql: string): Promise<unknown[][]> =>
    (await Promise.all(sites.map((site) => site.rows(sql)))).flat();
  return {
    processes: [{ name: "client", pid: client.pid }, ...(nodes?.processes ?? [])],
    turn: (demand) => client.call("turn", demand),
    check: async () => inconsistencies(read, scale, await client.call<TpccTold>("told", null)),
  };
}

async function startNodes(stage: Stage, cluster: string, way: TpccWay, databases: TpccTarget["databases"]) {
  const { processes } = stage;
  const name = `${cluster}-coordinator`;
  const { pid, address } = await processes.server(name, [
    "coordinator",
    "--node",
    "coordinator",
    ...serverFlags(stage, cluster, name),
  ]);
  const start = async ([node, database]: [string, string]): Promise<TimedProcess> => {
    const own = `${cluster}-${node}`;
    if (way === "functions") {
      const worker = processes.worker(own, "tpcc-participant");
      await worker.call("serve", { cluster, node, database, listen: "127.0.0.1:0", coordinators: [address] });
      return { name: "participants", pid: worker.pid };
    }
    // The journal of a participant on SQLite is in its database.
    const place =
      way === "postgres" ? serverFlags(stage, cluster, own) : ["--listen", "127.0.0.1:0", "--cluster", cluster];
    const flags = ["--node", node, "--database", database, "--coordinators", address, ...place];
    return { name: "participants", pid: (await processes.server(own, ["participant", ...flags])).pid };
  };
  const participants = await Promise.all(Object.entries(databases).map(start));
  await reach(address, SITES);
  return { coordinator: address, processes: [{ name: "coordinator", pid }, ...participants] };
}
