/** The calls of interactive transactions on one stream. */

import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { CallStream } from "../../../../node/client/connection/call-stream.ts";
import { connect, type Client } from "../../../../node/client/index.ts";
import type * as proto from "../../../../proto/gen/index.ts";
import { CoordinatorStub, decodeStatus, services } from "../../../../runtime/net/grpc/index.ts";
import { Cluster, eventually } from "../../../support/processes/processes.ts";

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.open({ participantArgs: ["--times-lock-wait-ms", "60000"] });
  await cluster.start();
});
afterAll(() => cluster.close());

const add = (customer: number) => `UPDATE checking SET balance = balance + 1 WHERE customer = ${customer}`;

/** A client whose calls go on the stream, and the methods of those calls from now on. */
async function streaming(): Promise<{ client: Client; streamed: () => string[] }> {
  const client = connect(cluster.coordinator.address);
  const send = vi.spyOn(CallStream.prototype, "send");
  onTestFinished(() => {
    client.close();
    send.mockRestore();
  });
  await eventually("a call is on the stream", async () => {
    await (await client.begin()).abort();
    return send.mock.calls.length > 0;
  });
  send.mockClear();
  return { client, streamed: () => send.mock.calls.map(([path]) => path.slice(path.lastIndexOf("/") + 1)) };
}

test("a transaction commits on it, and a large statement has a call of its own", async () => {
  // Otherwise the stream ends as idle if the large statement is slow.
  vi.useFakeTimers({ toFake: ["setInterval"] });
  onTestFinished(() => void vi.useRealTimers());
  const { client, streamed } = await streaming();
  const tx = await client.begin();
  await tx.on("bank-a").sql(add(1));
  const large = await tx.on("bank-b").sql("SELECT length(?)", ["x".repeat(40_000)]);
  expect(large.rows).toEqual([[40_000]]);
  expect(await tx.commit()).toMatchObject({ kind: "committed" });
  expect(streamed()).toEqual(["Begin", "Execute", "Commit"]);
});

test("an error is that of a unary call", async () => {
  const refusal = (client: Client) => client.begin({ protocol: "4pc" }).catch((error: unknown) => error);
  const fresh = connect(cluster.coordinator.address);
  onTestFinished(() => fresh.close());
  const unary = await refusal(fresh);
  const { client, streamed } = await streaming();
  expect(unary).toMatchObject({ reason: "UNKNOWN_PROTOCOL" });
  expect(await refusal(client)).toEqual(unary);
  expect(streamed()).toEqual(["Begin"]);
});

test("a statement that waits for a lock holds up no other call", async () => {
  const { client } = await streaming();
  const [holder, waiter] = [await client.begin(), await client.begin()];
  await holder.on("bank-a").sql(add(2));
  const waited = waiter.on("bank-a").sql(add(2));
  expect(await holder.commit()).toMatchObject({ kind: "committed" });
  expect(await waited).toMatchObject({ rowsAffected: 1 });
  expect(await waiter.commit()).toMatchObject({ kind: "committed" });
});

test("a bad call is refused by itself, and the stream ends after its last answer", async () => {
  const stub = new CoordinatorStub(cluster.coordinator.address);
  onTestFinished(() => stub.close());
  const { Begin, Submit } = services.coordinator;
  const stream = stub.CallStream();
  stream.end({
    calls: [
      { tag: 1, path: Submit.path },
      { tag: 2, path: Begin.path, request: Buffer.from([0xff]) },
      { tag: 3, path: Begin.path, request: Buffer.alloc(32_769) },
      { tag: 4, path: Begin.path, request: Begin.requestSerialize({ protocol: "2pc", openTimeoutMs: 100 }) },
    ],
  });
  const [greeting, ...others] = (await stream.toArray()) as proto.CallStreamResponse__Output[];
  expect(greeting).toEqual({ answers: [] });
  const told = others
    .flatMap(({ answers }) => answers)
    .map(({ tag, response, status }) => [
      tag,
      status.length > 0
        ? decodeStatus(Buffer.from(status)).reason
        : Begin.responseDeserialize(Buffer.from(response)).protocol,
    ]);
  expect(told).toEqual([
    [1, "NOT_AVAILABLE"],
    [2, "INVALID_REQUEST"],
    [3, "MESSAGE_TOO_LARGE"],
    [4, "2pc"],
  ]);
});

test("a call under way fails when the coordinator dies", async () => {
  const { client, streamed } = await streaming();
  const [holder, waiter] = [await client.begin(), await client.begin()];
  await holder.on("bank-a").sql(add(3));
  const waited = waiter
    .on("bank-a")
    .sql(add(3))
    .catch((error: unknown) => error);
  await eventually(
    "both statements were sent",
    async () => streamed().filter((name) => name === "Execute").length === 2,
  );
  await cluster.coordinator.kill();
  expect(await waited).toMatchObject({
    outcome: { kind: "aborted", detail: expect.stringContaining("ran is not known") as string },
  });
});
