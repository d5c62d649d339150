/** A client with several connections is gone only after the last one, and nobody is once the coordinator has closed. */

import { expect, test } from "vitest";
import { ClientPresence } from "../../../../coordinator/transactions/client-presence.ts";
import { Timeline } from "../../../../lab/simulate/world/timeline.ts";

function setUp() {
  const [gone, timeline] = [[] as string[], new Timeline()];
  return { gone, timeline, presence: new ClientPresence({ scheduler: timeline, onGone: (name) => gone.push(name) }) };
}

test("the end of an old connection, even if it is told twice, does not end a newer one", async () => {
  const { gone, timeline, presence } = setUp();
  const [old, newer] = [presence.arrived("c"), presence.arrived("c")];
  old();
  old();
  await timeline.run(5_000);
  expect(gone).toEqual([]);
  newer();
  await timeline.run(6_000);
  expect(gone).toEqual(["c"]);
});

test("nobody is reported gone after the close", async () => {
  const { gone, timeline, presence } = setUp();
  presence.arrived("here");
  presence.arrived("left")();
  presence.close();
  await timeline.run(5_000);
  expect(gone).toEqual([]);
});
