/** Reading topics: which messages belong to a lane, whatever database holds them. */

import type { ConsumerLane, StoredMessage } from "../../runtime/base/values/index.ts";

/** A part of a consumer's lane. */
export interface LaneMessages {
  readonly messages: readonly StoredMessage[];
  /** All messages of the lane up to this position are here, or were before. */
  readonly through: number;
}

/** Committed messages. */
export interface StoredTopics {
  /** The position of the topic's last message, also if that was deleted; without one: the number before its first. */
  last(topic: string): number;
  /**
   * The lane's messages after a position. A call looks at a limited number of messages of all lanes, so it may find none
   * although `through` is before the last position.
   */
  read(lane: Omit<ConsumerLane, "consumer">, after: number, mostMessages: number): LaneMessages;
}

/** Messages are divided into lanes by slot: a message is in the lane `slot % lanes`. */
const SLOTS = 2 ** 16;

/** The slot of a message: messages with the same key have the same one, those without a key are spread evenly. */
export function slotOf(key: string, position: number): number {
  if (key === "") return position % SLOTS;
  // FNV-1a, folded to 16 bits.
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length; at += 1) hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  return ((hash >>> 16) ^ hash) & (SLOTS - 1);
}

export function laneOf({ key, position }: Pick<StoredMessage, "key" | "position">, lanes: number): number {
  return slotOf(key, position) % lanes;
}

/** What a message takes besides its key and its body, in bytes. */
export const MESSAGE_BYTES = 64;

export function sizeOfMessage({ key, body }: Pick<StoredMessage, "key" | "body">): number {
  return Buffer.byteLength(key) + Buffer.byteLength(body) + MESSAGE_BYTES;
}

/** What the row of a topic, a consumer, a lane or a lock takes besides its name, in bytes. */
export const NAME_BYTES = 64;

export function sizeOfName(name: string): number {
  return Buffer.byteLength(name) + NAME_BYTES;
}
