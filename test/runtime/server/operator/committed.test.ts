/** Which transactions a coordinator names to an operator who restores a participant's database. */

import { EventEmitter } from "node:events";
import { expect, test } from "vitest";
import type * as proto from "../../../../proto/gen/index.ts";
import { World } from "../../../../lab/simulate/world/world.ts";
import { listCommitted } from "../../../../runtime/server/operator/committed.ts";

test("a committed transaction is listed that the participant has not acknowledged, and an aborted one is not", async () => {
  const world = new World({});
  world.startAll();
  await world.run(50);
  world.submit({ P1: ["add x 1"], P2: ["no"] });
  await world.run(100);
  const { rule } = world.network;
  world.network.rule = (sending) =>
    sending.to === "P1" && sending.envelope?.body.kind === "decision" ? [] : rule(sending);
  const id = world.submit({ P1: ["add x -5"], P2: ["add y 5"] });
  await world.run(100);
  world.participant("P1").lose();
  const asked = {
    node: "C",
    role: "coordinator",
    engine: world.coordinator.coordinator.engine,
    isNeeded: () => true,
    isConnected: () => false,
    addressOf: () => "",
    past: () => [],
    hasDroppedRows: () => false,
    groups: null,
  } as const;
  const answers: proto.ListCommittedResponse[] = [];
  const stream = Object.assign(new EventEmitter(), {
    request: { participant: "P1", coordinator: "", from: [] },
    write: (answer: proto.ListCommittedResponse) => answers.push(answer),
    end: () => undefined,
  });
  await listCommitted(asked, stream as unknown as Parameters<typeof listCommitted>[1]);
  expect(answers.flatMap(({ transactions }) => transactions)).toMatchObject([{ transaction: id, state: "committing" }]);
});
