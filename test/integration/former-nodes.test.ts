/** A restored coordinator whose transactions name a participant's former node, of which no journal knows the service. */

import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { serveCoordinator } from "../../coordinator/index.ts";
import { serveParticipant } from "../../participant/index.ts";
import { Operator } from "../../cli/recovery/index.ts";
import type { Entry } from "../../runtime/engine/index.ts";
import { describeJournal, journalFile, NOBODY, restoreUnderNewName } from "../../runtime/journal/index.ts";
import { silentLog } from "../../runtime/base/telemetry/logs/index.ts";
import { temporaryDirectory } from "../runtime/journal/journals.ts";

const FORMER = "stock-0b9c5a5e";
const listen = "127.0.0.1:0";

function commitOf(sequence: number, participants: readonly string[]): Entry {
  const committed = { outcome: "committed", reason: null, detail: "", result: null, until: "retention" } as const;
  const transaction = `c.0001.0000000${sequence}`;
  return { kind: "closed", transaction, protocol: "2pc", outcome: { ...committed, participants }, atMs: Date.now() };
}

/** Restores the coordinator `c` and one participant with these commits, and starts both. */
async function restored(participant: string, final: readonly Entry[]) {
  const directory = temporaryDirectory();
  const [journal, database] = [journalFile(directory), join(directory, "data.db")];
  const renewal = { cluster: "nemcon", reason: "a test", before: NOBODY };
  restoreUnderNewName({ file: journal, meta: null, final }, { ...renewal, role: "coordinator", node: "c" });
  restoreUnderNewName({ file: database, meta: null, final }, { ...renewal, role: "participant", node: participant });
  const coordinator = await serveCoordinator({ node: "c", listen, directory }, { log: silentLog() });
  onTestFinished(() => coordinator.close());
  const config = { node: participant, listen, database, coordinators: [coordinator.address] };
  const running = await serveParticipant(config, { log: silentLog() });
  onTestFinished(() => running.close());
  await running.ready;
  const operator = new Operator(coordinator.address, new AbortController().signal);
  onTestFinished(() => operator.close());
  return { operator, journal };
}

test("the list for a service has the commits of an unknown node that is named like its copy, and no namesake's", async () => {
  const namesake = "stock-20240101";
  const commits = [commitOf(1, ["orders", FORMER]), commitOf(2, ["orders", namesake]), commitOf(3, ["stock-archived"])];
  const { operator } = await restored(namesake, commits);
  const listed: object[] = [];
  await operator.committed({ participant: "stock" }, [], (transactions) => listed.push(...transactions));
  expect(listed).toMatchObject([{ transaction: "c.0001.00000001", participants: ["orders", "stock"] }]);
});

test("a node that the coordinator waits for can be retired although it never connected, and then the earlier ids close", async () => {
  const { operator, journal } = await restored("orders", [commitOf(1, ["orders", FORMER])]);
  await expect.poll(() => operator.retire(FORMER, "replaced", false)).toMatchObject({ reason: "replaced" });
  await expect(operator.retire("stranger", "replaced", false)).rejects.toMatchObject({ reason: "UNKNOWN_PARTICIPANT" });
  await expect
    .poll(() => describeJournal(journal).rows.flatMap(({ entries }) => entries))
    .toContainEqual(expect.objectContaining({ kind: "watermark", coordinator: "c" }));
});
