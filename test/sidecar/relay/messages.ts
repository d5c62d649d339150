/** Messages as a relay gets them. */

import type { ReceivedMessage } from "../../../node/client/index.ts";

export const source = { participant: "shop", topic: "orders" } as const;
export const onlyLane = { lane: 0, lanes: 1 } as const;
export const signal: AbortSignal = new AbortController().signal;
/** Parsing would change both numbers. */
export const LONG_NUMBERS = '{"id":590518626939830271,"share":1.000000000000000001}';

export function messageAt(position: number, more: Partial<ReceivedMessage> = {}): ReceivedMessage {
  const [body, json] = [position, String(position)];
  return { position, key: "", body, json, transaction: "t", committedAt: new Date(0), wasParked: false, ...more };
}
