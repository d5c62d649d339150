/** Real processes: what a killed coordinator with acceptors left is closed at every node when it is back, and stays true for clients. */

import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { IdRanges, rangeOf } from "../../../runtime/engine/index.ts";
import { describeJournal } from "../../../runtime/journal/inspect.ts";
import { Cluster, eventually, type Server } from "../../support/processes/processes.ts";

const SUBMITS = 20;

let cluster: Cluster;

beforeEach(async () => {
  cluster = await Cluster.open({ banks: 2, acceptors: 3, customers: SUBMITS });
  await cluster.start();
  await cluster.meshed();
});
afterEach(() => cluster.close());

async function submit(customer: number): Promise<string> {
  const operations = [{ sql: "UPDATE checking SET balance = balance + 1 WHERE customer = ?", parameters: [customer] }];
  const outcome = await cluster.client.submit({
    branches: cluster.banks.map(({ name: participant }) => ({ participant, operations })),
  });
  if (outcome.kind !== "committed") throw new Error(JSON.stringify(outcome));
  return outcome.transaction;
}

/** Whether a node has written down that all of these ids are closed. */
function hasClosed({ name }: Server, ids: readonly string[]): boolean {
  const journal = cluster.banks.find((bank) => bank.name === name)?.file ?? join(cluster.directory, name);
  const word = describeJournal(journal)
    .rows.flatMap((row) => row.entries)
    .findLast((entry) => entry.kind === "watermark");
  if (word === undefined) return false;
  const except = IdRanges.of(word.except.map(rangeOf));
  return ids.every((id) => id < word.below && !except.has(id));
}

test("killed right after its last commits", async () => {
  const ids = await Promise.all(Array.from({ length: SUBMITS }, (_, at) => submit(at + 1)));
  await cluster.coordinator.kill();
  await cluster.start();
  const others = [...cluster.participants, ...cluster.acceptors];
  await eventually(
    () => `all is closed at ${others.map(({ name }) => name).join(", ")}`,
    () => Promise.resolve(others.every((each) => hasClosed(each, ids))),
  );
  const states = await Promise.all(ids.map((id) => cluster.client.transaction(id)));
  expect(states.map(({ state }) => state)).toEqual(ids.map(() => "committed"));
});
