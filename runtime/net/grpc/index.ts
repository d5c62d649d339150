/** Public API: the gRPC services' definitions and stubs, their rights, and errors in gRPC form. */

export { call, errorOf, type Called } from "./calls.ts";
export { channelOptions, linkMessageBytes } from "./channel.ts";
export { EndlessCalls } from "./endless-calls.ts";
export { limitRequests, refuseTooLarge } from "./message-limit.ts";
export { applicationService, CoordinatorStub, linkMessage, OperatorStub, ParticipantStub, services } from "./proto.ts";
export {
  askedBy,
  CallerChecks,
  identityOf,
  metadataFor,
  metadataWithin,
  rights,
  rightsOfMethods,
  type Authorize,
  type Credentials,
  type Right,
} from "./rights.ts";
export {
  changingServices,
  joinServices,
  OpenCalls,
  splitPlace,
  wrongNode,
  type AddressedNode,
  type ServedService,
} from "./dispatch.ts";
export {
  decodeStatus,
  detailsTrailer,
  errorOfCall,
  fromServiceError,
  toServiceError,
  type StatusToSend,
  type WireError,
} from "./status.ts";
export { statusOf, unary } from "./unary.ts";
export { targetOf } from "./target.ts";
export { RenewedStub } from "./renewed-stub.ts";
