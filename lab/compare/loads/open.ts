/** Makes the load of each protocol on a cluster that runs. */

import { ShopPair } from "../../bench/shop/pair.ts";
import type { ProtocolName } from "../../../protocols/index.ts";
import type { ComparedCluster } from "../cluster.ts";
import { spanOf, type CompareOptions, type Contestant } from "../plan.ts";
import { enlistedLoad } from "./enlisted.ts";
import type { ProtocolLoad } from "./load.ts";
import { submittedLoad } from "./submitted.ts";
import { Transfers } from "./transfers.ts";

export function sqliteLoads({ banks }: ComparedCluster, contestants: readonly Contestant[]): ProtocolLoad[] {
  return contestants.map(({ protocol, workload }) =>
    submittedLoad(protocol, { begin: () => workload.begin(banks), next: () => workload.next() }),
  );
}

export function postgresLoads(
  cluster: ComparedCluster,
  protocols: readonly ProtocolName[],
  options: CompareOptions,
): Promise<ProtocolLoad[]> {
  const coordinators = cluster.layout.coordinators.map(({ address }) => address);
  const open = async (protocol: ProtocolName): Promise<ProtocolLoad> => {
    const transfers = new Transfers(protocol, cluster.databases, spanOf(options), options.seed);
    if (!options.isEnlisted) return submittedLoad(protocol, transfers);
    // Each protocol has its own services, or the transactions that one blocks would fill the pools of all.
    const services = new ShopPair(cluster.services, protocol);
    await services.open(coordinators, (name) => cluster.databaseOf(name)?.urlFor(protocol) ?? "");
    return enlistedLoad(protocol, transfers, services);
  };
  return Promise.all(protocols.map(open));
}
