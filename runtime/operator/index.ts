/** Public API: the gRPC service `Operator` of every node. */

export {
  acceptorOperatorService,
  operatorService,
  waitingTransactions,
  type OperatedNode,
  type WaitingTransaction,
} from "./service.ts";
