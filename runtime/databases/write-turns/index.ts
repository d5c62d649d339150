/** How a SQLite participant and the application beside it take turns at writing (docs/use/sqlite.md#taking-turns). */

export { WriteClaim } from "./claim.ts";
export { busyTimeoutMs, isLockedOut, withBusyTimeout, WriteLock } from "./lock.ts";
