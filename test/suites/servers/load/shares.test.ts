/**
 * A greedy caller that has filled a coordinator is refused, and a modest one beside it is not. How much each of them gets
 * done under load is held in virtual time by test/coordinator/admission/admission.test.ts.
 */

import { hash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { connect, type Client } from "../../../../node/client/index.ts";
import { freshDirectory } from "../../../cli/nemcon.ts";
import { Cluster, NEVER_MS } from "../../../support/processes/processes.ts";
import { Stubs } from "../../../support/processes/stubs.ts";

const callers = join(freshDirectory(afterAll), "callers.yaml");
/** Half as many may wait for one participant, and half as many may be open. */
const QUEUE = 8;

let cluster: Cluster;
beforeAll(async () => {
  const known = (token: string) => ({ token: `sha256:${hash("sha256", token)}`, rights: ["submit"] });
  const others = ["submit", "read", "operate"];
  writeFileSync(callers, JSON.stringify({ greedy: known("greedy"), modest: known("modest"), others }));
  cluster = await Cluster.open({
    banks: 3,
    coordinatorArgs: ["--callers", callers, "--limits-queue", String(QUEUE), "--links-ping-timeout-ms", "60000"],
  });
  await cluster.start();
});
afterAll(() => cluster.close());

function clientOf(token: string): Client {
  const retryBudget = { ratio: 0, reserve: 0 };
  const client = connect(cluster.coordinator.address, { token, retryBudget, defaultTimeoutMs: NEVER_MS });
  onTestFinished(() => client.close());
  return client;
}

const at = (participant: string) => ({ branches: [{ participant, operations: [{ sql: "SELECT 1" }] }] });

test("transactions under way", async () => {
  const [greedy, modest] = [clientOf("greedy"), clientOf("modest")];
  const stopped = cluster.participants.slice(0, 2);
  for (const bank of stopped) bank.signal("SIGSTOP");
  const stubs = new Stubs(cluster.coordinator.address);
  onTestFinished(() => stubs.close());
  const waiting: Promise<unknown>[] = [];
  const open = async () => (await stubs.rest(100)).filter(({ state }) => !["committed", "aborted"].includes(state));
  // One after the other: a submit counts twice until its turn has come.
  for (let count = 1; count <= QUEUE; count += 1) {
    waiting.push(greedy.submit(at(count % 2 === 0 ? "bank-a" : "bank-b")));
    await expect.poll(open).toHaveLength(count);
  }
  await expect(greedy.submit(at("bank-c"))).rejects.toMatchObject({ reason: "OVERLOADED" });
  expect(await modest.submit(at("bank-c"))).toMatchObject({ kind: "committed" });
  for (const bank of stopped) bank.signal("SIGCONT");
  await Promise.all(waiting);
});

test("open transactions", async () => {
  const [greedy, modest] = [clientOf("greedy"), clientOf("modest")];
  for (let open = 0; open < QUEUE / 2; open += 1) await greedy.begin();
  await expect(greedy.begin()).rejects.toMatchObject({ reason: "OVERLOADED" });
  expect(await (await modest.begin()).abort()).toMatchObject({ kind: "aborted" });
});
