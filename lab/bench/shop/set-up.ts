/** The shop's two databases, each on a server of its own, and the usual nemcon for them. */

import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { connect } from "../../../node/client/index.ts";
import type { BenchDatabase, BenchDialect } from "../databases/connection.ts";
import { createDatabase } from "../databases/servers.ts";
import type { RunningWay } from "../harness/case.ts";
import type { Stage } from "../harness/stage.ts";
import { answerOf } from "../harness/tally.ts";
import type { StartedServer } from "../processes/processes.ts";
import { closeBooks } from "./books.ts";
import { accountsSchema, ENTRIES, SHOP_SERVICES, type ShopServiceName } from "./order.ts";

export type ShopAddresses = Readonly<Record<ShopServiceName, string>>;

export interface ShopData extends Pick<RunningWay, "check"> {
  readonly addresses: ShopAddresses;
}

/** An order without a row has aborted. Rows are never deleted, which favours manual two-phase commit. */
export const DECISIONS = "CREATE TABLE decision (number int PRIMARY KEY)";

const REACHED_WITHIN_MS = 60_000;
const POLL_MS = 20;

/** @param tables further ones, in both databases */
export async function createShop(
  stage: Stage,
  kind: BenchDialect,
  name: string,
  tables: readonly string[] = [],
): Promise<ShopData> {
  const schema = [...accountsSchema(stage.plan.workload.records, kind), ENTRIES, ...tables];
  const create = (server: number): Promise<BenchDatabase> => createDatabase(stage, kind, server, name, schema);
  const [orders, stock] = await Promise.all([create(0), create(1)]);
  return {
    addresses: { orders: orders.address, stock: stock.address },
    check: (told, { size }) => closeBooks([orders, stock], told, size),
  };
}

/** The flags of any server. Clusters that share a database server need different names. */
export function serverFlags({ plan }: Stage, cluster: string, name = cluster): string[] {
  return ["--listen", "127.0.0.1:0", "--cluster", cluster, "--directory", join(plan.directory, name)];
}

/** One process of `nemcon serve`, with its default settings and its journals on the local disk. */
export async function startServe(stage: Stage, name: string, addresses: ShopAddresses): Promise<StartedServer> {
  const named = Object.entries(addresses).map(([participant, address]) => `${participant}=${address}`);
  const server = await stage.processes.server(`${name}-serve`, ["serve", ...named, ...serverFlags(stage, name)]);
  await reach(server.address, SHOP_SERVICES);
  return { ...server, name: "nemcon" };
}

/** Waits until a coordinator commits at these participants, which it does not know before they have linked. */
export async function reach(address: string, participants: readonly string[]): Promise<void> {
  const branches = participants.map((participant) => ({ participant, operations: [{ sql: "SELECT 1" }] }));
  const client = connect(address);
  try {
    // The pause must not keep a run alive that was stopped.
    for (const endMs = performance.now() + REACHED_WITHIN_MS; ; await pause(POLL_MS, null, { ref: false })) {
      const { kind, reason } = await answerOf(client.submit({ branches }));
      if (kind === "committed") return;
      if (performance.now() > endMs) throw new Error(`no transaction commits at ${address}: ${reason ?? kind}`);
    }
  } finally {
    client.close();
  }
}
