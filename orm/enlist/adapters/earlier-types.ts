/** The types that earlier releases have given to a service. Programs may implement them, so they gain no members. */

import type { Service } from "./service.ts";

type Joining = "middleware" | "join" | "transact" | "bind" | "outside";
type Full = Joining | "afterDecision" | "transactionId" | "setRollbackOnly" | "drain";
type Messaging = Full | "metrics" | "atomic" | "send" | "consume" | "afterCommit" | "onAbort";

/** @deprecated Use `Service`. */
export type EnlistedService = Pick<Service, Joining>;
/** @deprecated Use `Service`. */
export type FullService = Pick<Service, Full>;
/** @deprecated Use `Service`. */
export type MeteredService = Pick<Service, Full | "metrics">;
/** @deprecated Use `Service`. */
export type MessagingService = Pick<Service, Messaging>;
/** @deprecated Use `Service`. */
export type GrpcService = Pick<Service, Messaging | "grpcInterceptor">;
