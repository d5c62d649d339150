/** A client is gone when it has had no connection for a second, and only then. */

import { expect, test } from "vitest";
import { ClientPresence } from "../../../coordinator/transactions/client-presence.ts";
import { Timeline } from "../../../lab/simulate/world/timeline.ts";

test("a client that is back within a second is not gone; one that is not back is", async () => {
  const gone: string[] = [];
  const timeline = new Timeline();
  const presence = new ClientPresence({ scheduler: timeline, onGone: (client) => gone.push(client) });
  for (const client of ["back", "dead"]) presence.arrived(client)();
  timeline.after(999, () => {
    gone.push("nobody so far");
    presence.arrived("back");
  });
  await timeline.run(1_001);
  expect(gone).toEqual(["nobody so far", "dead"]);
});
