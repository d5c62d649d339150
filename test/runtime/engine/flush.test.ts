/** What is unforced reaches the journal in the order in which it was learned, also when its flush comes between two turns. */
import { expect, test } from "vitest";
import { World } from "../../../lab/simulate/world/world.ts";

test("how far a peer was heard is written after the note of its link, and known after a restart", async () => {
  const world = new World({});
  world.startAll();
  await world.run(20);
  const { coordinator } = world;
  const seen = coordinator.engine.cluster.peer("P1") ?? expect.fail("never linked");
  const { incarnation, sequence } = seen;
  coordinator.engine.cluster.notePeer("P1", seen, false);
  await world.run(5);
  // The flush of that note comes while the process takes no turn.
  coordinator.occupy(world.timeline.nowMs + 1_000);
  coordinator.engine.cluster.notePeer("P1", seen, false);
  coordinator.engine.recordPeerPosition({ node: "P1", incarnation, sequence: sequence + 5 });
  await world.run(500);
  expect(coordinator.forgotten()).toBeNull();
});
