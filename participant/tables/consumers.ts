/**
 * The operations that move a consumer's cursors and park its messages.
 *
 * A message may be parked ahead of its lane's cursor. Three rules keep it from being handled as well: a cursor passes it as
 * soon as it is the lane's next message, no `take` of that lane reaches over it, and its row stays until it is passed.
 *
 * A parked message holds its key: no `take` of a lane reaches over a later message of that key. Such a message is parked
 * too, when a worker's read meets it (coordinator/api/messages.ts).
 */

import {
  ALL_LANES,
  limits,
  type ConsumerLane,
  type FailOperation,
  type ForgetOperation,
  type OperationResult,
  type ParkedOperation,
  type RewindOperation,
  type StoredMessage,
  type TakeOperation,
} from "../../runtime/base/values/index.ts";
import { DONE, rowOf, type LockedRows, type RefusedOperation } from "./locked-rows.ts";
import { receiptKey, receiptsIn, receiptsPlace, rewoundKey } from "./receipt-rows.ts";
import type { KeyOf, ParkedKeys, StoredTables, ValuesOf } from "./tables.ts";
import { laneOf } from "./topics.ts";

type Result = OperationResult | RefusedOperation;

/** The position of the parked message before which a batch of this lane has to end; null: there is none. */
export function parkedAhead(
  tables: Pick<StoredTables, "nextParked" | "nextInLane">,
  lane: ConsumerLane,
  after: number,
): number | null {
  const parked = tables.nextParked(lane, after);
  // An earlier release may have left the cursor right before a parked message, which is then delivered.
  return parked !== null && parked === tables.nextInLane(lane, after) ? tables.nextParked(lane, parked) : parked;
}

/** Whether an earlier message of its key is parked. */
export function isBehindParked(keys: ParkedKeys, { key, position }: Pick<StoredMessage, "key" | "position">): boolean {
  return (keys.after(key, 0) ?? position) < position;
}

export class ConsumerWork {
  private readonly rows: LockedRows;

  constructor(rows: LockedRows) {
    this.rows = rows;
  }

  take(operation: TakeOperation): Result {
    if (operation.lane === ALL_LANES) return this.takeAllLanes(operation);
    const refused = this.refuseLane(operation, operation.through) ?? this.refuseRange(operation);
    if (refused !== null) return refused;
    this.moveCursor(operation, operation.through);
    return DONE;
  }

  fail(operation: FailOperation): Result {
    if (operation.lane === ALL_LANES) return this.parkInAnyLane(operation);
    const { topic, after, position, attempts } = operation;
    const refused = this.refuseLane(operation, position);
    if (refused !== null) return refused;
    const failures = this.lockCursor(operation).failures + 1;
    const isParked = failures >= attempts;
    if (isParked) {
      const message = this.rows.view.message(topic, position);
      if (message === null) return noMessage(operation);
      this.putParked(operation, message);
      this.moveCursor(operation, position);
    } else this.rows.put("cursors", laneKey(operation), { position: after, failures });
    return rowOf({ failures: BigInt(failures), parked: isParked ? 1n : 0n });
  }

  parked({ topic, consumer, position, state, reason }: ParkedOperation): Result {
    const key = { topic, consumer, position };
    const known = this.rows.read("parked", key, "own");
    if (known === null)
      return { reason: "CURSOR_MOVED", detail: `${consumer} has no parked message ${position} of ${topic} any more.` };
    if (state !== "done") {
      const again = state === "again" ? 1 : 2;
      this.rows.put("parked", key, { ...known, reason: state === "failed" ? reason : known.reason, again });
    } else if (this.isPassed(key, known.key)) {
      this.rows.put("parked", key, null);
      this.noteSettled(key, known.key);
    } else {
      const detail = `The message ${position} of ${topic} stays parked until ${consumer} has handled or parked the messages before it. Drop it then.`;
      return { reason: "STATEMENT_REFUSED", detail };
    }
    return DONE;
  }

  forget({ topic, consumer }: ForgetOperation): Result {
    const known = this.rows.read("consumers", { topic, consumer }, "own");
    if (known === null) return { rowsAffected: 0, columns: [], rows: [] };
    this.rows.put("consumers", { topic, consumer }, null);
    for (let lane = 0; lane < known.lanes; lane += 1) this.rows.put("cursors", { topic, consumer, lane }, null);
    this.dropNotes({ topic, consumer });
    return DONE;
  }

  rewind(operation: RewindOperation): Result {
    const { topic, consumer, after } = operation;
    const lanes = this.rows.read("consumers", { topic, consumer }, "share")?.lanes;
    if (lanes === undefined) return noConsumer(operation);
    for (let lane = 0; lane < lanes; lane += 1) this.moveWithin({ topic, consumer, lane, lanes }, 0, after);
    this.dropNotes({ topic, consumer });
    return DONE;
  }

  /** Moves a cursor that is outside these positions to the nearer one. */
  moveWithin(lane: ConsumerLane, least: number, most: number): void {
    const { position } = this.lockCursor(lane);
    if (position > most) this.rows.view.noteRewind();
    if (position < least || position > most) this.moveCursor(lane, position < least ? least : most);
  }

  /** A message that is parked no more would come again, so a home without an inbox can't go back to before it. */
  private noteSettled({ topic, consumer, position }: KeyOf<"parked">, key: string): void {
    const { view } = this.rows;
    const of = { sender: "", topic, consumer };
    const own = laneOf({ key, position }, view.get("consumers", { topic, consumer })?.lanes ?? 1);
    for (const { home, lane, position: inbox } of receiptsIn(view, of, "inbox")) {
      const needed = receiptKey(of, home, lane, "needed");
      if (inbox === 0 && lane === own && (view.get("fences", needed)?.token ?? 0) < position)
        this.rows.put("fences", needed, { token: position });
    }
  }

  /** An operator has chosen where the consumer goes on, whatever the receipts of its homes say. */
  private dropNotes(consumer: KeyOf<"consumers">): void {
    const at = receiptsPlace({ sender: "", ...consumer });
    for (const { lock } of this.rows.view.fencesAt(at)) this.rows.put("fences", { at, lock }, null);
    this.rows.view.noteStop(consumer, false);
    const { lastLostNumber: token } = this.rows.view;
    if (token > 0) this.rows.put("fences", rewoundKey(consumer), { token });
  }

  /** Cursors that are further on stay, so this may be repeated, and does not make an effect happen once. */
  private takeAllLanes(operation: TakeOperation): Result {
    const { topic, consumer, after, through } = operation;
    const lanes = this.rows.read("consumers", { topic, consumer }, "share")?.lanes;
    if (lanes === undefined) return noConsumer(operation);
    const refused = this.refuseRange(operation);
    if (refused !== null) return refused;
    for (let number = 0; number < lanes; number += 1) {
      const lane = { topic, consumer, lane: number, lanes };
      const { position } = this.lockCursor(lane);
      if (position < after) return cursorMoved(lane, position, after);
      if (position < through) this.moveCursor(lane, through);
    }
    return DONE;
  }

  /** Parks a message at once, and takes none of the messages before it. */
  private parkInAnyLane(operation: FailOperation): Result {
    const { topic, consumer, position } = operation;
    const parked = rowOf({ failures: 1n, parked: 1n });
    const lanes = this.rows.read("consumers", { topic, consumer }, "share")?.lanes;
    if (lanes === undefined) return noConsumer(operation);
    if (this.rows.read("parked", { topic, consumer, position }, "own") !== null) return parked;
    const message = this.rows.view.message(topic, position);
    if (message === null) return noMessage(operation);
    const lane = { topic, consumer, lane: laneOf(message, lanes), lanes };
    const cursor = this.lockCursor(lane);
    if (position <= cursor.position)
      return { reason: "CURSOR_MOVED", detail: `${consumer} has taken the message ${position} of ${topic} already.` };
    this.putParked(operation, message);
    if (this.rows.view.nextInLane(lane, cursor.position) === position) this.moveCursor(lane, position);
    return parked;
  }

  /** Registers a new consumer. @returns why its lane can't go from `after` to `through`; null: it can */
  private refuseLane(operation: ConsumerLane & { readonly after: number }, through: number): RefusedOperation | null {
    const { topic, consumer, lane, lanes, after } = operation;
    if (lanes < 1 || lanes > limits.lanes || lane >= lanes) {
      const detail = `A consumer has 1 to ${limits.lanes} lanes, counted from 0: there is no lane ${lane} of ${lanes}.`;
      return { reason: "STATEMENT_REFUSED", detail };
    }
    const known = this.rows.read("consumers", { topic, consumer }, "share");
    if (known === null) this.rows.put("consumers", { topic, consumer }, { lanes });
    else if (known.lanes !== lanes) {
      const detail = `The consumer ${consumer} of ${topic} has ${known.lanes} lanes, not ${lanes}.`;
      return { reason: "STATEMENT_REFUSED", detail };
    }
    const { position } = this.lockCursor(operation);
    if (position !== after) return cursorMoved(operation, position, after);
    if (through > after && this.isLost(topic, through))
      return { reason: "CURSOR_MOVED", detail: `${topic} was restored from a backup without the message ${through}.` };
    const parked = parkedAhead(this.rows.view, operation, after);
    if (parked === null || parked > through) return this.refuseOvertaking(operation, through);
    return { reason: "CURSOR_MOVED", detail: `The message ${parked} of ${topic} has been parked for ${consumer}.` };
  }

  /**
   * Whether a worker has read up to this position before a restore. The copy lacks that message, or has it under a new
   * position. A batch that is read now ends at a message, right before one, or at the topic's last position.
   */
  private isLost(topic: string, position: number): boolean {
    const { view } = this.rows;
    return position < view.lastLostNumber && [position, position + 1].every((at) => view.message(topic, at) === null);
  }

  private refuseOvertaking(lane: ConsumerLane & { readonly after: number }, through: number): RefusedOperation | null {
    const { view } = this.rows;
    const keys = view.parkedKeys(lane);
    if (keys.size === 0) return null;
    for (let at = view.nextInLane(lane, lane.after); at !== null && at <= through; at = view.nextInLane(lane, at)) {
      const message = view.message(lane.topic, at);
      if (message === null || !isBehindParked(keys, message)) continue;
      const detail = `The message ${at} of ${lane.topic} waits behind a message of its key that ${lane.consumer} has parked.`;
      return { reason: "CURSOR_MOVED", detail };
    }
    return null;
  }

  private refuseRange({ topic, after, through }: TakeOperation): RefusedOperation | null {
    const last = this.rows.view.last(topic);
    if (after <= through && through <= last) return null;
    const detail = `Messages of ${topic} up to ${through} can't be taken: the consumer has taken it up to ${after}, and its last message is ${last}.`;
    return { reason: "STATEMENT_REFUSED", detail };
  }

  lockCursor(lane: ConsumerLane): ValuesOf<"cursors"> {
    return this.rows.read("cursors", laneKey(lane), "own") ?? { position: 0, failures: 0 };
  }

  /** Moves a cursor to a position, and past the parked messages that follow it. */
  private moveCursor(lane: ConsumerLane, to: number): void {
    const { view } = this.rows;
    let position = to;
    for (;;) {
      const parked = view.nextParked(lane, position);
      if (parked === null || parked !== view.nextInLane(lane, position)) break;
      position = parked;
    }
    this.rows.put("cursors", laneKey(lane), { position, failures: 0 });
  }

  /** Takes no lock, since only a rewind moves a cursor back, and a retry must not wait for its lane's batches. */
  private isPassed({ topic, consumer, position }: KeyOf<"parked">, key: string): boolean {
    const { view } = this.rows;
    const lane = laneOf({ key, position }, view.get("consumers", { topic, consumer })?.lanes ?? 1);
    return position <= (view.get("cursors", { topic, consumer, lane })?.position ?? 0);
  }

  private putParked({ topic, consumer, reason }: FailOperation, message: StoredMessage): void {
    const { position, key, body, transaction, atMs } = message;
    this.rows.put("parked", { topic, consumer, position }, { key, body, transaction, atMs, reason, again: 0 });
  }
}

function cursorMoved(
  { topic, consumer, lane, lanes }: ConsumerLane,
  position: number,
  after: number,
): RefusedOperation {
  const where = lanes === 1 ? topic : `lane ${lane} of ${topic}`;
  const detail = `The consumer ${consumer} has taken ${where} up to ${position}, not ${after}.`;
  return { reason: "CURSOR_MOVED", detail };
}

function noMessage({ topic, position }: FailOperation): RefusedOperation {
  return { reason: "STATEMENT_REFUSED", detail: `${topic} has no message ${position} that could be parked.` };
}

function noConsumer({ topic, consumer }: KeyOf<"consumers">): RefusedOperation {
  return { reason: "CURSOR_MOVED", detail: `${topic} has no consumer ${consumer}.` };
}

function laneKey({ topic, consumer, lane }: ConsumerLane): KeyOf<"cursors"> {
  return { topic, consumer, lane };
}
