/** The way from one process to a server, which a test can cut or lead elsewhere. It ends with the test. */

import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";
import { onTestFinished } from "vitest";
import type { LinkProxies } from "../../../lab/cluster/link-proxies.ts";

export async function wayTo(target: () => number) {
  const sockets = new Set<Socket>();
  let dropsAnswers = false;
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ port: target(), host: "127.0.0.1", noDelay: true });
    for (const [one, other] of [
      [near, far],
      [far, near],
    ] as const) {
      sockets.add(one);
      one.on("error", () => undefined).on("close", () => (sockets.delete(one), other.destroy()));
    }
    near.pipe(far);
    far.on("data", (bytes) => dropsAnswers || near.write(bytes));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const mend = (): void => {
    dropsAnswers = false;
    // They have lost bytes.
    for (const socket of sockets) socket.destroy();
  };
  onTestFinished(() => (mend(), void server.close()));
  /** Requests still arrive. */
  const cut = (): void => void (dropsAnswers = true);
  return { port: (server.address() as AddressInfo).port, cut, mend };
}

/** In both directions, until `network.heal()`. */
export function cutBetween(network: LinkProxies, some: readonly string[], others: readonly string[]): void {
  for (const one of some)
    for (const other of others) {
      network.set(one, other, { isCut: true });
      network.set(other, one, { isCut: true });
    }
}
