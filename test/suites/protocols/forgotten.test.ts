/** Real processes with acceptors: a submit that never arrived is told an abort, which may be run again, and never "forgotten". */

import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import type * as proto from "../../../proto/gen/index.ts";
import { rangeOf } from "../../../runtime/engine/outcomes/ranges.ts";
import { describeJournal } from "../../../runtime/journal/inspect.ts";
import { Cluster, eventually } from "../../support/processes/processes.ts";
import { call, Stubs } from "../../support/processes/stubs.ts";

let cluster: Cluster;
let stubs: Stubs;

beforeEach(async () => {
  cluster = await Cluster.open({ banks: 2, acceptors: 3, customers: 10 });
  await cluster.start();
  stubs = new Stubs(cluster.coordinator.address);
});
afterEach(async () => {
  stubs.close();
  await cluster.close();
});

/** The first id that a new stream is given; what ends the stream. */
async function given(): Promise<{ id: string; cut: () => void }> {
  const stream = stubs.coordinator.SubmitStream();
  stream.on("error", () => undefined);
  const ids = await new Promise<NonNullable<proto.SubmitStreamResponse__Output["ids"]>>((resolve) =>
    stream.on("data", (message: proto.SubmitStreamResponse__Output) => message.ids && resolve(message.ids)),
  );
  const id = `${ids.prefix}${Number(ids.first).toString(36).padStart(8, "0")}`;
  return { id, cut: () => stream.cancel() };
}

async function submitted(transaction: string): Promise<unknown> {
  const operations = [{ sql: { statement: "UPDATE checking SET balance = balance + 1 WHERE customer = 1" } }];
  const branches = cluster.banks.map(({ name: participant }) => ({ participant, operations }));
  const { outcome } = await call<{ outcome: { kind: string; reason: string } | null }>((options, done) =>
    stubs.coordinator.Submit({ transaction, branches }, options, done),
  );
  return outcome;
}

function isClosed(id: string): boolean {
  const entries = describeJournal(join(cluster.directory, "c")).rows.flatMap((row) => row.entries);
  return entries.some(
    (entry) =>
      entry.kind === "watermark" && id < entry.below && !entry.except.some((range) => rangeOf(range).first === id),
  );
}

const ABORTED = { kind: "OUTCOME_KIND_ABORTED", reason: "COORDINATOR_RESTARTED" };

test("its coordinator was stopped in order and started again", async () => {
  const { id } = await given();
  await cluster.coordinator.kill("SIGTERM");
  await cluster.start();
  expect(await submitted(id)).toMatchObject(ABORTED);
});

test("its stream was cut, and its id is closed since", async () => {
  const { id, cut } = await given();
  cut();
  await eventually("its coordinator has written down that it is closed", () => Promise.resolve(isClosed(id)));
  expect(await submitted(id)).toMatchObject(ABORTED);
});
