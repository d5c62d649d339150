/** Public API: the gRPC services `Operator` and `Console` of every node. */

export {
  answerCall,
  definitionOf,
  handlersOf,
  packCall,
  type AnswerOf,
  type OperatorCalls,
  type OperatorMethod,
  type RequestOf,
} from "./calls.ts";
export {
  consoleCalls,
  MOST_DESCRIBED,
  PAGE_SIZE,
  type DescribedNode,
  type ReplicaHealth,
  type DescribedRole,
  type FindRequest,
  type FoundTransaction,
} from "./description.ts";
export { KeptAnswer } from "./kept.ts";
export { checkReason } from "./reason.ts";
export { acceptorOperatorService, hasOutlivedCoordinator, operatorService, type OperatedNode } from "./service.ts";
export { orphanedTransactions } from "./orphans.ts";
export { withoutValues } from "./values.ts";
export { isStuck, waitingTransactions, type Unfinished, type WaitingTransaction } from "./waiting.ts";
