/** Public API of this folder. */

export * from "./ballot.ts";
export * from "./machine.ts";
export * from "./message.ts";
export * from "./quorum.ts";
export * from "./record.ts";
export * from "./transaction.ts";
export * from "./registry.ts";
export { decisionOfRow, isForced, reportersOf, reportText, withRemark } from "./heuristic.ts";
export { sharedFor } from "./shared.ts";
