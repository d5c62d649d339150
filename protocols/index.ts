/** Public API of this folder. */

export * from "./ballot.ts";
export type * from "./costs.ts";
export * from "./explanations.ts";
export * from "./machine.ts";
export * from "./message.ts";
export type * from "./protocol.ts";
export * from "./quorum.ts";
export * from "./record.ts";
export * from "./transaction.ts";
export * from "./registry.ts";
export { decisionOfRow, heuristicRow, isForced, isLost, reportersOf, withRemark } from "./heuristic.ts";
export { convoyMemberText, didOf, endedConvoyRemark, purposeOf, READ_DETAIL, reportText } from "./stored-texts.ts";
export { promiseAfter, type ConvoyPromise } from "./paxos-commit/convoy.ts";
export { recordsOfFound } from "./two-phase/found-branch.ts";
