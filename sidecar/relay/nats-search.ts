/** Looks for a message on a NATS subject, before the relay takes it without sending it. */

import type { StoredMsg } from "@nats-io/jetstream";
import type { PositionedMessage } from "./positions.ts";
import { positionsOf } from "./nats-positions.ts";

export interface Subject {
  /** The number of its last message in the stream. */
  readonly sequence: number;
  /** Its first message with at least this number; null: there is none. */
  readonly from: (sequence: number) => Promise<StoredMsg | null>;
}

/**
 * Whether the subject shows that a message is not there, though its lane's position has passed it. Then the source has given
 * the position twice. Marks grow along the subject, so the place is found by halving; where they don't, a message may be
 * missed, and is sent again.
 *
 * @param name of the lane's position
 * @returns false: it is there, or the stream has removed the messages that would tell
 */
export async function isMissing(
  { sequence, from }: Subject,
  name: string,
  message: PositionedMessage,
): Promise<boolean> {
  const isEarlier = (stored: StoredMsg): boolean => {
    const reached = positionsOf(stored)?.get(name);
    if (reached === undefined || reached.latestMs < message.committedAt.getTime()) return true;
    // Parked messages are tried again in any order.
    return message.wasParked ? reached.position !== message.position : reached.position < message.position;
  };
  let reached: StoredMsg | null = null;
  let hasEarlier = false;
  for (let [low, high] = [1, sequence]; low <= high;) {
    const middle = Math.floor((low + high) / 2);
    const stored = await from(middle);
    if (stored !== null && isEarlier(stored)) [low, hasEarlier] = [stored.seq + 1, true];
    else [high, reached] = [middle - 1, stored ?? reached];
  }
  if (reached === null || positionsOf(reached)?.get(name)?.position !== message.position) return hasEarlier;
  const { id, time } = reached.json<{ readonly id: string; readonly time: string }>();
  if (id !== String(message.position)) return hasEarlier;
  return time !== message.committedAt.toISOString();
}
