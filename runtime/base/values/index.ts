/** Public API: SQL values, operations and results, as programs write them, and in bytes. */

export {
  databaseKindOf,
  type DatabaseKind,
  isGrpcAddress,
  isUrl,
  splitAddress,
  withoutPassword,
  type AddressFields,
} from "./database-address.ts";
export * from "./javascript.ts";
export { jsonOfProgram, LongNumber, parseJson, parseJsonForProgram, rawJson, type Json } from "./json-digits.ts";
export { isTooDeep, TOO_DEEP, parameterToJson, parameterToJsonText, valueToJson } from "./json.ts";
export { newKey, timeOfKey } from "./keys.ts";
export * from "./messages.ts";
export {
  ACCIDENT,
  accidentIn,
  afterRefusal,
  asksForSerializable,
  SERIALIZABLE_RERUN,
  describeCall,
  FailedCall,
  FAILURE_HEADER,
  failureOf,
  printable,
  reportsConflict,
  reportsRefusedTicket,
  ROLLBACK_HEADER,
  type RefusedCall,
} from "./failed-call.ts";
export * from "./mysql-packets.ts";
export { inNameOrder } from "./name-order.ts";
export * from "./expected-settings.ts";
export * from "./native.ts";
export * from "./parts.ts";
export type { PendingWork, ResponseFate, TakePendingWork } from "./pending-work.ts";
export { isList } from "./notes.ts";
export { afterTransaction, firstPage } from "./pages.ts";
export * from "./sqlite-value.ts";
export * from "./tickets.ts";
export { mistakeInText, wallClockOf } from "./typed.ts";
export * from "./values.ts";
export {
  countOperations,
  PACKING,
  packHeading,
  packResults,
  packWithoutNotes,
  packWork,
  readValue,
  unpackResults,
  unpackWork,
  hasHeading,
  isClosingWork,
  withCaller,
  withHeading,
  withPackedHeading,
  writeValue,
} from "./packed.ts";
export { isOfPool, POOL } from "./pool.ts";
export * from "./program-json.ts";
export * from "./client-port.ts";
export * from "./call-answers.ts";
export * from "./call-header.ts";
export * from "./call-ledger.ts";
export { CallRepeats } from "./call-repeats.ts";
export { Proofs } from "./proofs.ts";
export { NO_ORIGIN, ORIGIN_HEADERS, originOf, traceIdIn, TRANSACTION_HEADER, type RequestOrigin } from "./origin.ts";
