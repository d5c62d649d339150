/** Where a request goes that a coordinator did not take. The servers are what a client sees of a proxy in front of them. */

import { setTimeout as pause } from "node:timers/promises";
import { Server, ServerCredentials, type ServerUnaryCall, type sendUnaryData } from "@grpc/grpc-js";
import { afterEach, expect, onTestFinished, test } from "vitest";
import { AnyCoordinator } from "../../../../node/client/connection/any-coordinator.ts";
import { RetryBudget } from "../../../../node/client/connection/budget.ts";
import { grpcDial } from "../../../../node/client/connection/connection.ts";
import { Coordinators } from "../../../../node/client/connection/coordinators.ts";
import { CoordinatorPreference } from "../../../../node/client/connection/preference.ts";
import { connect, type Client } from "../../../../node/client/index.ts";
import { systemTime } from "../../../../node/client/time.ts";
import { code, NemconError } from "../../../../runtime/base/errors/index.ts";
import { services, statusOf } from "../../../../runtime/net/grpc/index.ts";

const servers: Server[] = [];
let client: Client | null = null;
afterEach(() => {
  client?.close();
  for (const server of servers.splice(0)) server.forceShutdown();
});

type Begin = typeof services.coordinator.Begin;
const begun = { transaction: "c.0001.00000001", protocol: "2pc", idleTimeoutMs: 1_000, began: 1 };

/** @param error what is wrong with the n-th request, the first being 1; null: it begins */
async function serve(
  error: (request: number) => Error | null,
): Promise<{ readonly address: string; requests: number; isBesideParticipants: boolean }> {
  const server = new Server();
  servers.push(server);
  const self = { address: "", requests: 0, isBesideParticipants: false };
  const answer = (_call: ServerUnaryCall<unknown, unknown>, done: sendUnaryData<unknown>): void => {
    self.requests += 1;
    done(error(self.requests), { ...begun, isBesideParticipants: self.isBesideParticipants });
  };
  server.addService({ Begin: services.coordinator.Begin satisfies Begin }, { Begin: answer });
  const port = await new Promise<number>((resolve, reject) =>
    server.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (failed, taken) =>
      failed === null ? resolve(taken) : reject(failed),
    ),
  );
  self.address = `127.0.0.1:${port}`;
  return self;
}

test("a proxy that reaches no coordinator is not asked without a pause", async () => {
  const unavailable = (): Error => Object.assign(new Error("no healthy upstream"), { code: code.unavailable });
  const [one, other] = [await serve(unavailable), await serve(unavailable)];
  client = connect([one.address, other.address], { retryBudget: { ratio: 0, reserve: 2 } });
  await expect(client.begin()).rejects.toMatchObject({ reason: "COORDINATOR_UNREACHABLE" });
  // Both of them, once and after each retry.
  expect(one.requests + other.requests).toBeLessThanOrEqual(6);
});

test("a transaction whose coordinator is lost aborts as retryable", async () => {
  client = connect([(await serve(() => null)).address, (await serve(() => null)).address]);
  const transaction = await client.begin();
  for (const server of servers) server.forceShutdown();
  await expect(transaction.on("a").sql("SELECT 1")).rejects.toMatchObject({
    outcome: { reason: "CANCELLED", retryable: true },
  });
});

test("who passes on others' requests passes on a refusal, too, and does not try again in their place", async () => {
  const full = await serve(() => statusOf(new NemconError("DISK_FULL", "No space.", { retryAfterMs: 1 })));
  const any = new AnyCoordinator([full.address]);
  const request = { protocol: "", timeoutMs: 0, openTimeoutMs: 0, initiator: "", since: 0, key: "", client: "" };
  await expect(any.begin({ leftMs: 5_000, signal: null }, request)).rejects.toMatchObject({ reason: "DISK_FULL" });
  any.close();
  expect(full.requests).toBe(1);
});

test("one that stopped is used again when it is back, also where the connection lasted", async () => {
  const stopping = statusOf(new NemconError("SHUTTING_DOWN", "It stops."));
  const [one, other] = [await serve((request) => (request === 1 ? stopping : null)), await serve(() => null)];
  client = connect([one.address, other.address]);
  for (let asked = 0; asked < 500 && one.requests < 2; asked += 1) {
    await client.begin();
    await pause(20);
  }
  expect(one.requests).toBe(2);
});

test("transactions begin beside the participants, follow them, and alternate where the hints are alike", async () => {
  const both = [await serve(() => null), await serve(() => null)];
  const connected = (client = connect(both.map(({ address }) => address)));
  const sharesWith = async (...hints: boolean[]) => {
    for (const [at, each] of both.entries()) each.isBesideParticipants = hints[at]!;
    for (let begins = -2; begins < 6; begins += 1) {
      if (begins === 0) for (const each of both) each.requests = 0;
      await connected.begin();
    }
    return both.map(({ requests }) => requests);
  };
  expect(await sharesWith(false, false)).toEqual([3, 3]);
  expect(await sharesWith(true, false)).toEqual([6, 0]);
  expect(await sharesWith(false, true)).toEqual([0, 6]);
  expect(await sharesWith(false, false)).toEqual([3, 3]);
});

test("a begin that the preferred coordinator refuses goes to the other one", async () => {
  const refusal = statusOf(new NemconError("ACCEPTOR_UNREACHABLE", "Too few acceptors."));
  const [near, far] = [await serve((request) => (request > 3 ? refusal : null)), await serve(() => null)];
  near.isBesideParticipants = true;
  client = connect([near.address, far.address], { retryBudget: { ratio: 0, reserve: 0 } });
  for (let begins = 0; begins < 8; begins += 1) await client.begin();
  expect(far.requests).toBe(5);
});

test("no request waits for the reconnect to a coordinator while another one can take it", async () => {
  const addresses = [(await serve(() => null)).address, (await serve(() => null)).address];
  const budget = new RetryBudget({ ratio: 0, reserve: 0 }, () => 0);
  const coordinators = new Coordinators(addresses, { budget, inFlight: 1, dial: grpcDial(), time: systemTime });
  onTestFinished(() => coordinators.close());
  const nextTwo = (): string[] => [1, 2].map(() => coordinators.next().endpoint.address);
  (await coordinators.all[0].endpoint.connected()).open.close();
  expect(nextTwo()).toEqual([addresses[1], addresses[1]]);
  await expect.poll(nextTwo).toContain(addresses[0]);
});

test("a coordinator stays preferred while it is not asked, and not while it is silent", async () => {
  let nowMs = 0;
  const preference = new CoordinatorPreference({ nowMs: () => nowMs });
  await preference.learnFrom(Promise.resolve({ ...begun, used: null, isBesideParticipants: true }));
  nowMs += 60_000;
  void preference.learnFrom(new Promise(() => undefined));
  expect(preference.isPreferred).toBe(true);
  nowMs += 500;
  void preference.learnFrom(new Promise(() => undefined));
  expect(preference.isPreferred).toBe(false);
});
