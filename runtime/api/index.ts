/** Public API of the service that a coordinator offers, independent of the transport. */

export type { AbortReason } from "../../protocols/index.ts";
export * from "./json.ts";
export { checkKeyHome, withKeyHome } from "./key-home.ts";
export { BeginCopies } from "./lost-begins.ts";
export { asNative, nativeReplyToJson } from "./native.ts";
export * from "./outcome.ts";
export * from "./reruns.ts";
export { Runs } from "./runs/runs.ts";
export type * from "./runs/requests.ts";
export type { TransactionStatus } from "./transactions.ts";
export type { MessageService } from "./messages.ts";
export type * from "./transactions.ts";
export type * from "./members.ts";
