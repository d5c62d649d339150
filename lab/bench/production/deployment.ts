/** Starts the databases and processes of one way. The journals, or the manual decisions, have a third server. */

import { accountsSchema } from "../databases/accounts.ts";
import type { BenchDatabases } from "../databases/connections.ts";
import { startServePair } from "../harness/serve-pair.ts";
import type { Stage } from "../harness/stage.ts";
import { ENTRIES } from "../shop/books.ts";
import { startServices, type ShopDeployment } from "../shop/deployment.ts";
import { DECISIONS } from "../shop/manual.ts";
import type { SlowNetwork } from "./network.ts";
import type { ProductionWay } from "./situations.ts";

/** @param network null: the processes connect directly */
export async function deployProduction(
  stage: Stage,
  servers: BenchDatabases,
  way: ProductionWay,
  network: SlowNetwork | null,
): Promise<ShopDeployment> {
  const name = network === null ? way : `${way}-network`;
  const through = async (address: string): Promise<string> => network?.through(address) ?? address;
  const schema = [...accountsSchema(stage.workload.records), ENTRIES];
  const databases = await Promise.all([servers.create(0, name, schema), servers.create(1, name, schema)]);
  const store = await servers.create(2, name, way === "fair" ? [DECISIONS] : []);
  const urls = { orders: await through(databases[0].url), stock: await through(databases[1].url) };
  const journal = await through(store.url);
  const pair = way === "fair" ? null : await startServePair(stage, { name, journal, databases: urls, through });
  const services = await startServices(stage, {
    way,
    urls,
    journal,
    through,
    coordinator: pair?.address ?? null,
    environment: pair?.clientEnvironment ?? {},
  });
  const processes = pair === null ? [] : [pair.active, pair.standby];
  const cluster = { coordinators: processes, participants: [], servers: processes };
  return { way, databases, store, ...services, cluster, load: stage.load };
}
