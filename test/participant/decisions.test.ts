/** How a branch of a restored copy ends, by what its coordinator says of the transaction. */

import { expect, test } from "vitest";
import { decisionIn } from "../../participant/index.ts";

test.for([
  ["preparing", null],
  ["in-doubt", null],
  ["committing", "commit"],
  ["committed", "commit"],
  ["aborting", "abort"],
  ["aborted", "abort"],
] as const)("a transaction that is %s gives the decision %s", ([state, decision]) => {
  const told = { state, reason: "", detail: "", protocol: "2pc-presumed-commit", participants: ["bank", "shop"] };
  expect(decisionIn(told, "c.0001.00000001", "bank")).toBe(decision);
});
