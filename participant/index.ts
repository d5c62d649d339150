/** Public API: a participant as a server and as a library. */

export { openSqliteResource, removeGuards, type SqliteResource } from "./resources/sqlite/index.ts";
export type { SqliteResourceOptions } from "./resources/sqlite/options.ts";
export {
  defineOperation,
  type ArgumentsOf,
  type ArgumentTypes,
  type OperationBranch,
  type OperationFunction,
} from "./operations/operation-functions.ts";
export { decisionIn } from "./decisions.ts";
export { examineDatabase, examineOperations, type Examination } from "./examine.ts";
export { hasExternalDatabase, restoreParticipant, type Restored } from "./restore.ts";
export {
  prepareParticipant,
  serveParticipant,
  type RunningParticipant,
  type ServeParticipantOptions,
  type ServeParticipantOptions as ServeParticipant,
} from "./server.ts";
export type { OfferedParticipant as Participant } from "./offered.ts";
export type { BranchStatus } from "./participant.ts";
