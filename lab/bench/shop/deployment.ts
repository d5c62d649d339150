/** Starts the databases and processes of one way. Ways share only the PostgreSQL servers. */

import { accountsSchema } from "../databases/accounts.ts";
import type { BenchDatabase, BenchDatabases } from "../databases/connections.ts";
import { BenchCluster } from "../harness/cluster.ts";
import type { Stage } from "../harness/stage.ts";
import type { StartedWorker } from "../processes/processes.ts";
import { ENTRIES } from "./books.ts";
import type { ShopServicePlan } from "./service.ts";
import { shopWays, type ShopCaller, type ShopWay } from "./situations.ts";

export interface ShopDeployment {
  readonly way: ShopWay;
  readonly databases: readonly BenchDatabase[];
  readonly services: ReadonlyMap<ShopCaller, StartedWorker>;
  readonly origins: readonly string[];
  /** null under manual commit. */
  readonly cluster: BenchCluster | null;
  /** The client process, which sends plain requests. */
  readonly load: StartedWorker;
}

export async function deploy(stage: Stage, servers: BenchDatabases, way: ShopWay): Promise<ShopDeployment> {
  const { processes, workload, load, only } = stage;
  const schema = [...accountsSchema(workload.records), ENTRIES];
  const databases = await Promise.all([servers.create(0, way, schema), servers.create(1, way, schema)]);
  const urls = { orders: databases[0].url, stock: databases[1].url };
  const cluster = way.startsWith("manual")
    ? null
    : await BenchCluster.start(stage, { name: way === "enlisted" ? "shop" : way, databases: urls });
  await cluster?.reach();

  const services = new Map<ShopCaller, StartedWorker>();
  const start = (name: ShopCaller): Promise<string> => {
    const worker = processes.worker(`${name}-${way}`, "shop-service");
    services.set(name, worker);
    return worker.call("listen", null);
  };
  const [orders, stock] = await Promise.all([start("orders"), start("stock")]);
  if (way === "enlisted" && only.has("gateway")) await start("gateway");
  const common = {
    ...shopWays[way],
    origins: { orders, stock },
    coordinator: cluster?.address ?? null,
    workload,
    independentCalls: way === "independent",
  };
  for (const [name, worker] of services) {
    const url = name === "stock" ? urls.stock : urls.orders;
    await worker.call("open", { ...common, name, url } satisfies ShopServicePlan);
  }
  return { way, databases, services, origins: [orders, stock], cluster, load };
}
