/**
 * Keeps a new process from reporting that it is ready while it can't do what a running process does. A rollout with a wrong
 * password, or with acceptors that can't start, would otherwise replace every process that works. A database or a majority of
 * acceptors that is down for the running process too makes nobody unready.
 */

import { setTimeout as delay } from "node:timers/promises";
import type { Log } from "../logs/index.ts";
import type { ReplicaHealth } from "../operator/index.ts";

export interface ComparedReplica {
  readonly health: ReplicaHealth;
  readonly replica: { readonly soundHolder: string | null };
  obstacleAtStart(): Promise<string>;
}

/** Obstacles are tried again so often in a lease. */
const TRIES = 3;

/** Resolves when no replica is worse off here than at another holder, or when the signal aborts. */
export async function awaitParity(
  replicas: () => readonly ComparedReplica[],
  leaseMs: number,
  log: Log,
  signal: AbortSignal,
): Promise<void> {
  const passed = new Set<ComparedReplica>();
  const logged = new Set<string>();
  const left = (): ComparedReplica[] => replicas().filter((each) => !passed.has(each));
  const pause = (ms: number): Promise<void> => delay(ms, undefined, { signal, ref: false }).catch(() => undefined);
  const obstacleAt = (each: ComparedReplica): Promise<string> =>
    Promise.race([each.obstacleAtStart(), pause(leaseMs).then(() => "Its database does not answer.")]);
  const startMs = performance.now();
  while (!signal.aborted) {
    for (const each of left()) {
      const obstacle = each.replica.soundHolder === null ? "" : await obstacleAt(each);
      const { soundHolder } = each.replica;
      const text = `This process is not ready, since it can't serve ${each.health.name} as the one at ${soundHolder} does. ${obstacle}`;
      if (obstacle === "" || soundHolder === null) passed.add(each);
      // A holder without its database needs some time to say so.
      else if (performance.now() - startMs >= leaseMs && !logged.has(text) && !signal.aborted) {
        logged.add(text);
        log.error(text);
      }
    }
    if (left().length === 0) return;
    await pause(leaseMs / TRIES);
  }
}
