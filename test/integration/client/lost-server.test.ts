/** A load balancer gives some connections to a machine that is lost, and that refuses nothing. */

import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { grpcDial } from "../../../node/client/connection/connection.ts";
import { portOf } from "../../../runtime/net/index.ts";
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
