/** Starts the databases and processes of one way. Ways share only the PostgreSQL servers. */

import { accountsSchema } from "../databases/accounts.ts";
import type { BenchDatabase, BenchDatabases } from "../databases/connections.ts";
import { BenchCluster } from "../harness/cluster.ts";
import type { Stage } from "../harness/stage.ts";
import type { StartedWorker } from "../processes/processes.ts";
import { ENTRIES } from "./books.ts";
import type { ShopServicePlan } from "./service.ts";
import type { ShopCaller, ShopServiceName, ShopWay } from "./situations.ts";

export interface ShopDeployment {
  readonly way: ShopWay;
  readonly databases: readonly BenchDatabase[];
  /** The database of the journals or decisions, if they have one. */
  readonly store?: BenchDatabase;
  readonly services: ReadonlyMap<ShopCaller, StartedWorker>;
  readonly origins: readonly string[];
  /** null under manual commit. */
  readonly cluster: Pick<BenchCluster, "coordinators" | "participants" | "servers"> | null;
  /** The client process, which sends plain requests. */
  readonly load: StartedWorker;
}

export async function deploy(stage: Stage, servers: BenchDatabases, way: ShopWay): Promise<ShopDeployment> {
  const { workload, load, only } = stage;
  const schema = [...accountsSchema(workload.records), ENTRIES];
  const databases = await Promise.all([servers.create(0, way, schema), servers.create(1, way, schema)]);
  const urls = { orders: databases[0].url, stock: databases[1].url };
  const cluster = way.startsWith("manual")
    ? null
    : await BenchCluster.start(stage, { name: way === "enlisted" ? "shop" : way, databases: urls });
  await cluster?.reach();

  const hasGateway = way === "enlisted" && only.has("gateway");
  const services = await startServices(stage, { way, urls, coordinator: cluster?.address ?? null, hasGateway });
  return { way, databases, ...services, cluster, load };
}

interface ServicesPlan extends Pick<ShopServicePlan, "way" | "coordinator" | "journal"> {
  /** The address of each service's database. */
  readonly urls: Readonly<Record<ShopServiceName, string>>;
  readonly hasGateway?: boolean;
  readonly environment?: Readonly<Record<string, string>>;
  /** Returns the origin at which others reach a service. Default: its own. */
  readonly through?: (origin: string) => Promise<string>;
}

export async function startServices(
  { processes, workload }: Stage,
  { urls, hasGateway = false, environment, through, ...common }: ServicesPlan,
): Promise<Pick<ShopDeployment, "services" | "origins">> {
  const services = new Map<ShopCaller, StartedWorker>();
  const start = async (name: ShopCaller): Promise<string> => {
    const worker = processes.worker(`${name}-${common.way}`, "shop-service", environment);
    services.set(name, worker);
    const origin = await worker.call<string>("listen", null);
    return through?.(origin) ?? origin;
  };
  const [orders, stock] = await Promise.all([start("orders"), start("stock")]);
  if (hasGateway) await start("gateway");
  for (const [name, worker] of services) {
    const url = name === "stock" ? urls.stock : urls.orders;
    await worker.call("open", { ...common, origins: { orders, stock }, workload, name, url } satisfies ShopServicePlan);
  }
  return { services, origins: [orders, stock] };
}
