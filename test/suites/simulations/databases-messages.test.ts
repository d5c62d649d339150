/** Idempotency keys, messages and locks over real journals and databases, with crashes at every write: the simulator's rules hold. */

import { expect, test } from "vitest";
import { brokenOverDatabases } from "../../lab/simulate/databases.ts";

test("every request, message and token counts once", async () => {
  expect(await brokenOverDatabases("messages", { quick: 10, ci: 12, soak: 120 })).toBeNull();
});
