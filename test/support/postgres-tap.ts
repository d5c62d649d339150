/** A proxy in front of a PostgreSQL, which records round trips, and can hold a request back or lose its answer. */

import { once } from "node:events";
import { connect, createServer, type AddressInfo } from "node:net";
import { onTestFinished } from "vitest";

/** The tag in each CommandComplete message. */
// oxlint-disable-next-line no-control-regex
const TAG = /C\0\0\0[^]([A-Z]+(?: [A-Z]+)?)[ \d]*\0/g;
/** The name and the text in each Parse message. */
// oxlint-disable-next-line no-control-regex
const PLAN = /P\0\0[^]{2}([^\0]+)\0([^\0]+)\0/g;

export interface Trip {
  sent: string;
  received: string;
  /** The texts of the kept plans that it runs, until its connection's next request. */
  readonly statements: () => string;
  /** Resolves when the server has answered. */
  readonly answered: Promise<void>;
}

/** @returns what the request waits for. `cut` ends the client's connection, and the server gets the request all the same */
export type Hold = (trip: Trip) => Promise<"cut" | void> | undefined;

export async function tapPostgres(port: number) {
  const trips: Trip[] = [];
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ host: "127.0.0.1", port, noDelay: true });
    let answered = Promise.withResolvers<void>();
    const plans = new Map<string, string>();
    const statements = (): string =>
      [...plans].flatMap(([name, text]) => (trip.sent.includes(`\0${name}\0`) ? [text] : [])).join("; ");
    let trip: Trip = { sent: "", received: "start", statements, answered: answered.promise };
    let passed: Promise<unknown> = Promise.resolve();
    near.on("data", (chunk: Buffer) => {
      const isNew = trip.received !== "";
      if (isNew) answered = Promise.withResolvers();
      if (isNew) trips.push((trip = { sent: "", received: "", statements, answered: answered.promise }));
      trip.sent += chunk.toString("latin1");
      for (const [, name = "", text = ""] of trip.sent.matchAll(PLAN)) plans.set(name, text);
      const held = isNew ? tap.hold(trip) : undefined;
      passed = passed.then(async () => {
        if ((await held) === "cut") near.destroy();
        return far.write(chunk);
      });
    });
    far.on("data", (chunk: Buffer) => {
      trip.received += chunk.toString("latin1");
      answered.resolve();
      near.write(chunk);
    });
    near.on("error", () => undefined).on("close", () => void passed.then(() => far.end()));
    far.on("error", () => undefined).on("close", () => near.end());
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const tap = {
    trips,
    hold: (() => undefined) as Hold,
    urlOf: (database: string) => `postgres://postgres@127.0.0.1:${(server.address() as AddressInfo).port}/${database}`,
    statementsOf: (isCounted: (sent: string) => boolean) => trips.filter(({ sent }) => isCounted(sent)).map(tagsOf),
  };
  return tap;
}

export function tagsOf({ received }: Trip): string {
  return Array.from(received.matchAll(TAG), ([, tag]) => tag).join();
}
