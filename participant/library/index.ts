/** Public API, `nemcon/participant`: a participant whose operations are functions (node/client/README.md). */

export {
  defineOperation,
  type ArgumentsOf,
  type ArgumentTypes,
  type OperationBranch,
  type OperationFunction,
} from "../operations/operation-functions.ts";
export { serveParticipant, type RunningParticipant, type ServeParticipantOptions } from "../server.ts";
