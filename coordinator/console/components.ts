/** Puts a coordinator's console together, with what the coordinator itself answers to operators. */

import type { NodeHost } from "../../runtime/server/index.ts";
import {
  checkReason,
  consoleCalls,
  type OperatedNode,
  type OperatorCalls,
} from "../../runtime/server/operator/index.ts";
import type { ConsoleService } from "../../runtime/api/http/index.ts";
import type { ServedTransactions } from "../api/handlers.ts";
import type { Coordinator } from "../coordinator.ts";
import { ClusterConsole } from "./console.ts";
import { CoordinatorDescription } from "./description.ts";
import { ClusterNodes } from "./nodes.ts";

/** How long an abort waits for its outcome, in milliseconds. Under Paxos Commit it needs acceptors. */
const ABORT_MS = 5_000;

export function consoleOf(
  host: NodeHost,
  coordinator: Coordinator,
  operated: OperatedNode,
  { transactions, messageService: messages }: ServedTransactions,
): { readonly operator: OperatorCalls; readonly console: ConsoleService; readonly nodes: ClusterNodes } {
  const description = host.closing(new CoordinatorDescription(coordinator, operated, host.ports.clock));
  const operator: OperatorCalls = {
    ...consoleCalls(operated, host.described, description),
    AbortTransaction: async ({ transaction, reason }, caller) => {
      checkReason(reason);
      const asking = { identity: caller, leftMs: ABORT_MS, signal: null };
      const { kind: state } = await transactions.abort(asking, transaction, "an operator aborted it");
      host.log.warn(
        { caller, transaction, act: "abort", reason, state },
        `An operator asked ${host.node} for abort of ${transaction}: it is ${state}`,
      );
      return { state };
    },
  };
  const farewellOf = (node: string): string => coordinator.downNodes.farewellOf(node);
  const nodes = host.closing(new ClusterNodes({ host, own: operator, farewellOf }));
  return { operator, nodes, console: new ClusterConsole({ host, nodes, transactions, messages }) };
}
