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
  /**
   * Reads the consumer's messages of all lanes, after `after`. A worker reserves the whole consumer by a request with
   * `after` 0, and renews that reservation by each later request.
   */
  readonly allLanes?: boolean;
  /** Whether a batch may have several parked messages, which the worker then settles one by one or together. */
  readonly parkedInBatches?: boolean;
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
   * The messages were parked, and are to be tried again: the operation `parked` says what became of each, not `take`. Their
   * lane is one past the others.
   */
  readonly isParked: boolean;
  /**
   * Only from a participant to its coordinator, in a batch without messages: the positions of the next messages, which
   * follow a parked message of their key. The coordinator parks them, and reads again.
   */
  readonly behindParked?: readonly number[];
  /** Only for a request with `allLanes`. `after` is then the consumer's lowest cursor. */
  readonly allLanes?: {
    /** false: the worker does not have the consumer, or has lost it. */
    readonly isReserved: boolean;
    /** The positions that were parked last. */
    readonly parked: readonly number[];
    /** The first parked messages that are to be tried again; only if the answer has no other messages. */
    readonly retries: readonly StoredMessage[];
    /** Before this reservation, no worker had got a message after this position. */
    readonly repeatsThrough: number;
    /** Whether another worker waits for the consumer. */
    readonly isAwaited: boolean;
  };
}

/** Whose receipts a participant is asked for (participant/tables/receipts.ts). */
export interface ReceiptsRequest extends Pick<MessagesRequest, "topic" | "consumer"> {
  /** The participant with the topic; empty: the one that is asked, which names the receipts that it has noted. */
  readonly sender: string;
}

export interface Receipt {
  /** Empty: the participant that is asked. */
  readonly home: string;
  readonly lane: number;
  readonly position: number;
}

/** The field of a message's body that gives it a lasting identity (docs/use/outbox.md#the-inbox). */
export const MESSAGE_ID = "nemconId";

/** @returns undefined: the body names no id */
export function idIn(body: unknown): unknown {
  return typeof body === "object" && body !== null ? (body as Record<string, unknown>)[MESSAGE_ID] : undefined;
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
  /** The position of the message with those failures, or else of its oldest message; 0: it has taken all. */
  readonly nextPosition: number;
}

/** The place in the list of parked messages after which a page begins. */
export type ParkedPlace = Pick<ParkedMessage, "consumer" | "position">;

/** A message that a consumer could not handle. */
export interface ParkedMessage extends StoredMessage {
  readonly consumer: string;
  readonly reason: string;
  /** Whether a worker is to get it once more. */
  readonly isAgain: boolean;
  /** Whether its latest retry has failed, with `reason`. */
  readonly hasRetryFailed: boolean;
}

/** A worker works on its busy lanes alone: others get at once what else it was given and has not taken. */
export interface FreeRequest extends Pick<MessagesRequest, "participant" | "topic" | "consumer" | "worker" | "busy"> {
  /** A request with a report frees nothing. */
  readonly report?: FailureReport | null;
}

/** Shows operators a message's failures that count as no stored attempts. */
export interface FailureReport {
  readonly position: number;
  readonly failures: number;
}

/** Asks for a page of a participant's topics, in the order of their names. */
export interface TopicPage {
  /** 0: no page, but all topics. */
  readonly pageSize: number;
  /** The last topic of the page before; empty: the first page. */
  readonly afterTopic: string;
}
