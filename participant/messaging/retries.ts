/** Which parked messages a worker gets again. Those of one key come in their order, and none passes one that stays parked. */

import type { MessagesRequest, StoredMessage } from "../../runtime/base/values/index.ts";
import type { StoredTables } from "../tables/index.ts";
import { hasTaken, type ConsumerState } from "./consumer-state.ts";

/**
 * Gives the first message of each key, then the second, and so on. One that was parked ahead waits until its lane's cursor
 * has passed it.
 */
export function* dueRetries(
  tables: Pick<StoredTables, "get" | "parkedKeys">,
  { topic, consumer }: Pick<MessagesRequest, "topic" | "consumer">,
  state: ConsumerState,
): Generator<StoredMessage> {
  const { again } = state.parked;
  if (again.size === 0) return;
  const keys = tables.parkedKeys({ topic, consumer });
  const queue: { readonly position: number; readonly index: number }[] = [];
  for (const [position, key] of again)
    if ((keys.get(key)?.[0] ?? position) === position) queue.push({ position, index: 0 });
  for (const { position, index } of queue) {
    const row = tables.get("parked", { topic, consumer, position });
    if (row === null || !hasTaken(state, { key: row.key, position })) continue;
    const { key, body, transaction, atMs } = row;
    yield { position, key, body, transaction, atMs };
    const next = keys.get(key)?.[index + 1];
    if (next !== undefined && again.has(next)) queue.push({ position: next, index: index + 1 });
  }
}
