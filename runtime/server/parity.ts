/**
 * Keeps a new process from reporting that it is ready while it can't do what a running process does. A rollout with a wrong
 * password, or with acceptors that can't start, would otherwise replace every process that works. A database or a majority of
 * acceptors that is down for the running process too makes nobody unready.
 */

import { setTimeout as delay } from "node:timers/promises";
import type { Log } from "../base/telemetry/logs/index.ts";
import type { ReplicaHealth } from "./operator/index.ts";

export interface ComparedReplica {
  readonly health: ReplicaHealth;
  readonly replica: { readonly soundHolder: string | null };
  obstacleAtStart(): Promise<string>;
}

/** Obstacles are tried again so often in a lease. */
const TRIES = 3;
/**
 * A holder may be away for a moment, as in a takeover or a restart of its database. So a replica that was worse off passes only
 * after so many leases without a sound holder. The first number holds while the holder may still have to notice its own loss.
 */
const [DOUBTFUL_LEASES, CERTAIN_LEASES] = [1, 20];

/** Resolves when no replica is worse off here than at another holder, or when the signal aborts. */
export async function awaitParity(
  replicas: () => readonly ComparedReplica[],
  leaseMs: number,
  log: Log,
  signal: AbortSignal,
): Promise<void> {
  const passed = new Set<ComparedReplica>();
  const unreadyUntilMs = new Map<ComparedReplica, number>();
  const logged = new Set<string>();
  const left = (): ComparedReplica[] => replicas().filter((each) => !passed.has(each));
  const pause = (ms: number): Promise<void> => delay(ms, undefined, { signal, ref: false }).catch(() => undefined);
  const obstacleAt = (each: ComparedReplica): Promise<string> =>
    Promise.race([each.obstacleAtStart(), pause(leaseMs).then(() => "Its database does not answer.")]);
  const startMs = performance.now();
  while (!signal.aborted) {
    for (const each of left()) {
      const isCompared = (): boolean =>
        each.replica.soundHolder !== null || performance.now() < (unreadyUntilMs.get(each) ?? 0);
      const obstacle = isCompared() ? await obstacleAt(each) : "";
      if (obstacle === "" || !isCompared()) passed.add(each);
      const { soundHolder } = each.replica;
      if (obstacle === "" || soundHolder === null) continue;
      const isCertain = performance.now() - startMs >= leaseMs;
      unreadyUntilMs.set(each, performance.now() + (isCertain ? CERTAIN_LEASES : DOUBTFUL_LEASES) * leaseMs);
      const text = `This process is not ready, since it can't serve ${each.health.name} as the one at ${soundHolder} does. ${obstacle}`;
      if (!isCertain || logged.has(text) || signal.aborted) continue;
      logged.add(text);
      log.error(text);
    }
    if (left().length === 0) return;
    await pause(leaseMs / TRIES);
  }
}
