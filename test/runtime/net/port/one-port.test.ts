/** gRPC and HTTP/1.1 on one port. */

import { mkdtempSync, rmSync } from "node:fs";
import type { RequestListener } from "node:http";
import { connect } from "node:net";
import { once } from "node:events";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { connect as connectTls } from "node:tls";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { makeCertificates } from "../../../../cli/certificates/make.ts";
import { OnePort, type HttpHost, type LoadHttp, type OnePortOptions } from "../../../../runtime/net/port/one-port.ts";
import { LINK_PREFACE } from "../../../../runtime/net/link/socket.ts";
import { TlsIdentity } from "../../../../runtime/net/tls.ts";

const open: OnePort[] = [];
afterEach(() => Promise.all(open.splice(0).map((port) => port.close(0))));

async function start(
  http: LoadHttp,
  more: Partial<OnePortOptions> = {},
): Promise<{ readonly port: number; readonly grpc: string[] }> {
  const grpc: string[] = [];
  const injectConnection = (connection: { read(): unknown; destroy(): unknown }): void => {
    grpc.push(String(connection.read()));
    connection.destroy();
  };
  const onePort = new OnePort({ grpc: { injectConnection }, http, isServing: () => true, ...more });
  open.push(onePort);
  return { port: await onePort.listen(0, "127.0.0.1"), grpc };
}

const hello: LoadHttp = () => Promise.resolve((_request, response) => response.end("hello"));

test("the first bytes decide, however few of them come at a time", async () => {
  const { port, grpc } = await start(hello);
  const http2 = connect({ port, host: "127.0.0.1", noDelay: true }).resume();
  const closed = once(http2, "close");
  for (const letter of "PRI * HTTP/2.0") {
    http2.write(letter);
    await new Promise(setImmediate);
  }
  await closed;
  expect(grpc).toEqual([expect.stringMatching(/^PRI /)]);
  const http1 = connect({ port, host: "127.0.0.1" });
  http1.write("P");
  await new Promise(setImmediate);
  http1.write("OST / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
  let answer = "";
  for await (const part of http1) answer += String(part);
  expect(answer).toMatch(/^HTTP\/1.1 200 OK[^]*hello$/);
});

test("a client that has sent all that it will send gets its answer, however late", async () => {
  const { port } = await start(() =>
    Promise.resolve(({ socket }, response) => socket.once("end", () => setImmediate(() => response.end("late")))),
  );
  const client = connect({ port, host: "127.0.0.1", allowHalfOpen: true });
  client.end("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
  let answer = "";
  for await (const part of client) answer += String(part);
  expect(answer).toMatch(/^HTTP\/1.1 200 OK[^]*late$/);
});

test("a connection that says nothing is closed", async () => {
  const { port } = await start(hello, { silentMs: 20 });
  const silent = connect({ port, host: "127.0.0.1" }).resume();
  expect(await once(silent, "close")).toEqual([false]);
});

test("a stop waits for requests that run, ends those without an end, and closes idle connections", async () => {
  let finish: () => void = () => undefined;
  const { port } = await start(({ stopping }) =>
    Promise.resolve(({ url }, response) => {
      response.write("begun ");
      if (url === "/endless") stopping.addEventListener("abort", () => response.end("stopped"));
      else finish = () => response.end("finished");
    }),
  );
  const get = (path: string) => fetch(`http://127.0.0.1:${port}${path}`);
  const [endless, slow] = await Promise.all([get("/endless"), get("/slow")]);
  const closed = open.splice(0).map((onePort) => onePort.close(10_000));
  expect(await endless.text()).toBe("begun stopped");
  await expect(get("/late")).rejects.toThrow("fetch failed");
  finish();
  expect(await slow.text()).toBe("begun finished");
  await Promise.all(closed);
});

test("a stop answers a request that was half sent when it began, however long that takes", async () => {
  const { promise: asked, resolve } = Promise.withResolvers<() => void>();
  const { port } = await start(() => Promise.resolve((_request, response) => resolve(() => response.end("answered"))));
  const [idle, client] = [connect({ port, host: "127.0.0.1" }).resume(), connect({ port, host: "127.0.0.1" })];
  client.write("GET / HTTP/1.1\r\n");
  await Promise.all([once(idle, "connect"), once(client, "connect")]);
  const closed = open.splice(0).map((onePort) => onePort.close(10_000));
  client.write("Host: x\r\n\r\n");
  const finish = await asked;
  await once(idle, "close");
  finish();
  let answer = "";
  for await (const part of client) answer += String(part);
  expect(answer).toMatch(/^HTTP\/1.1 200 OK[^]*answered$/);
  await Promise.all(closed);
});

test("a client that was not told of the stop gets an answer to its next request", async () => {
  let finish: () => void = () => undefined;
  const { port } = await start(() =>
    Promise.resolve(({ url }, response) => {
      response.write("begun ");
      finish = () => response.end(url);
      if (url === "/next") finish();
    }),
  );
  const client = connect({ port, host: "127.0.0.1" }).setEncoding("utf8");
  let answer = "";
  client.on("data", (part) => (answer += part));
  client.write("GET /first HTTP/1.1\r\nHost: x\r\n\r\n");
  await once(client, "data");
  const closed = open.splice(0).map((onePort) => onePort.close(10_000));
  finish();
  while (!answer.includes("/first")) await once(client, "data");
  client.write("GET /next HTTP/1.1\r\nHost: x\r\n\r\n");
  await Promise.all([once(client, "close"), ...closed]);
  expect(answer).toMatch(/keep-alive[^]*first[^]*Connection: close[^]*next/);
});

async function makeIdentity(): Promise<TlsIdentity> {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-one-port-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  await makeCertificates(directory, [{ name: "c1", hosts: ["127.0.0.1"], isNode: true }], { days: 1, renew: false });
  const [certificate, key, authority] = ["c1.pem", "c1.key", "authority.pem"].map((name) => join(directory, name));
  return new TlsIdentity({ certificate: certificate!, key: key!, authority: authority! });
}

test("a connection that does not finish its TLS handshake is closed, whatever it has said", async () => {
  const { port } = await start(hello, { identity: await makeIdentity(), silentMs: 20 });
  for (const said of ["", "\x16\x03\x01", "GET / HTTP/1.1\r\n\r\n"]) {
    const client = connect({ port, host: "127.0.0.1" }).resume();
    client.write(said);
    // If the timeout passes before the server has read these bytes, the system closes the connection with a reset.
    const end = await once(client, "close").then(
      () => "closed",
      (error: NodeJS.ErrnoException) => error.code,
    );
    expect(end).toBeOneOf(["closed", "ECONNRESET"]);
  }
});

test("a certificate that has expired is refused also where TLS does not look at it, as in a resumed session", async () => {
  const identity = await makeIdentity();
  const { port } = await start(hello, { identity });
  // OpenSSL has its own clock, by which the certificate is still valid.
  vi.setSystemTime(identity.validToMs + 1_000);
  onTestFinished(() => void vi.useRealTimers());
  const client = connectTls({ port, host: "127.0.0.1", ...identity.clientOptions });
  let answer = "";
  client.on("data", (part) => (answer += String(part))).on("error", () => undefined);
  client.write("GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
  await new Promise((resolve) => client.once("close", resolve));
  expect(answer).toBe("");
});

test("a stop answers the connections that wait to be accepted", async () => {
  const { port } = await start(hello);
  const sockets = Array.from({ length: 20 }, () => connect({ port, host: "127.0.0.1" }));
  for (const socket of sockets) socket.write("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
  // The system has made the connections by then, and the event loop has had no turn to accept one.
  await new Promise((resolve) => process.nextTick(resolve));
  const closed = open.pop()?.close(10_000);
  for (const answer of await Promise.all(sockets.map((socket) => text(socket)))) expect(answer).toMatch(/hello$/);
  await closed;
});

test("a stop answers a client that had begun its TLS handshake", async () => {
  const identity = await makeIdentity();
  let isAnswered = false;
  const answer: RequestListener = (_request, response) => response.end("hello", () => (isAnswered = true));
  const { port } = await start(() => Promise.resolve(answer), { identity });
  const socket = connect({ port, host: "127.0.0.1" });
  await once(socket, "connect");
  const closed = open.splice(0).map((onePort) => onePort.close(10_000));
  const client = connectTls({ socket, host: "127.0.0.1", ...identity.clientOptions });
  client.write("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
  client.resume();
  await Promise.all(closed);
  expect(isAnswered).toBe(true);
});

test("after a stop has begun no gRPC connection is taken, since nothing would end it", async () => {
  const { promise: host, resolve } = Promise.withResolvers<HttpHost>();
  const { port, grpc } = await start((given) => {
    resolve(given);
    return hello(given);
  });
  const client = connect({ port, host: "127.0.0.1" }).resume();
  await (await fetch(`http://127.0.0.1:${port}`)).text();
  const { stopping } = await host;
  const stopped = once(stopping, "abort");
  const closed = open.splice(0).map((onePort) => onePort.close(10_000));
  await stopped;
  client.write("PRI * HTTP/2.0\r\n\r\n");
  await Promise.all([once(client, "close"), ...closed]);
  expect(grpc).toEqual([]);
});

test("a port that takes no links, as the one without TLS beside an application, closes them without a word", async () => {
  const { port } = await start(hello);
  const socket = connect({ port, host: "127.0.0.1" });
  socket.write(LINK_PREFACE);
  expect(await socket.toArray()).toEqual([]);
});

test("bytes that are no request do not load the routes, which would hold up the event loop", async () => {
  const load = vi.fn<LoadHttp>(hello);
  const { port } = await start(load);
  for (const bytes of ["\x93\x00\xfe\x17", "\x16\x03\x01\x02", "GET \x00\r\n", "SSH-2.0-OpenSSH\r\n"])
    expect(await text(connect({ port, host: "127.0.0.1" }).end(bytes, "latin1"))).toMatch(/^HTTP\/1.1 400/);
  expect(load).not.toHaveBeenCalled();
  const answers = [1, 2].map(async () => (await fetch(`http://127.0.0.1:${port}`)).text());
  expect(await Promise.all(answers)).toEqual(["hello", "hello"]);
  expect(load).toHaveBeenCalledOnce();
});

test("an idle connection is kept for longer than a load balancer's ten minutes", async () => {
  const { port } = await start(hello);
  const { headers } = await fetch(`http://127.0.0.1:${port}`);
  expect(Number(headers.get("keep-alive")?.replace("timeout=", ""))).toBeGreaterThan(600);
});
