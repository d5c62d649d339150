/** A simulated node is compared with its journal: nothing that it knows may be in its memory alone. */
import { beforeEach, expect, test } from "vitest";
import { C } from "../../../../lab/simulate/setting.ts";
import { World } from "../../../../lab/simulate/world/world.ts";

let world: World;

beforeEach(async () => {
  world = new World({ protocol: "paxos-commit", acceptors: 1 });
  world.startAll();
  await world.run(50);
  world.submit({ P1: ["add x 1"], P2: ["add x 1"] });
  await world.run(3_000);
});

test("an engine that is made of the journal equals the one that runs, also after a clean stop", () => {
  const forgotten = () => world.all().map((host) => host.forgotten());
  expect(forgotten()).toEqual([null, null, null, null]);
  for (const host of world.all()) host.stop();
  expect(forgotten()).toEqual([null, null, null, null]);
});

test("what was never written is found, also in a field that nobody has heard of", () => {
  const { engine } = world.coordinator;
  engine.outcomes.noteForgotten(`${C}.0001.00000009`);
  expect(world.coordinator.forgotten()).toMatch(/^outcomes forgotten C is "C.0001.00000009"/);
  Object.assign(world.participant("P1").engine, { added: new Map([["P2", 7]]) });
  expect(world.participant("P1").forgotten()).toMatch(/^added/);
});
