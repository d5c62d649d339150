/** A holder that reaches the store, and not what else it needs, hands its name to a replica that does (protocols §A.19-8). */

import { expect, onTestFinished, test } from "vitest";
import { LinkProxies } from "../../../lab/cluster/link-proxies.ts";
import { isMissing, startServer } from "../../support/database-servers.ts";
import { cutBetween } from "../../support/replicas/network.ts";
import { replicas, type ReplicaProcess } from "../../support/replicas/replicas.ts";

const TIMES = ["--times-lease-ms", "1500", "--links-ping-ms", "300", "--links-ping-timeout-ms", "1000"];

const handovers = ({ stderr }: ReplicaProcess): number =>
  stderr.split("over to a replica that reaches more").length - 1;

test.skipIf(isMissing("postgres"))("names move to replicas that can serve, and stay while none can", async () => {
  const [server, group, network] = [await startServer("postgres"), replicas(), new LinkProxies()];
  onTestFinished(() => (network.close(), server.close()));
  await server.create("shop", "CREATE TABLE entry (id text)");
  const common = ["--journal", server.urlOf("postgres"), ...TIMES];
  const [east, west] = [
    await group.add("east", "coordinator", ...common),
    await group.add("west", "coordinator", ...common),
  ];
  const shops: ReplicaProcess[] = [];
  for (const name of ["a", "b"]) {
    const database = `postgres://postgres@${await network.tunnel(name, "database", `127.0.0.1:${server.port}`)}/shop`;
    const ways = ["--coordinators", east.address, "--fault-links-through", await network.proxyFor(name)];
    shops.push(await group.add(name, "participant", "--node", "shop", "--database", database, ...ways, ...common));
  }
  for (const { name, address } of [east, west]) network.name(address, name);
  await Promise.all(group.all.map((each) => each.start()));
  await group.commit(west.address, "before");

  for (const from of ["west", "database"]) {
    const holder = await group.activeOf(shops);
    cutBetween(network, [holder.name], [from]);
    await group.until(`the holder without ${from} hands over`, async () => (await group.activeOf(shops)) !== holder);
    await group.commit(west.address, `without ${from}`);
    network.heal();
  }

  const before = shops.map(handovers);
  cutBetween(network, ["a", "b"], ["west"]);
  await group.until("the coordinator that no replica reaches hands over", () => handovers(west) > 0);
  await group.until("its name is adopted", async () => (await east.metric("nemcon_journals_held")) === 2);
  expect((await fetch(`http://${west.address}/readyz`)).status).toBe(503);
  expect(shops.map(handovers)).toEqual(before);
  network.heal();
  await group.until("it is ready again", async () => (await fetch(`http://${west.address}/readyz`)).ok);
  await group.commit(west.address, "after");
  expect(group.all.map(({ stderr }) => stderr).join()).not.toMatch(/"alarm"|Not expected now/);
});
