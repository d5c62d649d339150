/** A submit that is tried again after conflicts. The coordinator only says so: the network and the clock are simulated. */

import { expect, onTestFinished, test, vi } from "vitest";
import { Submits } from "../../../coordinator/transactions/submits.ts";
import { simulatedCluster } from "../../../lab/testing/index.ts";

test("every other try begins anew, and those between have the age of the first", async () => {
  const cluster = await simulatedCluster({ participants: { shop: "CREATE TABLE stock (left INTEGER)" } });
  onTestFinished(() => cluster.close());
  const ages: (number | undefined)[] = [];
  const submit = vi.spyOn(Submits.prototype, "submit").mockImplementation(({ id, ageMs }, tell) => {
    ages.push(ageMs);
    const transaction = id ?? "";
    if (ages.length === 5) tell({ outcome: "committed", results: new Map(), heuristic: false }, transaction);
    else tell({ outcome: "aborted", reason: "CONFLICT", detail: "", participant: "shop" }, transaction);
    return transaction;
  });
  onTestFinished(() => submit.mockRestore());
  const branches = [{ participant: "shop", operations: [{ sql: "UPDATE stock SET left = left - 1" }] }];
  const outcome = await cluster.until(cluster.client.submit({ branches, retryConflicts: true }));
  expect(outcome.kind).toBe("committed");
  const [, second = 0, , fourth = 0] = ages;
  expect(ages).toEqual([0, second, 0, fourth, 0]);
  expect(second).toBeGreaterThan(0);
  expect(fourth).toBeGreaterThan(second);
});
