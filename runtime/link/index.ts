/** Public API: links between nodes, gRPC servers, types of the services, and errors in gRPC form. */

export { Links, type PeerStatus } from "./links.ts";
export { connectLink } from "./connect.ts";
export type { LinkSocket } from "./socket.ts";
export { channelOptions } from "./channel.ts";
export { defaultKeepalive } from "./options.ts";
export type { Keepalive, LinkEvents, LinkLog, LinkOptions, LinkTuning, Peer, RefusedPeer } from "./options.ts";
export {
  checkHello,
  type PeerAdmission,
  type PeerIdentity,
  type HandshakeRefusal as LinkRefusal,
} from "./handshake.ts";
export type { Call, CallMethod, CallResult, RosterMember, ControlMessage, WatermarkItem } from "./items.ts";
export { decodeFrame, encodeEnvelopes } from "./codec.ts";
export { joinServices, splitPlace, type AddressedNode, type ServedService } from "./route.ts";
export { describePortHolder } from "./port-holder.ts";
export { backoffMs, type Backoff } from "./backoff.ts";
export * from "./security.ts";
export {
  askedBy,
  identityOf,
  metadataFor,
  rights,
  rightsOfMethods,
  type Authorize,
  type Credentials,
  type Right,
} from "./rights.ts";
export { commonNameIn, nodesIn, TlsIdentity, troubleWithTls, type PeerCertificate, type TlsFiles } from "./tls.ts";
export { errorOfServer, fromServiceError, toServiceError, type StatusToSend, type WireError } from "./status.ts";
export { CoordinatorStub, OperatorStub, ParticipantStub, protoFolder, services } from "./proto.ts";
export type { HttpHost, LoadHttp } from "./one-port.ts";
export { checkAddressIsFree, serve, type RunningServer, type GrpcServerOptions } from "./server.ts";
export {
  idInBlock,
  type IdForm,
  operationsFromProto,
  operationToProto,
  sqlToProto,
  resultFromProto,
  resultToProto,
  sqlFromProto,
  valueFromProto,
  valueToProto,
} from "./convert.ts";
export {
  batchFromProto,
  batchToProto,
  parkedFromProto,
  parkedPlaceFromProto,
  parkedPlaceToProto,
  parkedToProto,
  topicsFromProto,
  topicsToProto,
} from "./messages.ts";
export { statusOf, unary } from "./unary.ts";
