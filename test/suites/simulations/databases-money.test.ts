/** Transfers and audits over real journals and databases, with crashes at every write: what clients were told is what the tables hold. */

import { expect, test } from "vitest";
import { brokenOverDatabases } from "../../lab/simulate/databases.ts";

test("no money comes or goes, and no rule is broken", async () => {
  expect(await brokenOverDatabases("money")).toBeNull();
});
