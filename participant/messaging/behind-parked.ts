/** Keeps a worker from getting messages that follow a parked message of their key. */

import type { MessageBatch, StoredMessage } from "../../runtime/base/values/index.ts";
import { isBehindParked, type LaneMessages, type ParkedKeys } from "../tables/index.ts";

/** How many messages one transaction of the coordinator parks. */
const MOST_PARKED = 100;

/** @returns the page up to its first such message, and the positions of such messages */
export function cutAtHeldKey(
  keys: ParkedKeys,
  page: LaneMessages,
): LaneMessages & Required<Pick<MessageBatch, "behindParked">> {
  const isBehind = (message: StoredMessage): boolean => isBehindParked(keys, message);
  const behind = keys.size === 0 ? [] : page.messages.filter(isBehind).slice(0, MOST_PARKED);
  const [first] = behind;
  if (first === undefined) return { ...page, behindParked: [] };
  return {
    messages: page.messages.filter(({ position }) => position < first.position),
    through: first.position - 1,
    behindParked: behind.map(({ position }) => position),
  };
}
