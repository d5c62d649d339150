/** Finds out whether a node can be reached, without a hello: the node learns of no peer, and keeps its links. */

import { connectLink, type LinkConnectOptions } from "./connect.ts";

/** The first and last message of a probe. A node of any release answers it with LINK_BROKEN. */
export const PROBE = { reason: "LINK_BROKEN", message: "This connection was only a probe." } as const;

export async function reachesNode(
  address: string,
  options: Omit<LinkConnectOptions, "signal">,
  timeoutMs: number,
): Promise<boolean> {
  const signal = AbortSignal.timeout(Math.ceil(timeoutMs));
  const link = await connectLink(address, { ...options, signal }).catch(() => null);
  if (link === null) return false;
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const fail = (): void => resolve(false);
  signal.addEventListener("abort", fail);
  if (signal.aborted) fail();
  // A process without that node answers with another reason.
  link.listener = {
    onFrame: fail,
    onLost: fail,
    onMessage: ({ goodbye }) => resolve(goodbye?.reason === PROBE.reason),
  };
  link.write({ goodbye: PROBE });
  return promise.finally(() => link.end());
}
