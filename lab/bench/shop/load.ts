/** The client process of `nemcon bench --shop`: it sends plain requests, which have no ticket, beside the orders. */

import { get } from "node:http";
import { latencyOf, Samples } from "../../index.ts";
import { sendAt } from "../load/arrivals.ts";
import { reach } from "../load/turns.ts";
import { DEFAULT_TIMEOUT_MS } from "./situations.ts";

export interface PlainRequests {
  readonly origins: readonly string[];
  readonly durationMs: number;
}

const EVERY_MS = 50;

/** `node:http` takes less of the shared processors than `fetch`. */
function isServed(origin: string): Promise<boolean> {
  return new Promise((resolve) => {
    const request = get(`${origin}/plain`, { signal: AbortSignal.timeout(DEFAULT_TIMEOUT_MS) });
    request.on("response", (response) => resolve(response.resume().statusCode === 204));
    request.on("error", () => resolve(false));
  });
}

/** A request that fails counts as one that timed out, so that quick refusals don't improve the figure. */
async function p99At(origin: string, durationMs: number): Promise<number> {
  const samples = new Samples();
  const timesMs = Array.from({ length: Math.ceil(durationMs / EVERY_MS) }, (_, at) => at * EVERY_MS);
  await sendAt(timesMs, async (dueMs) => {
    samples.add((await isServed(origin)) ? performance.now() - dueMs : DEFAULT_TIMEOUT_MS);
  });
  return latencyOf(samples).p99;
}

export const methods = {
  reach,

  /** @returns the p99 of the slower service, in milliseconds */
  plain: async ({ origins, durationMs }: PlainRequests): Promise<number> =>
    Math.max(...(await Promise.all(origins.map((origin) => p99At(origin, durationMs))))),
};
