/** The console beside very many transactions in doubt. The soak has 10,000, and prints what the answers take. */

import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../../../node/client/index.ts";
import { ConsoleApi } from "../../../support/console.ts";
import { byTier } from "../../../support/counts.ts";
import { Cluster, eventually, NEVER_MS } from "../../../support/processes/processes.ts";

/** A coordinator lets about 2,000 wait for a participant that has answered nothing yet. */
const COORDINATORS = byTier({ quick: 1, ci: 1, soak: 5 });
const EACH = byTier({ quick: 300, ci: 300, soak: 2_000 });
const ALL = COORDINATORS * EACH;

test("the first screen counts all transactions in doubt, and no answer grows with them", async () => {
  const patient = ["--links-ping-timeout-ms", "600000"];
  const options = { standbys: COORDINATORS, customers: ALL, coordinatorArgs: patient, participantArgs: patient };
  const cluster = await Cluster.open(options);
  onTestFinished(() => cluster.close());
  await cluster.start();
  await cluster.meshed();
  const silent = cluster.participants[1]!;
  silent.signal("SIGSTOP");
  const clients = cluster.standbys.map(({ address }) => connect(address, { inFlight: EACH }));
  onTestFinished(() => clients.forEach((client) => client.close()));
  for (let customer = 1; customer <= ALL; customer += 1) {
    const operations = [
      { sql: "UPDATE checking SET balance = balance + 1 WHERE customer = ?", parameters: [customer] },
    ];
    const branches = cluster.banks.map(({ name }) => ({ participant: name, operations }));
    void clients[customer % COORDINATORS]!.submit({ branches, timeoutMs: NEVER_MS }).catch(() => null);
  }
  const metrics = async () => (await fetch(`http://${cluster.participants[0]!.address}/metrics`)).text();
  const waiting = `nemcon_waiting_transactions{state="in-doubt"} ${ALL}\n`;
  await eventually("all are in doubt", async () => (await metrics()).includes(waiting));
  await Promise.all([...cluster.standbys, silent].map((server) => server.kill()));

  const api = new ConsoleApi(cluster.coordinator.address);
  const counts = async () =>
    (await api.overview()).problems.flatMap(({ kind, count }) => (kind === "in-doubt" ? count : []));
  await expect.poll(counts).toEqual(cluster.standbys.map(() => EACH));
  const { inDoubt, nodes } = await api.overview();
  expect([inDoubt.length, nodes.find(({ node }) => node === "bank-a")?.waiting]).toEqual([100, ALL]);
  expect((await api.list({ state: "in-doubt" })).transactions).toHaveLength(50);

  for (const path of ["", "/transactions?state=in-doubt", `/transactions/${inDoubt[0]!.transaction}`]) {
    const timesMs: number[] = [];
    for (let left = byTier({ quick: 1, ci: 1, soak: 9 }); left > 0; left -= 1) {
      // An act drops the coordinator's copy of the nodes' answers, also one that is refused.
      await api.post("/transactions/c.0001.zzzzzzzz/forget", { node: "c", reason: "ask again" });
      const beganMs = performance.now();
      expect(JSON.stringify(await api.get(path)).length).toBeLessThan(64 * 1024);
      timesMs.push(Math.round(performance.now() - beganMs));
    }
    if (timesMs.length > 1)
      process.stdout.write(`GET /v1/cluster${path} with ${ALL} in doubt: ${timesMs.join(", ")} ms\n`);
  }
});
