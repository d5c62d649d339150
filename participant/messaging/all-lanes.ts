/** Reads a consumer's messages regardless of lanes and ahead of its cursors, for a worker that orders them by key itself. */

import { ALL_LANES, type MessageBatch, type MessagesRequest } from "../../runtime/base/values/index.ts";
import type { StoredTables, StoredTopics } from "../tables/index.ts";
import { cutAtHeldKey } from "./behind-parked.ts";
import { dueRetries, hasTaken, type ConsumerState } from "./consumer-state.ts";

interface Store {
  readonly tables: Pick<StoredTables, "get" | "nextParked" | "parkedKeys">;
  readonly topics: StoredTopics;
}

const MOST_RETRIES = 200;
const MOST_RETRY_CHARACTERS = 128 * 1024;

/** The messages after `request.after` that the consumer has neither taken nor parked. */
export function readAllLanes(
  store: Store,
  request: MessagesRequest,
  state: ConsumerState,
  most: number,
  isAwaited: boolean,
): MessageBatch {
  const { tables, topics } = store;
  const { topic, consumer, worker } = request;
  const whole = { topic, consumer, lane: 0, lanes: 1 };
  const taken = Math.min(...state.lanes.map(({ position }) => position));
  const from = Math.max(request.after, taken);
  const read = topics.read(whole, from, most);
  const mayBeParked = tables.nextParked(whole, from) !== null;
  const isParked = (position: number): boolean => tables.get("parked", { topic, consumer, position }) !== null;
  const pending = read.messages.filter((each) => !hasTaken(state, each) && !(mayBeParked && isParked(each.position)));
  const { messages, through, behindParked } = cutAtHeldKey(tables.parkedKeys(whole), { ...read, messages: pending });
  const isHeldUp = behindParked.length > 0 && through === request.after;
  // A page and a retry may each fill an answer.
  const retries =
    read.messages.length === 0 && worker !== "" ? dueRetries(state, MOST_RETRIES, MOST_RETRY_CHARACTERS) : [];
  const allLanes = {
    isReserved: worker !== "",
    isAwaited,
    parked: [...state.lastParked],
    retries,
    repeatsThrough: state.repeatsThrough,
  };
  const place = { topic, consumer, lane: ALL_LANES, lanes: state.lanes.length, after: taken, through };
  return { ...place, messages, failures: 0, isParked: false, allLanes, ...(isHeldUp && { behindParked }) };
}
