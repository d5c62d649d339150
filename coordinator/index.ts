/** Public API: a coordinator as a server and as a library. */

export { prepareCoordinator, serveCoordinator, type RunningCoordinator } from "./server.ts";
export type { ServeOptions as ServeCoordinator } from "../runtime/node/index.ts";
export type { EmbeddedStatus as TransactionStatus } from "./embedded.ts";
export type { OfferedCoordinator as Coordinator } from "./offered.ts";
export type { SubmitCall, SubmitCall as SubmitRequest } from "./transactions/calls.ts";
