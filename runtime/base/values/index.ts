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
export { jsonOfProgram, LongNumber, parseJson, parseJsonForProgram, rawJson, type Json } from "./json/digits.ts";
export { isTooDeep, TOO_DEEP, parameterToJson, parameterToJsonText, valueToJson } from "./json/values.ts";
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
} from "./calls/failed-call.ts";
export * from "./drivers/mysql-packets.ts";
export { inNameOrder } from "./json/name-order.ts";
export * from "./drivers/expected-settings.ts";
export * from "./drivers/native.ts";
export * from "./parts.ts";
export type { PendingWork, ResponseFate, TakePendingWork } from "./calls/pending-work.ts";
export { isList } from "./notes.ts";
export { afterTransaction, firstPage } from "./pages.ts";
export * from "./drivers/sqlite-value.ts";
export * from "./calls/tickets.ts";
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
export * from "./json/programs.ts";
export * from "./calls/client-port.ts";
export * from "./calls/answers.ts";
export * from "./calls/header.ts";
export * from "./calls/ledger.ts";
export { CallRepeats } from "./calls/repeats.ts";
export { Proofs } from "./calls/proofs.ts";
export {
  NO_ORIGIN,
  ORIGIN_HEADERS,
  originOf,
  traceIdIn,
  TRANSACTION_HEADER,
  type RequestOrigin,
} from "./calls/origin.ts";
