/** Public API: journals that replicas share in PostgreSQL (docs/operate/deployment.md#replicas). */

export type { ReplicaReach } from "./handover.ts";
export type { WatchedHead } from "./leases.ts";
export {
  isInDirectory,
  ROW_BYTES,
  type Head,
  type HolderDetails,
  type LogPosition,
  type LogRow,
  type ReplicaStore,
} from "./log.ts";
export { readStored, type JointMove } from "./moving-in.ts";
export { moveOut } from "./moving-out.ts";
export { PostgresStore, shortHolder } from "./postgres.ts";
export { Replica, type Claimed, type HeldNode, type ReplicaPorts } from "./replica.ts";
export { inStep, SharedWatch } from "./shared-watch.ts";
