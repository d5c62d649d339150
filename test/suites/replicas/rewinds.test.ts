/** The store of the journals is copied, goes back, or gets a second primary (protocols §A.21). */

import { describe, expect, onTestFinished, test } from "vitest";
import { connect } from "../../../node/client/index.ts";
import { nemcon } from "../../cli/nemcon.ts";
import { isMissing, startServer } from "../../support/database-servers.ts";
import { wayTo } from "../../support/replicas/network.ts";
import { copyByDump, primaryAndStandby } from "../../support/replicas/postgres.ts";
import { replicas, type ReplicaProcess } from "../../support/replicas/replicas.ts";

const LEASE = ["--times-lease-ms", "1500"];
const TABLE = "CREATE TABLE entry (id text)";

async function shopOver(journal: string, database: string, coordinatorCount = 1) {
  const group = replicas();
  const coordinators: ReplicaProcess[] = [];
  for (let at = 0; at < coordinatorCount; at += 1)
    coordinators.push(await group.add(`c${at}`, "coordinator", "--journal", journal, ...LEASE));
  const { address } = coordinators[0]!;
  const flags = ["--node", "shop", "--database", database, "--journal", journal, "--coordinators", address];
  const shop = await group.add("shop", "participant", ...flags, ...LEASE);
  const startAll = () => Promise.all(group.all.map((each) => each.start()));
  await startAll();
  const order = (key: string, at = address) => group.commit(at, key);
  return { group, coordinators, address, shop, order, startAll };
}

async function ownServer() {
  const server = await startServer("postgres");
  onTestFinished(() => server.close());
  await server.create("shop", TABLE);
  return server;
}

describe.skipIf(isMissing("postgres"))("on real servers", () => {
  test("after a failover that loses commits all replicas stop, stay stopped on new disks, and can be restored", async () => {
    const [store, data] = await Promise.all([primaryAndStandby(), ownServer()]);
    const way = await wayTo(() => store.primary.port);
    const journal = `postgres://postgres@127.0.0.1:${way.port}/postgres`;
    const { group, coordinators, address, shop, order, startAll } = await shopOver(journal, data.urlOf("shop"));
    const kept = await order("kept");
    const lost = await store.failOverWithout(() => order("lost"));
    await group.until("all have stopped", () => group.all.every(({ isAlive }) => !isAlive));
    for (const { stderr } of group.all) expect(stderr).toContain('"alarm":"stale-store"');
    await Promise.all(group.all.map((each) => each.lose()));
    expect(await startAll()).toEqual([false, false]);

    const steps = [
      [coordinators[0]!, "coordinator-1", []],
      [shop, "shop", ["--at", address]],
    ] as const;
    for (const [replica, node, at] of steps) {
      const moved = await nemcon(["operator", "move-out", replica.directory, "--node", node, "--journal", journal]);
      expect(moved.stdout).toContain("restore it before you start it");
      expect(await replica.start(["--node", node])).toBe(false);
      const restored = await nemcon(["operator", "restore", replica.directory, ...at, "--reason", "failover", "--yes"]);
      expect(restored.stdout, restored.stderr).toContain("There may be more");
      expect(restored.stdout).not.toContain("coordinator-1 was not asked");
      expect(await replica.start(["--node", node]), replica.stderr).toBe(true);
      expect((await nemcon(["operator", "restore", replica.directory, "--list"])).stdout).toContain("(failover)");
    }
    await order("later");
    expect(await order("kept")).toBe(kept);
    const client = connect(address);
    onTestFinished(() => client.close());
    await expect(client.transaction(lost)).rejects.toMatchObject({ reason: "RECORD_LOST" });
  });

  test("replicas that were stopped while their store went back notice it by their directories", async () => {
    const server = await ownServer();
    const url = server.urlOf("shop");
    const { group, order, startAll } = await shopOver(url, url);
    await order("kept");
    await server.sql("shop", "CREATE TABLE backup AS TABLE nemcon.log");
    await order("lost");
    await Promise.all(group.all.map((each) => each.kill("SIGTERM")));
    const states = async () => (await server.sql("shop", "SELECT DISTINCT state FROM nemcon.log")).flat();
    const putBack = () => server.sql("shop", "DELETE FROM nemcon.log", "INSERT INTO nemcon.log TABLE backup");
    await putBack();
    const way = await wayTo(() => server.port);
    expect(await group.all[0]!.start(["--journal", `postgres://postgres@127.0.0.1:${way.port}/shop`])).toBe(false);
    expect([group.all[0]!.stderr, await states()]).toEqual([
      expect.stringContaining("stale-store"),
      expect.not.arrayContaining(["stale"]),
    ]);
    expect([await startAll(), await startAll(), await states()]).toEqual([
      [false, false],
      [false, false],
      expect.arrayContaining(["stale"]),
    ]);
    // Another backup is tried.
    await putBack();
    expect(await startAll()).toEqual([false, false]);
    for (const { stderr } of group.all) expect(stderr).toContain('"alarm":"stale-store"');
  });

  test("all replicas move to the new primary while the old one still answers", async () => {
    const store = await primaryAndStandby();
    await store.primary.create("shop", TABLE);
    const way = await wayTo(() => store.primary.port);
    const url = `postgres://postgres@127.0.0.1:${way.port}/shop`;
    const { group, coordinators, order } = await shopOver(url, url, 2);
    await order("before");
    await store.failOverBesideOldPrimary(async () => {
      for (const { name, address } of coordinators) await order(name, address);
      await coordinators[1]!.kill();
      await group.until("its name is adopted", async () => (await coordinators[0]!.metric("nemcon_journals_held")) > 1);
    });
    expect(group.said()).not.toContain('"alarm"');
  });

  test("a cluster on a copy of the store dials no address of the original", async () => {
    const server = await ownServer();
    const original = await shopOver(server.urlOf("shop"), server.urlOf("shop"), 2);
    await original.order("before");
    await original.coordinators[1]!.kill("SIGTERM");
    const adopted = "SELECT FROM nemcon.log WHERE state = 'adopted'";
    await original.group.until("a name is adopted", async () => (await server.sql("shop", adopted)).length > 0);
    await server.create("staging", "SELECT 1");
    await copyByDump(server, "shop", "staging");
    // The original's coordinator is reached through this way, and the copy's participant need not wait for a lease.
    let dialled = 0;
    const way = await wayTo(() => ((dialled += 1), Number(original.address.split(":")[1])));
    await server.sql(
      "staging",
      `UPDATE nemcon.log SET address = '127.0.0.1:${way.port}'`,
      "UPDATE nemcon.log SET state = 'released' WHERE name = 'shop'",
    );
    await (await shopOver(server.urlOf("staging"), server.urlOf("staging"))).order("staging");
    await original.order("after");
    expect(dialled).toBe(0);
  });
});
