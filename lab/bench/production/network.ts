/** A network between the processes of a benchmark, which adds about a millisecond to every round trip. */

import { LinkProxies } from "../../cluster/index.ts";

/** Timers count whole milliseconds, so data that waits at least this long waits for one on average. Answers don't wait. */
const LEAST_DELAY_MS = 0.3;

export class SlowNetwork {
  private readonly proxies = new LinkProxies();

  constructor() {
    this.proxies.set("client", "server", { delayMs: LEAST_DELAY_MS });
  }

  /** @param address `host:port`, or a URL @returns the same kind of address, which leads there through the network */
  async through(address: string): Promise<string> {
    const host = address.includes("://") ? new URL(address).host : address;
    return address.replace(host, await this.proxies.tunnel("client", "server", host));
  }

  close(): void {
    this.proxies.close();
  }
}
