/** Connections to the coordinators of a simulated cluster. A call ends when the coordinator's process dies. */

import type { Dial } from "../../node/client/connection/connection.ts";
import { DirectConnection } from "../../node/client/connection/direct.ts";
import { serveTransactions, type TransactionsOptions } from "../../coordinator/api/handlers.ts";
import { RefusalPace } from "../../coordinator/admission/pace.ts";
import type { LocalOptions } from "../../coordinator/api/transactions.ts";
import type { CoordinatorHost } from "../index.ts";
import { services } from "../../runtime/net/grpc/index.ts";
import { limits } from "../../runtime/base/values/index.ts";

/** What connections need from their cluster. */
export interface ConnectionSurroundings {
  nowMs(): number;
  after(delayMs: number, run: () => void): { cancel(): void };
  /** @returns the coordinator with this name; null: it is not running */
  coordinator(name: string): CoordinatorHost | null;
  /** Calls `run` once when the coordinator's process has died. @returns a function that cancels this */
  onDeath(host: CoordinatorHost, run: () => void): () => void;
  readonly query: LocalOptions["query"];
  readonly awaitLock: LocalOptions["awaitLock"];
  readonly lockHolder: LocalOptions["lockHolder"];
  /** @param coordinator the one that asks */
  participants(coordinator: string): TransactionsOptions["participants"];
}

export function dialSimulated(cluster: ConnectionSurroundings): Dial {
  return async (name) => {
    const host = cluster.coordinator(name);
    if (host === null) return null;
    const served = serveTransactions(host.coordinator, {
      calendarMs: () => cluster.nowMs(),
      later: (act) => act(),
      clock: cluster,
      scheduler: cluster,
      operationLimit: limits.operationsPerBranch,
      query: cluster.query,
      awaitLock: cluster.awaitLock,
      lockHolder: cluster.lockHolder,
      participants: cluster.participants(host.name),
      // The simulated coordinator is never short of CPU time.
      pace: new RefusalPace(
        () => cluster.nowMs(),
        () => false,
      ),
    });
    return new DirectConnection({
      services: (["coordinator", "participant", "messages"] as const).map((each) => ({
        definition: services[each],
        implementation: served[each],
      })),
      nowMs: () => cluster.nowMs(),
      after: (delayMs, run) => cluster.after(delayMs, run),
      onEnd: (run) => cluster.onDeath(host, run),
    });
  };
}
