/** Public API: what servers of all roles share. */

export { authorizationFor, Callers, readCallers, type OperationGroup } from "./callers.ts";
export type { WatchedProxy } from "./listening.ts";
export { processMetrics } from "./metrics.ts";
export {
  prepareNode,
  type MeasuredHttpHost,
  type NodeHost,
  type NodeComponents,
  type PreparedNode,
  type Replicas,
  type ServeOptions as ServeCoordinator,
  type ServeOptions,
} from "./node.ts";
export type { NodeFile } from "./opening.ts";
export { loggedObserver } from "./peering.ts";
export {
  checkLocalListen,
  serveNode,
  serveNodes,
  type PortOptions,
  type RunningNode,
  type RunningPort,
} from "./port.ts";
export type { PresentNode, ReplicableNode } from "./replica.ts";
export { serveReplica } from "./replica-port.ts";
export type { ReplicaReach } from "../journal/shared/index.ts";
export { exitWith, type Misconfiguration } from "./serving.ts";
export { systemScheduler } from "./system.ts";
export { TraceFault, TraceFiles } from "./trace-files.ts";
export { TRACED_AGAIN } from "./tracing.ts";
