/** The migration of each role's journal is killed at its writes. */

import { expect, test } from "vitest";
import { inSoak } from "../../support/counts.ts";
import { killAtEachWrite, strace } from "../../released/data/kills.ts";

test.skipIf(strace === null).each([
  ["sqlite", inSoak ? 1 : 17],
  ["a1", inSoak ? 1 : 17],
  // Its megabyte of rows takes over a thousand writes of the same kind.
  ["c", inSoak ? 25 : 250],
])("a killed migration leaves the earlier journal of %s or the new one, whole", async (node, every) => {
  const { earlier, today } = await killAtEachWrite(node, every);
  expect(Math.min(earlier, today)).toBeGreaterThan(0);
});
