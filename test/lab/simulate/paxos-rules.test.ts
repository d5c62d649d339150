/** The judge of Paxos Commit, for an id that acceptors hear of before it begins. */

import { expect, test } from "vitest";
import { PaxosRules } from "../../../lab/simulate/checks/paxos-rules.ts";

const [id, protocol] = ["C.0001.00000001", "paxos-commit"] as const;
const ballot = { counter: 1, node: "C2", incarnation: 1 };
const work = new Map([["P1", ["add x 1"]]]);
const acceptors = ["A1", "A2", "A3"];
const plan = { id, protocol, acceptors, work, mode: "at once", timeoutMs: 0, since: 0, isSubmitted: true } as const;

test.each([
  [["A1", "A2"], []],
  [["A1"], [`C says abort of ${id}, which is not chosen`]],
])("an early abort counts if a majority has accepted it: %j", (accepting, expected) => {
  const violations: string[] = [];
  const rules = new PaxosRules((what) => void violations.push(what));
  const record = { kind: "accept", ballot, membership: null, proposals: [] } as const;
  for (const node of accepting) rules.durable(node, [{ kind: "record", transaction: id, protocol, record }]);
  rules.begun(plan);
  rules.sent("C", { transaction: id, protocol, body: { kind: "paxos-prepare" } as never });
  rules.sent("C", { transaction: id, protocol, body: { kind: "decision", decision: "abort" } });
  expect(violations).toEqual(expected);
});

test("an early vote to commit is a violation", () => {
  const violations: string[] = [];
  const rules = new PaxosRules((what) => void violations.push(what));
  const record = {
    kind: "accept",
    ballot,
    membership: { coordinator: "C", participants: ["P1"], group: { version: 1, acceptors } },
    proposals: [{ participant: "P1", value: "prepared" }],
  } as const;
  for (const node of acceptors) rules.durable(node, [{ kind: "record", transaction: id, protocol, record }]);
  rules.begun(plan);
  expect(violations).toEqual([`${id}: "prepared" is chosen before the transaction has begun`]);
});
