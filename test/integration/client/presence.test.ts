/** A client shows its coordinator that it is alive for as long as it may have an open transaction there. */

import { expect, onTestFinished, test, vi } from "vitest";
import { ConnectedClient } from "../../../client/client.ts";
import { grpcDial, type Dial } from "../../../client/connection/connection.ts";
import { systemTime, Time } from "../../../client/time.ts";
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
