/** Transactions that conflict at random, over real journals and databases, with crashes at every write: the simulator's rules hold. */

import { expect, test } from "vitest";
import { brokenOverDatabases, Databases, drawOverDatabases } from "./databases.ts";

test("no rule is broken", async () => {
  expect(await brokenOverDatabases("operations")).toBeNull();
});

test("the same seed gives the same run", async () => {
  const databases = new Databases();
  try {
    const schedule = drawOverDatabases("operations", 1);
    expect(await databases.run(schedule)).toEqual(await databases.run(schedule));
  } finally {
    databases.close();
  }
});
