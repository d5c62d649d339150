/** TransactionService over gRPC: client and server. */

export { asPlainMessage, plainAnswerFrom } from "./earlier/notes.ts";
export { outcomeMessageIn, refusalIn } from "./earlier/packing-1.ts";
export { callersOf, submitRequest, transactionHandlers, type HandlerOptions } from "./handlers.ts";
export { outcomeFrom, outcomeMessage } from "./messages.ts";
export { RemoteMessages } from "./remote-messages.ts";
export { packAnswers, packSubmits, unpackAnswers, unpackSubmits } from "./packed.ts";
export type { TaggedAnswer, TaggedSubmit } from "./packed.ts";
export { RemoteTransactions, timeForServer, type Connection, type Method } from "./remote.ts";
