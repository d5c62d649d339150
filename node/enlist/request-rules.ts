/** The rules for keys, held responses and the gate, which the sidecar's proxy shares with `enlist`. They are no public API. */

export { decisionAtCoordinator } from "./core/decision.ts";
export {
  BAD_TICKET,
  isUnknownTicket,
  KEY_WITHOUT_HOLDER,
  PAST_PROXY,
  type FailureResponse,
} from "./core/failure-response.ts";
export { Gate } from "./gate/gate.ts";
export { metricsOfGate } from "./gate/metrics.ts";
export { KEY_HEADER, keyIn, storedKeyOf } from "./requests/keys/request.ts";
export {
  isFailedLogin,
  rollsBackUnderKey,
  KeyRounds,
  type KeyRound,
  type EarlierResponse,
} from "./requests/keys/rounds.ts";
export { hasGraphqlErrors } from "./requests/response-body.ts";
export { refusal, withTransaction, type StoredResponse, type WholeResponse } from "./requests/keys/stored-response.ts";
export {
  failureOfError,
  failureOfOutcome,
  responseTo,
  RETRY_SOON,
  type RequestFailure,
} from "./requests/own-answers.ts";
