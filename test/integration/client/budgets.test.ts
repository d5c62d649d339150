/** What a client spends over the life of a connection comes back, or is renewed: transaction ids, stream ids, open transactions. */
import http2, { type ClientHttp2Session } from "node:http2";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { ConnectedClient } from "../../../node/client/client.ts";
import { grpcDial } from "../../../node/client/connection/connection.ts";
import { Connected } from "../../../node/client/connection/endpoint.ts";
import type { SubmitOptions, Transaction } from "../../../node/client/index.ts";
import { systemTime } from "../../../node/client/time.ts";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import { Cluster } from "./cluster.ts";

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start({ coordinator: { "times.idleMs": "600000" } });
});
afterEach(() => void vi.restoreAllMocks());
afterAll(() => cluster.close());

const INSERT = "INSERT INTO entry (number) VALUES (1)";
const branches: SubmitOptions["branches"] = [{ participant: "bank-a", operations: [{ sql: INSERT }] }];
const insert = (transaction: Transaction) => transaction.on("bank-a").sql(INSERT);

function connect(dial = grpcDial()): ConnectedClient {
  const options = { defaultTimeoutMs: 40_000, retryBudget: { ratio: 0, reserve: 0 } };
  const client = new ConnectedClient([cluster.coordinator.address], options, { dial, time: systemTime });
  onTestFinished(() => client.close());
  return client;
}

describe("transaction ids", () => {
  function giveBlocksOf(count: number) {
    const { coordinator } = cluster.coordinator;
    const openBlock = coordinator.openBlock.bind(coordinator);
    return vi.spyOn(coordinator, "openBlock").mockImplementation((_, caller) => openBlock(count, caller));
  }

  test("never run out on one stream whose keys all come twice at once", async () => {
    giveBlocksOf(4);
    const streams = vi.spyOn(Connected.prototype, "duplex");
    const client = connect();
    for (let order = 0; order < 20; order += 1) {
      const request = { key: `twice-${order}`, branches };
      const [first, second] = await Promise.all([client.submit(request), client.submit(request)]);
      expect([first.kind, second.transaction]).toEqual(["committed", first.transaction]);
    }
    expect(streams).toHaveBeenCalledTimes(1);
  });

  test("are waited for on the same stream while its first block or an answer is due", async () => {
    giveBlocksOf(4);
    const client = connect();
    const submitTen = () => Promise.all(Array.from({ length: 10 }, () => client.submit({ branches })));
    const opened = Promise.withResolvers<void>();
    const streams = vi.spyOn(Connected.prototype, "duplex").mockImplementation(function (this: Connected, method) {
      opened.resolve();
      return this.open.duplex(method);
    });
    const outcomes = await Promise.all([submitTen(), opened.promise.then(submitTen)]);
    expect(outcomes.flat().map(({ kind }) => kind)).toEqual(Array(20).fill("committed"));
    expect(streams).toHaveBeenCalledTimes(1);
  });

  test.each([
    { isCancelled: false, isReused: true },
    { isCancelled: true, isReused: false },
  ])("are reused after a refusal, unless an abort has named them: %j", async ({ isCancelled, isReused }) => {
    const stop = new AbortController();
    const submit = vi.spyOn(cluster.coordinator.coordinator.submits, "submit").mockImplementationOnce(() => {
      if (isCancelled) stop.abort();
      throw new NemconError("INVALID_REQUEST", "It is refused.");
    });
    const client = connect();
    await expect(client.submit({ branches, protocol: "2pc", signal: stop.signal })).rejects.toThrow("It is refused.");
    const { kind, transaction } = await client.submit({ branches });
    expect([kind, transaction === submit.mock.calls[0]?.[0].id]).toEqual(["committed", isReused]);
  });
});

test("a connection is replaced before HTTP/2 has no stream id left, and no call notices that", async () => {
  const sessions = vi.spyOn(http2, "connect");
  const client = connect(grpcDial(undefined, 50));
  const open = await client.begin();
  await insert(open);
  const first = sessions.mock.results[0]?.value as ClientHttp2Session & { setNextStreamID(id: number): void };
  first.setNextStreamID(2 ** 31 - 1 - 2 * 100);
  const work = async (): Promise<void> => {
    for (let round = 0; round < 30; round += 1) {
      await client.query("bank-b", "SELECT 1");
      const outcomes = await Promise.all([
        client.submit({ branches: [{ participant: "bank-b", operations: [{ sql: "SELECT 1" }] }] }),
        client.transact((tx) => tx.on("bank-b").sql("SELECT 1"), { attempts: 1 }),
      ]);
      expect(outcomes.map(({ kind }) => kind)).toEqual(["committed", "committed"]);
    }
  };
  await Promise.all(Array.from({ length: 8 }, work));
  expect(await open.commit()).toMatchObject({ kind: "committed" });
});

describe("an open transaction", () => {
  test("is aborted if the signal of transact aborts after the last statement", async () => {
    const client = connect();
    const stop = new AbortController();
    const reason = new Error("enough");
    let id = "";
    const work = async (transaction: Transaction): Promise<void> => {
      id = transaction.id;
      await insert(transaction);
      stop.abort(reason);
    };
    await expect(client.transact(work, { signal: stop.signal })).rejects.toBe(reason);
    expect(await client.transaction(id)).toMatchObject({ reason: "CANCELLED" });
  });

  test("is aborted if its caller has left while it began", async () => {
    const stop = new AbortController();
    const reason = new Error("enough");
    const { interactive } = cluster.coordinator.coordinator;
    const begin = interactive.begin.bind(interactive);
    let id = "";
    vi.spyOn(interactive, "begin").mockImplementationOnce((...request) => {
      stop.abort(reason);
      const begun = begin(...request);
      id = begun.id;
      return begun;
    });
    const client = connect();
    await expect(client.begin({ signal: stop.signal })).rejects.toBe(reason);
    await expect.poll(() => client.transaction(id)).toMatchObject({ state: "aborted" });
    expect(await client.transaction(id)).toMatchObject({ reason: "CANCELLED" });
  });

  test("whose abort got no answer no longer keeps its client present", async () => {
    const client = connect();
    const transaction = await client.begin({ timeoutMs: 600_000 });
    vi.spyOn(cluster.coordinator.coordinator.interactive, "abort").mockImplementation(() => undefined);
    expect(await transaction.abort({ timeoutMs: 50 })).toMatchObject({ kind: "unknown" });
    await expect.poll(() => client.transaction(transaction.id)).toMatchObject({ reason: "IDLE_TIMEOUT" });
  });
});
