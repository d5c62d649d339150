/** Starts two services with their databases. The journals, or the manual decisions, have a third server. */

import { createDatabase } from "../databases/servers.ts";
import type { RunningWay } from "../harness/case.ts";
import type { Stage } from "../harness/stage.ts";
import { createShop, DECISIONS } from "../shop/set-up.ts";
import { SlowNetwork } from "./network.ts";
import { startServePair, type ServePair } from "./serve-pair.ts";
import type { ProductionServicePlan } from "./service.ts";

export interface ProductionPlan {
  readonly name: string;
  readonly isManual: boolean;
  /** Whether every connection between two processes is delayed. */
  readonly hasNetwork: boolean;
}

/** @returns the way, and its two processes of `nemcon serve` unless it is manual */
export async function startProduction(
  stage: Stage,
  { name, isManual, hasNetwork }: ProductionPlan,
): Promise<RunningWay & { readonly pair: ServePair | null }> {
  const network = new SlowNetwork();
  stage.atEnd(() => network.close());
  const through = async (address: string): Promise<string> => (hasNetwork ? network.through(address) : address);
  const [{ addresses, check }, third] = await Promise.all([
    createShop(stage, "postgres", name),
    createDatabase(stage, "postgres", 2, name, isManual ? [DECISIONS] : []),
  ]);
  const databases = { orders: await through(addresses.orders), stock: await through(addresses.stock) };
  const store = await through(third.address);
  const pair = isManual ? null : await startServePair(stage, { name, journal: store, databases, through });

  const common = { store, coordinators: pair?.address ?? null, workload: stage.plan.workload };
  const orders = stage.processes.worker(`${name}-orders`, "production", pair?.clientEnvironment);
  const stock = stage.processes.worker(`${name}-stock`, "production", pair?.clientEnvironment);
  const ofStock: ProductionServicePlan = { ...common, database: databases.stock, stock: null };
  const origin = await through(await stock.call<string>("open", ofStock));
  await orders.call("open", { ...common, database: databases.orders, stock: origin } satisfies ProductionServicePlan);
  const servers = pair === null ? [] : [pair.active, pair.standby];
  return {
    pair,
    processes: [
      { name: "orders", pid: orders.pid },
      { name: "stock", pid: stock.pid },
      ...servers.map(({ pid }) => ({ name: "nemcon", pid })),
    ],
    turn: (demand) => orders.call("turn", demand),
    check,
  };
}
