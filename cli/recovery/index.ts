/** Public API: a backup, and what an operator's restore asks and decides. */

export { backUp, type BackupReport, type BackupRequest } from "./backup.ts";
export { Operator, using } from "./client.ts";
export type { KnownDecision } from "./respondents.ts";
export {
  carryOut,
  planRestore,
  restoresOf,
  waitingOf,
  type CopyReport,
  type RestoredReport,
  type RestorePlan,
  type RestoreRequest,
} from "./restore.ts";
export { isRetired, whyStale } from "./stale.ts";
