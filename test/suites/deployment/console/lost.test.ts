/** The console after nodes were lost: its advice leads to the same end at every participant. */

import { rmSync, copyFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { nemcon } from "../../../cli/nemcon.ts";
import { ConsoleApi, seenAt } from "../../../support/console.ts";
import { Cluster, type ClusterOptions } from "../../../support/processes/processes.ts";

async function started(options: ClusterOptions) {
  const cluster = await Cluster.open(options);
  onTestFinished(() => cluster.close());
  await cluster.start();
  await cluster.meshed();
  return { cluster, api: new ConsoleApi(cluster.coordinator.address) };
}

test("a restored coordinator is not called dead, and a manual commit is advised for the other branch too", async () => {
  const { cluster, api } = await started({});
  const { coordinator, participants, banks } = cluster;
  const [directory, backup] = [join(cluster.directory, "c"), join(cluster.directory, "c.backup")];
  await nemcon(["operator", "backup", directory, backup]);
  await coordinator.kill();
  await coordinator.start(["--fault-kill-after-write", "1"]);
  await cluster.linked();
  const operations = [{ sql: "UPDATE checking SET balance = 7 WHERE customer = 1" }];
  const body = JSON.stringify({ branches: banks.map(({ name }) => ({ participant: name, operations })) });
  const request = { method: "POST", headers: { "Content-Type": "application/json" }, body };
  await fetch(`${api.url}/v1/transactions`, request).catch(() => null);
  await coordinator.ended;
  rmSync(join(directory, "journal.db-wal"), { force: true });
  copyFileSync(backup, join(directory, "journal.db"));
  const agreed = ["--reason", "lost", "--yes"];
  expect(await nemcon(["operator", "restore", directory, "--at", participants[0]!.address, ...agreed])).toMatchObject({
    code: 0,
  });
  await coordinator.start();

  await expect
    .poll(async () => (await api.overview()).problems)
    .toMatchObject([{ kind: "in-doubt", why: expect.stringContaining("older copy") }]);
  const id = (await api.overview()).inDoubt[0]!.transaction;
  await expect
    .poll(() => seenAt(participants[0]!.address, id))
    .toMatchObject({ wasCommitted: false, hasOutlivedCoordinator: true });
  expect(await api.transaction(id)).toMatchObject({
    unanswered: [],
    next: [
      { text: expect.stringContaining("was restored from a copy") },
      ...banks.map(() => ({ command: expect.stringMatching(/DECISION$/) })),
    ],
  });
  await api.post(`/transactions/${id}/resolve`, {
    node: "bank-a",
    decision: "commit",
    reason: "it was told committed",
  });
  expect((await api.transaction(id)).acts.map(({ act }) => act)).not.toContain("forget");
  expect(await api.post(`/transactions/${id}/forget`, { node: "bank-a", reason: "too early" })).toMatchObject({
    status: 200,
  });
  expect((await api.transaction(id)).next.at(-1)?.command).toMatch(/--at bank-b@\S+ --decision commit$/);
});

test("a retired participant is no problem, also where acceptors have known it", async () => {
  const { cluster, api } = await started({ acceptors: 1 });
  await cluster.participants[1]!.kill();
  await expect.poll(api.titles).toEqual(["The participant bank-b does not answer"]);
  await nemcon(["operator", "retire", "bank-b", "--at", cluster.coordinator.address, "--reason", "lost", "--yes"]);
  await expect.poll(api.titles).toEqual([]);
  expect(await (await fetch(`http://${cluster.acceptors[0]!.address}/metrics`)).text()).not.toMatch(
    /^nemcon_peer_up.* 0$/m,
  );
});
