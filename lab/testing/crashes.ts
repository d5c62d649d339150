/** Runs a test of a user's code many times, and kills a node at another write each time. */

import { isError } from "../../runtime/base/errors/index.ts";
import type { KilledAt, SimulatedCluster, SimulatedClusterOptions } from "./cluster.ts";

type OpenCluster = (options: SimulatedClusterOptions) => Promise<SimulatedCluster>;

interface Crash {
  /** The index of the cluster among those that the test opens. */
  readonly cluster: number;
  readonly node: string;
  readonly at: KilledAt;
  readonly skip: number;
}

/**
 * How long a killed node is down, in virtual milliseconds: long enough that other nodes notice, but clients still wait
 * for it.
 */
const DOWN_MS = 500;

/**
 * @param open opens a cluster, and returns it when its nodes are linked
 * @param test opens its clusters by the function that it is given, and must do the same in each run
 * @throws what the test throws, with the crash that made it fail
 */
export async function runAtEveryCrash(open: OpenCluster, test: (open: OpenCluster) => Promise<void>): Promise<void> {
  const crashes = await run(open, test, null);
  if (crashes.length === 0) throw new Error("The test writes nothing to any disk: there is nothing to crash at.");
  for (const crash of crashes) {
    try {
      await run(open, test, crash);
    } catch (thrown) {
      const { cluster, node, at, skip } = crash;
      const which = cluster === 0 ? "its cluster" : `its cluster ${cluster + 1}`;
      const kill = `cluster.kill("${node}", "${at}", { skip: ${skip}, downMs: ${DOWN_MS} })`;
      const what = isError(thrown) ? thrown.message : String(thrown);
      throw new Error(`The test fails with ${kill} as soon as ${which} is open: ${what}`, { cause: thrown });
    }
  }
}

/** Runs the test once. @returns the crashes that are possible in this run: one before and one after each write */
async function run(
  open: OpenCluster,
  test: (open: OpenCluster) => Promise<void>,
  crash: Crash | null,
): Promise<Crash[]> {
  const clusters: { readonly cluster: SimulatedCluster; readonly before: ReadonlyMap<string, number> }[] = [];
  let isDone = false;
  try {
    await test(async (options) => {
      const cluster = await open(options);
      if (crash?.cluster === clusters.length) cluster.kill(crash.node, crash.at, { skip: crash.skip, downMs: DOWN_MS });
      clusters.push({ cluster, before: cluster.writes });
      return cluster;
    });
    const broken = clusters.flatMap(({ cluster }) => cluster.violations);
    if (broken.length > 0) throw new Error(`nemcon broke its own rules: ${broken.join("; ")}`);
    isDone = true;
  } finally {
    // A failed test may have ended before the fault was due. Its own error says more than the one of `close`.
    for (const { cluster } of clusters) close(cluster, isDone);
  }
  return clusters.flatMap(({ cluster, before }, number) =>
    [...cluster.writes].flatMap(([node, count]) =>
      Array.from({ length: count - (before.get(node) ?? 0) }, (_, skip) =>
        (["before write", "after write"] as const).map((at) => ({ cluster: number, node, at, skip })),
      ).flat(),
    ),
  );
}

function close(cluster: SimulatedCluster, isDone: boolean): void {
  try {
    cluster.close();
  } catch (thrown) {
    if (isDone) throw thrown;
  }
}
