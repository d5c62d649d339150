/** Stands between an application and its database, and counts their round trips. */

import { once } from "node:events";
import { connect, createServer, type AddressInfo } from "node:net";

/** A round trip begins when the application sends after it has received. */
export async function countedWire(direct: string) {
  const wire = { trips: 0, sent: "" };
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ host: "127.0.0.1", port: Number(new URL(direct).port), noDelay: true });
    let isAnswered = true;
    near.on("data", (bytes: Buffer) => {
      if (isAnswered) wire.trips += 1;
      wire.sent += bytes.toString("latin1");
      isAnswered = false;
    });
    far.on("data", () => (isAnswered = true));
    near.on("error", String).pipe(far).on("error", String).pipe(near);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = Object.assign(new URL(direct), { port: (server.address() as AddressInfo).port }).href;
  return Object.assign(wire, { url, close: () => server.close() });
}
