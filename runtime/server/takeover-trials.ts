/** Tries again and again what a takeover would need. Open sessions outlast a changed password, and would hide it. */

import { setTimeout as delay } from "node:timers/promises";
import type { Log } from "../base/telemetry/logs/index.ts";
import type { ReplicaHealth } from "./operator/index.ts";

interface TriedReplica {
  readonly health: ReplicaHealth;
  tryTakeover(): Promise<void>;
}

/** A replica with an obstacle is tried in each round, and the others in every so many. A round takes a lease. */
const HEALTHY_ROUNDS = 20;

/** Runs until the signal aborts. Replicas are tried one after the other, which takes a single connection. */
export async function tryTakeovers(
  replicas: () => readonly TriedReplica[],
  leaseMs: number,
  log: Log,
  signal: AbortSignal,
): Promise<void> {
  let logged: readonly string[] = [];
  for (let round = 0; await delay(leaseMs, true, { signal, ref: false }).catch(() => false); round += 1) {
    for (const [at, each] of replicas().entries()) {
      const isDue = round === 0 || (round + at) % HEALTHY_ROUNDS === 0 || each.health.obstacle !== "";
      if (isDue && !signal.aborted) await each.tryTakeover();
    }
    // A store that is away is in the log already.
    const hindered = replicas()
      .map(({ health }) => health)
      .filter(({ obstacle, storeTrouble }) => obstacle !== "" && storeTrouble === "");
    const byObstacle = Map.groupBy(hindered, ({ obstacle }) => obstacle);
    for (const [obstacle, all] of byObstacle)
      if (!logged.includes(obstacle))
        log.warn(`This process would fail to take over ${all.map(({ name }) => name).join(", ")}. ${obstacle}`);
    logged = [...byObstacle.keys()];
  }
}
