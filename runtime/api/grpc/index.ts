/** TransactionService over gRPC: client and server. */

export {
  callersOf,
  submitRequest,
  transactionHandlers,
  type HandlerOptions,
  type TransactionHandlers,
} from "./handlers.ts";
export { outcomeFrom, outcomeMessage } from "./messages.ts";
export {
  ID_STEPS_KEY,
  idInBlock,
  operationsFromProto,
  operationToProto,
  resultFromProto,
  resultToProto,
  queryFromProto,
  queryToProto,
  type IdForm,
} from "./operations.ts";
export {
  packAnswers,
  packSubmits,
  unpackAnswers,
  unpackSubmits,
  type TaggedAnswer,
  type TaggedSubmit,
} from "./packed.ts";
export { RemoteMessages } from "./remote-messages.ts";
export { holdingFromProto, RemoteTransactions, timeForServer, type Connection, type Method } from "./remote.ts";
export {
  batchFromProto,
  batchToProto,
  parkedFromProto,
  parkedPlaceFromProto,
  parkedPlaceToProto,
  parkedToProto,
  topicsFromProto,
  topicsToProto,
} from "./topics.ts";
export { callStreamHandler, isStreamed, STREAMED_REQUEST_BYTES } from "./call-stream.ts";
