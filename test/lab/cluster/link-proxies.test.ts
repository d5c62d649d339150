/** The network between servers can be cut one way or both, slowed down, and made whole. */

import { request } from "node:http";
import { connect, createServer, type Server, type Socket } from "node:net";
import { afterEach, beforeEach, expect, test } from "vitest";
import { LinkProxies } from "../../../lab/cluster/index.ts";

let proxies: LinkProxies;
let server: Server;
let address: string;
/** What the server has received, and the connection to its client. */
let received: string;
let accepted: Socket | null;

beforeEach(async () => {
  proxies = new LinkProxies();
  received = "";
  accepted = null;
  server = createServer((socket) => {
    accepted = socket;
    socket.on("data", (data) => (received += data.toString())).on("error", () => undefined);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const bound = server.address();
  address = `127.0.0.1:${typeof bound === "object" ? bound?.port : 0}`;
  proxies.name(address, "b");
});

afterEach(() => {
  proxies.close();
  accepted?.destroy();
  server.close();
});

async function connection(node = "a"): Promise<Socket> {
  const [host, port] = (await proxies.proxyFor(node)).split(":");
  return new Promise((resolve, reject) => {
    const asked = request({ host, port, method: "CONNECT", path: address }).once("error", reject);
    asked.once("connect", (_response, socket: Socket) => resolve(socket.on("error", () => undefined))).end();
  });
}

test("a tunnel carries only what its ends send, and is cut like any connection between them", async () => {
  const [host = "", port] = (await proxies.tunnel("a", "b", address)).split(":");
  const socket = connect(Number(port), host).on("error", () => undefined);
  let answered = "";
  socket.on("data", (data) => (answered += data.toString())).write("1");
  await expect.poll(() => received).toBe("1");
  proxies.set("a", "b", { isCut: true });
  socket.write("2");
  accepted?.write("answer");
  await expect.poll(() => answered).toBe("answer");
  expect(received).toBe("1");
  proxies.heal();
  await expect.poll(() => received).toBe("12");
});

test("what is sent into a cut network arrives when it is whole again, in order", async () => {
  const socket = await connection();
  expect(proxies.pairs()).toEqual(["a b"]);
  socket.write("1");
  await expect.poll(() => received).toBe("1");
  proxies.set("a", "b", { isCut: true });
  socket.write("2");
  // The other direction still works.
  let answer = "";
  socket.on("data", (data) => (answer += data.toString()));
  accepted?.write("answer");
  await expect.poll(() => answer).toBe("answer");
  socket.write("3");
  expect(received).toBe("1");
  proxies.heal();
  await expect.poll(() => received).toBe("123");
});

test("a slow network delays data, and keeps its order when it becomes faster", async () => {
  const socket = await connection();
  proxies.set("a", "b", { delayMs: 100, jitterMs: 20 });
  const beganMs = performance.now();
  socket.write("1");
  await new Promise((resolve) => setImmediate(resolve));
  proxies.set("a", "b", { delayMs: 100 });
  socket.write("2");
  await expect.poll(() => received).toBe("12");
  expect(performance.now() - beganMs).toBeGreaterThanOrEqual(99);
});

test("nobody connects, and no connection is seen to end, while the network is cut", async () => {
  const socket = await connection();
  proxies.set("a", "b", { isCut: true });
  let isClosed = false;
  accepted?.once("close", () => (isClosed = true));
  socket.destroy();
  let isConnected = false;
  const second = connection().finally(() => (isConnected = true));
  // Another node connects meanwhile.
  (await connection("c")).destroy();
  expect([isConnected, isClosed]).toEqual([false, false]);
  proxies.heal();
  (await second).destroy();
  await expect.poll(() => isClosed).toBe(true);
});

test("a connection that begins in a cut network is made when both ways are whole, and no other one with it", async () => {
  proxies.set("a", "b", { isCut: true });
  proxies.set("b", "a", { isCut: true });
  proxies.set("c", "b", { isCut: true });
  const made: string[] = [];
  for (const node of ["a", "c"])
    connection(node).then(
      () => made.push(node),
      () => undefined,
    );
  // Another node connects after them.
  const others = async (): Promise<string[]> => {
    (await connection("d")).destroy();
    return made;
  };
  expect(await others()).toEqual([]);
  proxies.set("a", "b", {});
  expect(await others()).toEqual([]);
  proxies.set("b", "a", {});
  await expect.poll(() => made).toEqual(["a"]);
  expect(await others()).toEqual(["a"]);
});

test("what was under way from a node that lost power never arrives", async () => {
  const socket = await connection();
  proxies.set("a", "b", { isCut: true });
  socket.write("lost");
  await expect.poll(() => socket.writableLength).toBe(0);
  proxies.lose("a");
  proxies.heal();
  const next = await connection();
  next.write("next");
  await expect.poll(() => received).toBe("next");
});
