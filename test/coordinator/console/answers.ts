/** What nodes answer to the console, made up for tests. What a test leaves out has its default, as on the wire. */

import type { Described, Unanswered } from "../../../coordinator/console/nodes.ts";
import type { Sighting } from "../../../coordinator/console/transactions.ts";
import type * as proto from "../../../proto/gen/index.ts";
import { definitionOf, type AnswerOf } from "../../../runtime/server/operator/index.ts";

export const ID = "c.0001.00000001";

/** Names that begin with "c" are coordinators, with "x" acceptors, and all others participants. */
function placeOf(node: string) {
  const role = node.startsWith("c") ? "coordinator" : node.startsWith("x") ? "acceptor" : "participant";
  return { node, role, address: `${node}:1` };
}

function received<Method extends "Describe" | "FindTransactions">(method: Method, answer: object): AnswerOf<Method> {
  const definition = definitionOf(method);
  return definition.responseDeserialize(definition.responseSerialize(answer)) as AnswerOf<Method>;
}

export function described(node: string, told: proto.DescribeResponse = {}): Described {
  return { ...received("Describe", { service: node, ...told }), ...placeOf(node) };
}

export function silent(node: string, reason: Unanswered["reason"] = "PARTICIPANT_UNREACHABLE"): Unanswered {
  return { ...placeOf(node), reason, why: "No answer" };
}

/** The transaction `ID` over the participants a and b, at one node. */
export function seen(node: string, state: string, told: proto.NodeTransaction = {}): Sighting {
  const common = { transaction: ID, state, protocol: told.protocol ?? "2pc", participants: ["a", "b"] };
  const waiting = ["in-doubt", "heuristic"].includes(state) ? { ...common, coordinator: "c" } : null;
  const { transactions } = received("FindTransactions", { transactions: [{ ...common, waiting, ...told }] });
  return { ...transactions[0]!, at: described(node) };
}
