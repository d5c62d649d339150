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
export type { CoordinatorHandlers } from "./gen/nemcon/v1/Coordinator.ts";
export type { ExecuteRequest__Output as ExecuteMessage } from "./gen/nemcon/v1/ExecuteRequest.ts";
export type { ExecuteResponse__Output as ExecuteAnswer } from "./gen/nemcon/v1/ExecuteResponse.ts";
export type { AwaitLockRequest__Output as AwaitLockMessage } from "./gen/nemcon/v1/AwaitLockRequest.ts";
export type { AwaitLockResponse as AwaitLockAnswer } from "./gen/nemcon/v1/AwaitLockResponse.ts";
export type { ListBranchesRequest__Output as ListBranchesMessage } from "./gen/nemcon/v1/ListBranchesRequest.ts";
export type { ListBranchesResponse as ListBranchesAnswer } from "./gen/nemcon/v1/ListBranchesResponse.ts";
export type { QueryRequest__Output as QueryMessage } from "./gen/nemcon/v1/QueryRequest.ts";
export type { QueryResponse as QueryAnswer } from "./gen/nemcon/v1/QueryResponse.ts";
export type { MessagesHandlers } from "./gen/nemcon/v1/Messages.ts";
export type { ReadMessagesRequest__Output as ReadMessagesMessage } from "./gen/nemcon/v1/ReadMessagesRequest.ts";
export type { OperatorHandlers } from "./gen/nemcon/v1/Operator.ts";
export type { InDoubt as InDoubtMessage, InDoubt__Output as InDoubtMessageRead } from "./gen/nemcon/v1/InDoubt.ts";
export type {
  KnownServer as KnownServerMessage,
  KnownServer__Output as KnownServerMessageRead,
} from "./gen/nemcon/v1/KnownServer.ts";
export type { ListInDoubtResponse__Output as ListInDoubtAnswerRead } from "./gen/nemcon/v1/ListInDoubtResponse.ts";
export type { ResolveRequest__Output as ResolveMessage } from "./gen/nemcon/v1/ResolveRequest.ts";
export type { ForgetResponse as ForgetAnswer } from "./gen/nemcon/v1/ForgetResponse.ts";
export type { ForgetRequest__Output as ForgetMessage } from "./gen/nemcon/v1/ForgetRequest.ts";
export type { AcceptorGroup as AcceptorGroupMessage } from "./gen/nemcon/v1/AcceptorGroup.ts";
export type { AcceptorGroup__Output as AcceptorGroupMessageRead } from "./gen/nemcon/v1/AcceptorGroup.ts";
export type { ListAcceptorsResponse__Output as ListAcceptorsAnswerRead } from "./gen/nemcon/v1/ListAcceptorsResponse.ts";
export type { Committed as CommittedMessage } from "./gen/nemcon/v1/Committed.ts";
export type { Committed__Output as CommittedRead } from "./gen/nemcon/v1/Committed.ts";
export type { ListCommittedRequest__Output as ListCommittedMessage } from "./gen/nemcon/v1/ListCommittedRequest.ts";
export type { ListCommittedResponse as ListCommittedAnswer } from "./gen/nemcon/v1/ListCommittedResponse.ts";
export type { ListCommittedResponse__Output as ListCommittedAnswerRead } from "./gen/nemcon/v1/ListCommittedResponse.ts";
export type { RetireRequest__Output as RetireMessage } from "./gen/nemcon/v1/RetireRequest.ts";
export type { RetireResponse as RetireAnswer } from "./gen/nemcon/v1/RetireResponse.ts";
export type { RetireResponse__Output as RetireAnswerRead } from "./gen/nemcon/v1/RetireResponse.ts";
export type { ReconfigureRequest__Output as ReconfigureMessage } from "./gen/nemcon/v1/ReconfigureRequest.ts";
export type { ReconfigureResponse__Output as ReconfigureAnswerRead } from "./gen/nemcon/v1/ReconfigureResponse.ts";
export type { ParticipantHandlers } from "./gen/nemcon/v1/Participant.ts";
export type { Branch__Output as BranchMessage } from "./gen/nemcon/v1/Branch.ts";
export type { BranchResult as BranchResultMessage } from "./gen/nemcon/v1/BranchResult.ts";
export type { BranchStatus as BranchStatusMessage } from "./gen/nemcon/v1/BranchStatus.ts";
export type { Outcome as OutcomeMessage, Outcome__Output as OutcomeMessageRead } from "./gen/nemcon/v1/Outcome.ts";
export type { SubmitRequest__Output as SubmitMessage } from "./gen/nemcon/v1/SubmitRequest.ts";
export type { SubmitStreamResponse as SubmitStreamAnswer } from "./gen/nemcon/v1/SubmitStreamResponse.ts";
export type { Transaction as TransactionMessage } from "./gen/nemcon/v1/Transaction.ts";
export { statusOf, unary } from "./unary.ts";
export type { SubmitStreamRequest } from "./gen/nemcon/v1/SubmitStreamRequest.ts";
export type { SubmitStreamResponse__Output as SubmitStreamRead } from "./gen/nemcon/v1/SubmitStreamResponse.ts";
export type { TaggedAnswer } from "./gen/nemcon/v1/TaggedAnswer.ts";
export type { TaggedAnswer__Output as TaggedAnswerRead } from "./gen/nemcon/v1/TaggedAnswer.ts";
export type { TaggedSubmit } from "./gen/nemcon/v1/TaggedSubmit.ts";
export type { Transaction__Output as TransactionMessageRead } from "./gen/nemcon/v1/Transaction.ts";
export type { BeginResponse__Output as BeginAnswer } from "./gen/nemcon/v1/BeginResponse.ts";
export type { GetTransactionResponse__Output as GetTransactionAnswer } from "./gen/nemcon/v1/GetTransactionResponse.ts";
export type { ListTransactionsResponse__Output as ListTransactionsAnswer } from "./gen/nemcon/v1/ListTransactionsResponse.ts";
export type { QueryResponse__Output as QueryAnswerRead } from "./gen/nemcon/v1/QueryResponse.ts";
export type { ListBranchesResponse__Output as ListBranchesAnswerRead } from "./gen/nemcon/v1/ListBranchesResponse.ts";
