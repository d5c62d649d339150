/**
 * The servers of long-lived.test.ts, as a process that is forked with `--expose-gc`. It sends the coordinator's address,
 * answers each message of its parent, and ends with its parent.
 */

import { Cluster, participants } from "../../../integration/client/cluster.ts";
import { liveBytes } from "../../../support/processes/memory.ts";

export interface ServerOptions {
  /** How many ids a block has. */
  readonly blockIds: number;
}

export interface ServerSample {
  readonly liveBytes: number;
  /** The ids that were given out, and that may still begin a transaction. */
  readonly unusedIds: number;
  /** The transactions that are open, or hold a place in admission. */
  readonly underway: number;
}

/** The numbers of the stored orders, by participant, in ascending order. */
export type StoredOrders = readonly (readonly unknown[])[];

const { blockIds } = JSON.parse(process.argv[2] ?? "") as ServerOptions;
// The smallest journal, so that it has its full size early in a run.
const cluster = await Cluster.start({ coordinator: { "outcomes.maxBytes": String(2 ** 20) } });
const { coordinator } = cluster.coordinator;
const openBlock = coordinator.openBlock.bind(coordinator);
const blocks: ReturnType<typeof openBlock>[] = [];
coordinator.openBlock = (_count, caller) => {
  const block = openBlock(blockIds, caller);
  blocks.push(block);
  return block;
};

function sample(): ServerSample {
  return {
    liveBytes: liveBytes(),
    unusedIds: blocks.reduce((sum, block) => sum + coordinator.unusedIn(block), 0),
    underway: coordinator.runner.underway,
  };
}

async function storedOrders(): Promise<StoredOrders> {
  await cluster.settled();
  return participants.map((name) => cluster.read(name, "SELECT number FROM entry ORDER BY number").flat());
}

process.on("message", (asked: "sample" | "orders") => {
  if (asked === "sample") process.send?.(sample());
  else void storedOrders().then((orders) => process.send?.(orders));
});
process.on("disconnect", () => void cluster.close().finally(() => process.exit()));
process.send?.(cluster.coordinator.address);
