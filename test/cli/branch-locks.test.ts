/** What the commands make of a participant's list of branches. */

import { expect, test } from "vitest";
import { locksCells, shownLocks, type BranchEntry } from "../../cli/branch-locks.ts";
import type * as proto from "../../proto/gen/index.ts";
import { services } from "../../runtime/net/grpc/index.ts";

/** The branches as they arrive, with the defaults of the fields that were not sent. */
function received(...branches: proto.BranchStatus[]): BranchEntry[] {
  const { responseSerialize, responseDeserialize } = services.participant.ListBranches;
  return responseDeserialize(responseSerialize({ branches })).branches;
}

const cellsOf = (branches: readonly BranchEntry[]) => shownLocks(branches).map(({ shown }) => locksCells(shown));

test("the waiters at a node of 0.24, which names none, follow from what its branches wait for", () => {
  const branches = received(
    { transaction: "holder", locks: ["a row"] },
    { transaction: "waiter", waitsFor: ["holder"] },
    { transaction: "idle" },
  );
  expect(cellsOf(branches)).toEqual([
    ["a row", "-", "waiter"],
    ["nothing yet", "holder", "-"],
  ]);
});

test("a database that has not answered is not said to have no locks and no waiters", () => {
  expect(cellsOf(received({ transaction: "holder", locksUnknown: "It is down." }))).toEqual([
    ["not known: It is down.", "not known", "not known"],
  ]);
});
