/** A network between the processes of a benchmark, which adds about a millisecond to every round trip. */

import { latencyOf, Samples } from "../../index.ts";
import { LinkProxies } from "../../cluster/index.ts";
import type { BenchDatabase } from "../databases/connections.ts";

/** Timers count whole milliseconds, so data that waits at least this long waits for one on average. Answers don't wait. */
const LEAST_DELAY_MS = 0.3;
const PINGS = 200;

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

/** The median time of a statement that does nothing. */
export async function roundTripMs(database: BenchDatabase): Promise<number> {
  const samples = new Samples();
  for (let ping = 0; ping < PINGS; ping += 1) {
    const beganMs = performance.now();
    await database.rows("SELECT");
    samples.add(performance.now() - beganMs);
  }
  return latencyOf(samples).p50;
}
