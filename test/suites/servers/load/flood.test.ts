/** Programs that take what a server has, and ask it for nothing: it closes their connections, and goes on. */

import { connect as connectHttp2, constants } from "node:http2";
import { connect, type Socket } from "node:net";
import type { Duplex } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { afterAll, beforeAll, expect, test } from "vitest";
import { SeededRandom } from "../../../../lab/index.ts";
import { messagePacket } from "../../../../runtime/net/link/packet.ts";
import { LINK_PREFACE } from "../../../../runtime/net/link/socket.ts";
import { memoryMib } from "../../../support/processes/memory.ts";
import { Cluster, NEVER_MS } from "../../../support/processes/processes.ts";

/** What a server may take for all of this, in MiB. */
const MOST_MIB = 250;
const PREFACE = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.open();
  await cluster.start();
});
afterAll(() => cluster.close());

/** Whatever error ended it. */
function closed(stream: Duplex): Promise<void> {
  return new Promise((resolve) => stream.once("close", resolve));
}

/** Opens connections that begin with these bytes. Resolves when the server has closed them all. */
async function opened(count: number, bytes: string | (() => Buffer)): Promise<void> {
  const port = Number(cluster.coordinator.address.split(":")[1]);
  const sockets = Array.from({ length: count }, async () => {
    const socket: Socket = connect({ port, host: "127.0.0.1" });
    socket.on("error", () => socket.destroy());
    if (bytes !== "") socket.write(typeof bytes === "string" ? bytes : bytes());
    socket.resume();
    await closed(socket);
  });
  await Promise.all(sockets);
}

async function post(body: string | Buffer<ArrayBuffer>): Promise<number> {
  const url = `http://${cluster.coordinator.address}/v1/transactions`;
  const response = await fetch(url, { method: "POST", headers: { "Content-Type": "application/json" }, body });
  await response.text();
  return response.status;
}

/** A frame of HTTP/2 with a header that can be read, and nothing else that makes sense. */
function frameOf(random: SeededRandom): Buffer {
  const length = random.between(0, 60);
  const frame = Buffer.from(Array.from({ length: 9 + length }, () => random.between(0, 255)));
  frame.writeUIntBE(length, 0, 3);
  frame[3] = random.between(0, 9);
  frame.writeUInt32BE(random.between(0, 8), 5);
  return frame;
}

test("connections that say nothing, or never finish, requests without measure, and 10,000 frames of any bytes", async () => {
  const { coordinator, client } = cluster;
  const operations = [{ sql: "UPDATE checking SET balance = balance + 1 WHERE customer = 1" }];
  const branches = ["bank-a", "bank-b"].map((participant) => ({ participant, operations }));
  const transfer = async (): Promise<string> => (await client.submit({ branches, timeoutMs: NEVER_MS })).kind;
  expect(await transfer()).toBe("committed");
  const beforeMib = memoryMib(coordinator.pid);
  expect([await post(Buffer.alloc(64 * 1024 * 1024, " ")), await post("[".repeat(1_000_000))]).toEqual([413, 400]);
  const random = new SeededRandom(Number(process.env["SEED"] ?? 1));
  const frames = () => Buffer.concat([Buffer.from(PREFACE), ...Array.from({ length: 20 }, () => frameOf(random))]);
  const request = "GET /metrics HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n";
  const link = Buffer.concat([Buffer.from(LINK_PREFACE), messagePacket({ to: "" })]);
  const floods = Promise.all([
    opened(500, ""),
    opened(500, "GET / HTTP/1.1\r\nHost: 127.0.0.1\r\nX-Never-"),
    opened(500, PREFACE),
    opened(500, frames),
    opened(100, LINK_PREFACE),
    opened(100, () => link),
    opened(100, () => Buffer.concat([link, frameOf(random)])),
    opened(50, request.repeat(500)),
    reset(5_000),
    ...Array.from({ length: 5 }, () => called(100, random)),
  ]);
  // Others are served meanwhile.
  expect(await transfer()).toBe("committed");
  await floods;
  expect(await transfer()).toBe("committed");
  expect(memoryMib(coordinator.pid) - beforeMib).toBeLessThan(MOST_MIB);
  expect(cluster.servers.map(({ isAlive }) => isAlive)).toEqual([true, true, true]);
  expect(cluster.said()).not.toContain("INTERNAL");
});

const paths = ["Coordinator/Submit", "Coordinator/SubmitStream", "Coordinator/WatchTransactions", "None"];
const types = ["application/grpc", "application/grpc+json", "text/plain", ""];

/** Makes calls with headers and bodies of all kinds, most of them wrong. Resolves when all have ended. */
async function called(count: number, random: SeededRandom): Promise<void> {
  const session = connectHttp2(`http://${cluster.coordinator.address}`);
  session.on("error", () => undefined);
  const pick = <T>(values: readonly T[]): T => values[random.between(0, values.length - 1)]!;
  const calls = Array.from({ length: count }, async () => {
    const call = session.request({
      ":method": "POST",
      ":path": `/nemcon.v1.${pick(paths)}`,
      "content-type": pick(types),
      "grpc-timeout": pick(["1S", "100m", "0n", "soon"]),
      "grpc-encoding": pick(["identity", "gzip", "other"]),
    });
    call.on("error", () => undefined);
    call.resume();
    const body = Buffer.from(Array.from({ length: random.between(5, 200) }, () => random.between(0, 255)));
    body.writeUInt32BE(pick([body.length - 5, body.length, 2 ** 32 - 1, 0]), 1);
    if (pick([true, true, false])) call.end(body);
    else call.write(body, () => call.close(pick([0, 1, 2, 8])));
    await closed(call);
  });
  await Promise.all(calls);
  session.destroy();
}

/** Begins calls, and gives each up at once. */
async function reset(count: number): Promise<void> {
  const session = connectHttp2(`http://${cluster.coordinator.address}`);
  session.on("error", () => undefined);
  for (let index = 0; index < count && !session.destroyed; index += 1) {
    const call = session.request({ ":method": "POST", ":path": "/nemcon.v1.Coordinator/Submit" });
    call.on("error", () => undefined);
    call.close(constants.NGHTTP2_CANCEL);
    if (index % 100 === 0) await setImmediate();
  }
  session.destroy();
}
