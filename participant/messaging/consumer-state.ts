/** What a participant keeps in memory about one consumer: its cursors, who works on its lanes, and which message fails. */

import type { FailureReport, StoredMessage } from "../../runtime/base/values/index.ts";
import { laneOf } from "../tables/index.ts";
import type { Retries } from "./retries.ts";

/** Who works on a lane. */
interface Holder {
  readonly worker: string;
  /** The node that asked for it. */
  readonly via: string;
  /** The last of its messages. */
  readonly through: number;
  readonly holdMs: number;
  untilMs: number;
}

/** What one worker at a time works on. */
export interface Held {
  /** null: nobody works on it, or has the time to. */
  holder: Holder | null;
}

export interface Lane extends Held {
  /** The consumer has taken all messages up to here. */
  position: number;
  /** The lane has no message between `position` and here. */
  seen: number;
  failures: number;
}

export interface ConsumerState {
  readonly lanes: readonly Lane[];
  /** One worker at a time gets the parked messages that are to be tried again. */
  readonly parked: Held & { readonly retries: Retries };
  /** A worker that reads all lanes excludes every other worker. */
  readonly allLanes: Held;
  /** The positions that were parked last, which that worker may still have in its memory. */
  readonly lastParked: number[];
  /** No worker has got a later message: by now, and by the time at which all lanes were last reserved. */
  givenThrough: number;
  repeatsThrough: number;
  /** The first message whose failures a worker has reported; null: there is none. */
  reported: FailureReport | null;
}

/** Everything of a consumer that a worker can reserve. */
export function reservable({ lanes, parked, allLanes }: ConsumerState): Held[] {
  return [...lanes, parked, allLanes];
}

export function hasTaken({ lanes }: ConsumerState, message: Pick<StoredMessage, "key" | "position">): boolean {
  return message.position <= (lanes[laneOf(message, lanes.length)]?.position ?? 0);
}

/** The first parked messages that are to be tried again: at least one, and at most so many with so many characters. */
export function dueRetries(state: ConsumerState, most: number, mostCharacters: number): StoredMessage[] {
  const retries: StoredMessage[] = [];
  let characters = 0;
  for (const message of state.parked.retries.due((each) => hasTaken(state, each)).take(most)) {
    characters += message.body.length;
    if (retries.length > 0 && characters > mostCharacters) break;
    retries.push(message);
  }
  return retries;
}
