/** A load balancer gives some connections to a machine that is lost, and that refuses nothing. */

import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { grpcDial } from "../../../node/client/connection/connection.ts";
import { portOf } from "../../../runtime/net/index.ts";
import { NEVER_MS } from "../../support/processes/processes.ts";
import { Cluster } from "./cluster.ts";

test("a dial overlaps its attempts until one reaches a server", async () => {
  const cluster = await Cluster.start();
  onTestFinished(() => cluster.close());
  const { address } = await cluster.proxy();
  const lost: Socket[] = [];
  const balancer = createServer((socket) => {
    socket.on("error", () => undefined);
    if (lost.length === 0) lost.push(socket.resume());
    else socket.pipe(connect(portOf(address), "127.0.0.1").on("error", () => socket.destroy())).pipe(socket);
  });
  await once(balancer.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => (balancer.close(), lost.forEach((socket) => socket.destroy())));
  const open = await grpcDial()(`127.0.0.1:${(balancer.address() as AddressInfo).port}`, new AbortController().signal);
  expect(open?.isReady).toBe(true);
  open?.close();
});

test("a keyed transaction takes its key from a begin whose answer was lost", async () => {
  const cluster = await Cluster.start({ coordinator: { "times.idleMs": String(NEVER_MS) } });
  onTestFinished(() => cluster.close());
  const proxy = await cluster.proxy();
  const client = cluster.client({}, proxy.address);
  await client.query("bank-a", "SELECT 1");
  proxy.silence();
  const options = { key: "order", keyAt: "bank-a", timeoutMs: NEVER_MS };
  const ordered = client.transact((tx) => tx.on("bank-a").sql("INSERT INTO entry (number) VALUES (1)"), options);
  await expect.poll(() => [...cluster.participant("bank-a").participant.branches()].length).toBe(1);
  proxy.cut();
  proxy.speak();
  expect(await ordered).toMatchObject({ kind: "committed" });
});
