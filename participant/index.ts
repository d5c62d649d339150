/** What the command and the lab use of a participant. */

export { openSqliteResource, removeGuards, type SqliteResource } from "./resources/sqlite/index.ts";
export type { SqliteResourceOptions } from "./resources/sqlite/options.ts";
export { defineOperation, type OperationFunction } from "./operations/operation-functions.ts";
export { decisionIn } from "./decisions.ts";
export { examineDatabase, examineOperations, type Examination } from "./examine.ts";
export { hasExternalDatabase, restoreParticipant, type Restored } from "./restore.ts";
export {
  prepareParticipant,
  serveParticipant,
  type RunningParticipant,
  type ServeParticipantOptions,
} from "./server.ts";
export type { BranchStatus } from "./participant.ts";
