/** The rules for keys, held responses and the gate, which the sidecar's proxy shares with `enlist`. They are no public API. */

export { decisionAtCoordinator } from "./enlist/core/decision.ts";
export {
  BAD_TICKET,
  isUnknownTicket,
  KEY_WITHOUT_HOLDER,
  PAST_PROXY,
  type FailureResponse,
} from "./enlist/core/failure-response.ts";
export { Gate } from "./enlist/gate/gate.ts";
export { metricsOfGate } from "./enlist/gate/metrics.ts";
export { KEY_HEADER, keyIn, storedKeyOf } from "./enlist/requests/keys/request.ts";
export {
  isFailedLogin,
  rollsBackUnderKey,
  KeyRounds,
  type KeyRound,
  type EarlierResponse,
} from "./enlist/requests/keys/rounds.ts";
export { hasGraphqlErrors } from "./enlist/requests/response-body.ts";
export {
  refusal,
  withTransaction,
  type StoredResponse,
  type WholeResponse,
} from "./enlist/requests/keys/stored-response.ts";
export {
  failureOfError,
  failureOfOutcome,
  responseTo,
  RETRY_SOON,
  type RequestFailure,
} from "./enlist/requests/own-answers.ts";
