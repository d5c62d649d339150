/** When an operator can force the decision of a convoy's branch (protocols §A.17-4). */

import { beforeEach, expect, test } from "vitest";
import { World } from "../../../../lab/simulate/world/world.ts";
import type { TransactionId } from "../../../../protocols/index.ts";
import { silentLog } from "../../../../runtime/base/telemetry/logs/index.ts";
import { operatorActs, type OperatedNode } from "../../../../runtime/server/operator/service.ts";

let world: World;
let transaction: TransactionId;

/** The branch at P1 is in doubt, and stays so. */
beforeEach(async () => {
  world = new World({});
  world.startAll();
  await world.run(50);
  world.network.rule = ({ envelope }) => (envelope === null || envelope.body.kind === "prepare" ? [1] : []);
  transaction = world.submit({ P1: ["add x -5"], P2: ["add y 5"] }) ?? "";
  await world.run(50);
});

/** @returns the branch's state, or why that was refused */
async function force(decision: "DECISION_COMMIT" | "DECISION_ABORT"): Promise<unknown> {
  const operated: OperatedNode = {
    node: "P1",
    role: "participant",
    engine: world.participant("P1").engine,
    log: silentLog(),
    isConvoy: () => true,
    isNeeded: () => true,
    isConnected: () => true,
    addressOf: () => "",
    past: () => [],
    hasDroppedRows: () => false,
    locks: () => [],
    missing: () => "",
    groups: null,
    retire: null,
  };
  const resolving = operatorActs(operated).Resolve({ transaction, participant: "", decision, reason: "stuck" }, "");
  const told = Promise.resolve(resolving).then(({ state }) => state, String);
  await world.run(50);
  return told;
}

test("while the process that has formed it may run its members again, only an abort can be forced", async () => {
  expect(await force("DECISION_COMMIT")).toContain("is a convoy");
  expect(await force("DECISION_ABORT")).toBe("heuristic");
});

test("a commit can be forced once a later process of its coordinator has linked", async () => {
  world.coordinator.crash("lost");
  await world.run(50);
  expect(await force("DECISION_COMMIT")).toContain("is a convoy");
  world.coordinator.start();
  await world.run(50);
  expect(await force("DECISION_COMMIT")).toBe("heuristic");
});
