/** A client shows its coordinator that it is alive for as long as it may have an open transaction there. */

import { expect, onTestFinished, test, vi } from "vitest";
import { ConnectedClient } from "../../../node/client/client.ts";
import { AnyCoordinator } from "../../../node/client/connection/any-coordinator.ts";
import { grpcDial, type Dial } from "../../../node/client/connection/connection.ts";
import { systemTime, Time } from "../../../node/client/time.ts";
import { NEVER_MS } from "../../support/processes/processes.ts";
import { Cluster, until } from "./cluster.ts";

const SHOWN_MS = 2_000;

test("its KeepOpen call outlasts a slow begin and a lost connection, and ends when nothing is open", async () => {
  const cluster = await Cluster.start();
  onTestFinished(() => cluster.close());
  const proxy = await cluster.proxy();
  const looks = new Set<() => void>();
  const time = new Time({
    ...systemTime.source,
    after: (delayMs, fire) => {
      if (delayMs !== SHOWN_MS) return systemTime.after(delayMs, fire);
      looks.add(fire);
      return { cancel: () => void looks.delete(fire) };
    },
  });
  const look = (): void => Array.from(looks).forEach((fire) => looks.delete(fire) && fire());
  const events: string[] = [];
  const dial: Dial = async (...request) => {
    const open = (await grpcDial()(...request))!;
    const answers = open.answers.bind(open);
    vi.spyOn(open, "answers").mockImplementation((...call) => {
      const stream = answers(...call);
      const cancel = stream.cancel.bind(stream);
      events.push("opened");
      return Object.assign(stream, { cancel: () => events.push("cancelled") && cancel() });
    });
    return open;
  };
  const client = new ConnectedClient([proxy.address], {}, { dial, time });
  onTestFinished(() => client.close());
  await client.query("bank-a", "SELECT 1");

  proxy.silence();
  const beginning = client.begin();
  await until(() => looks.size > 0);
  look();
  proxy.speak();
  const transaction = await beginning;
  expect(events.splice(0)).toEqual(["opened"]);

  proxy.cut();
  await until(() => looks.size === 0);
  await client.query("bank-a", "SELECT 1");
  expect(events.splice(0)).toEqual(["opened"]);

  await transaction.abort();
  look();
  await client.begin();
  expect(events).toEqual(["cancelled", "opened"]);
});

test("what a sidecar has begun for its application outlasts a lost connection, and ends with the sidecar", async () => {
  const forEver = { "times.idleMs": String(NEVER_MS) };
  const cluster = await Cluster.start({ coordinator: forEver, participant: forEver });
  onTestFinished(() => cluster.close());
  const proxy = await cluster.proxy();
  const arrived = vi.spyOn(cluster.coordinator.coordinator.clients, "arrived");
  const sidecar = new AnyCoordinator([proxy.address]);
  onTestFinished(() => sidecar.close());
  const caller = { leftMs: NEVER_MS, signal: null };
  const request = { protocol: "", timeoutMs: 0, openTimeoutMs: 0, initiator: "", since: 0, key: "", client: "" };
  const { transaction } = await sidecar.begin(caller, request);
  const ended = cluster.changed((state, id) => id === transaction && state.startsWith("abort"));

  await until(() => arrived.mock.calls.length === 1);
  proxy.cut();
  await until(() => arrived.mock.calls.length === 2);
  expect(arrived.mock.calls[1]).toEqual(arrived.mock.calls[0]);

  sidecar.close();
  await ended;
  expect(await cluster.coordinator.coordinator.queries.status(transaction)).toMatchObject({ reason: "IDLE_TIMEOUT" });
});
