/** What is read of a topic: committed messages, lane by lane (docs/use/messaging.md). */

import type { ConsumerLane } from "./values.ts";

export interface StoredMessage {
  /** Positions of a topic are in the order of the commits. */
  readonly position: number;
  /** "": it has none. */
  readonly key: string;
  /** JSON. */
  readonly body: string;
  /** The transaction that sent it. */
  readonly transaction: string;
  /** When it was committed, in milliseconds since 1970. */
  readonly atMs: number;
}

export interface MessagesRequest {
  readonly participant: string;
  readonly topic: string;
  /** Who reads what it has not taken yet. Empty: nobody; the messages after `after` are read. */
  readonly consumer: string;
  /** Of a consumer that is new: into how many lanes its messages are divided; 0: one. */
  readonly lanes: number;
  /** Without a consumer: the position after which to read. */
  readonly after: number;
  /** The most messages; 0: the default. */
  readonly limit: number;
  /** How long to wait where there is no message, in milliseconds; 0: not at all. */
  readonly waitMs: number;
  /** Who will handle the messages, among several workers of the consumer; empty: others get them, too. */
  readonly worker: string;
  /** How long others do not get them if the worker neither takes them nor asks for more, in milliseconds. */
  readonly holdMs: number;
  /** Lanes that the worker was given before and still works on: it gets no messages of these. */
  readonly busy: readonly number[];
}

/** Messages of one lane, in their order. `take` with the same lane, `after` and `through` moves the consumer past them. */
export interface MessageBatch extends ConsumerLane {
  readonly after: number;
  readonly through: number;
  /** Empty: there was none in time. */
  readonly messages: readonly StoredMessage[];
  /** How often the first of them could not be handled. */
  readonly failures: number;
  /**
   * The message was parked, and is to be tried again: the operation `parked` says what became of it, not `take`. Its lane
   * is one past the others.
   */
  readonly isParked: boolean;
}

export interface TopicStatus {
  readonly topic: string;
  /** The position of its last message, also if that was deleted; 0: it had none. */
  readonly last: number;
  /** How many messages are kept, with those whose time has not come. */
  readonly messages: number;
  readonly bytes: number;
  readonly consumers: readonly ConsumerStatus[];
}

export interface ConsumerStatus {
  readonly consumer: string;
  readonly lanes: number;
  /** How many messages there are after the last one before which it has taken all. */
  readonly behind: number;
  readonly parked: number;
  /** How many workers read now, or work on messages. */
  readonly workers: number;
  /** How often the message that it is to handle next has failed; with several lanes: the highest number. */
  readonly failures: number;
}

/** A message that a consumer could not handle. */
/** The place in the list of parked messages after which a page begins. */
export type ParkedPlace = Pick<ParkedMessage, "consumer" | "position">;

export interface ParkedMessage extends StoredMessage {
  readonly consumer: string;
  readonly reason: string;
  /** Whether a worker is to get it once more. */
  readonly isAgain: boolean;
}

/** A worker works on its busy lanes alone: others get at once what else it was given and has not taken. */
export type FreeRequest = Pick<MessagesRequest, "participant" | "topic" | "consumer" | "worker" | "busy">;

/** Asks for a page of a participant's topics, in the order of their names. */
export interface TopicPage {
  /** 0: no page, but all topics. */
  readonly pageSize: number;
  /** The last topic of the page before; empty: the first page. */
  readonly afterTopic: string;
}
