/** Public API: journals that replicas share in PostgreSQL (docs/operate/replicas.md). */

export type { WatchedHead } from "./leases.ts";
export { isInDirectory } from "./log.ts";
export { moveOut } from "./moving-out.ts";
export { shortHolder } from "./postgres.ts";
export { Replica, type Claimed, type HeldNode } from "./replica.ts";
