/** Public API of `nemcon/testing`. */

import { VirtualCluster, type SimulatedCluster, type SimulatedClusterOptions } from "./cluster.ts";
import { runAtEveryCrash } from "./crashes.ts";
import type { TestCluster } from "./fixture/cluster.ts";
import type { TestClusterOptions } from "./fixture/options.ts";

/**
 * Starts a real cluster in this process, for the tests of enlisted services (docs/use/testing.md). Call its `close` when
 * the tests are over.
 *
 * @throws NemconError INVALID_REQUEST, DATABASE_UNUSABLE
 */
export async function testCluster(options: TestClusterOptions): Promise<TestCluster> {
  return (await import("./fixture/cluster.ts")).openTestCluster(options);
}

/**
 * Creates a simulated cluster in virtual time, for tests (docs/use/testing.md). Call its `close` when the test is over.
 *
 * @throws NemconError INVALID_REQUEST; an SqliteError if a schema is wrong
 */
export async function simulatedCluster(options: SimulatedClusterOptions): Promise<SimulatedCluster> {
  const cluster = new VirtualCluster(options);
  // Gives the nodes time to link to each other.
  await cluster.run(100);
  return cluster;
}

/**
 * Runs a test once without faults, and then twice for each write to disk that it caused: the node that writes is killed
 * just before the write is durable, or right after it, and is started again.
 *
 * @param test must open its cluster by the function that it is given. The cluster is closed automatically
 * @throws what the test throws, with the crash that made it fail; Error if a crash never happens
 */
export function atEveryCrash(test: (open: typeof simulatedCluster) => Promise<void>): Promise<void> {
  return runAtEveryCrash(simulatedCluster, test);
}

export type { TestCluster, TestClusterOptions };
export type {
  Delivery,
  KilledAt,
  KillOptions,
  SentMessage,
  SimulatedCluster,
  SimulatedClusterOptions,
} from "./cluster.ts";
