/**
 * Receipts take a consumer back with its data (docs/operate/recovery.md#consumers). A batch's transaction stores its last
 * position at the sender, which has the topic, and at each home, where it has worked. A home's receipt goes back with that
 * home's data. So a home whose receipt is below the sender's note lacks the effects of the messages in between.
 *
 * These come again only if that repeats no effect: each has gone to this home alone, or the home knows repeats by its
 * inbox. A journal can also go back without its database, so a home without an inbox has to prove that both have. Otherwise the consumer stops until an operator rewinds it.
 */

import { command } from "../../runtime/base/text/index.ts";
import {
  ALL_LANES,
  RETRIES_LANE,
  type ConsumerLane,
  type OperationResult,
  type ReceiptOperation,
} from "../../runtime/base/values/index.ts";
import { ConsumerWork } from "./consumers.ts";
import { DONE, rowOf, type LockedRows, type RefusedOperation } from "./locked-rows.ts";
import {
  DELIVERED,
  isRepeatable,
  receiptKey,
  RENUMBERED_AT,
  RESTORED_WITH_DATA,
  rewoundKey,
  UNKNOWN_POSITION,
  type ReceiptField,
} from "./receipt-rows.ts";
import type { KeyOf } from "./tables.ts";

/** What the sender has noted of one lane and one home. Under `RETRIES_LANE`, `position` counts transactions. */
interface Note {
  /** The receipt that the home has, unless it has gone back. */
  readonly position: number;
  /** A home with at least this receipt lacks only the messages after `resume`, which have had no other effects. */
  readonly needed: number;
  /** Under `RETRIES_LANE`: the position of the last message. */
  readonly resume: number;
  /** 1: the home knows repeats. */
  readonly inbox: number;
}

export class ReceiptWork {
  private readonly rows: LockedRows;
  private readonly operation: ReceiptOperation;

  constructor(rows: LockedRows, operation: ReceiptOperation) {
    this.rows = rows;
    this.operation = operation;
  }

  run(): OperationResult | RefusedOperation {
    const { act, found, other, consumer, topic } = this.operation;
    const position = this.rows.read("fences", this.keyOf("position"), "own")?.token ?? null;
    if (act === "keep") return this.keep(position ?? 0);
    const [needed = 0, resume = 0, inbox = 0] = (["needed", "resume", "inbox"] as const).map(
      (field) => this.rows.view.get("fences", this.keyOf(field))?.token,
    );
    const note = position === null ? null : { position, needed, resume, inbox };
    if (note === null && act === "note" && this.isHandledSinceBackup()) {
      const detail = `${other} has handled ${topic} up to ${found}, after the backup from which ${this.rows.view.service} was restored. Drop or skip this message if it has had its effect there, and otherwise retry it.`;
      return { reason: "STATEMENT_REFUSED", detail };
    }
    if (note === null || note.position === found) return act === "note" ? this.note(note) : DONE;
    if (act === "settle")
      return found > note.position && found !== UNKNOWN_POSITION ? this.follow(note) : this.goBack(note);
    return { reason: "CURSOR_MOVED", detail: `${other} has not come as far in ${topic} as its consumer ${consumer}.` };
  }

  private keep(found: number): OperationResult {
    const { through, effects } = this.operation;
    // A database server goes back without these rows, which are then set back by `before`.
    if (through > 0)
      this.put({ position: this.after(found), before: found, ...(effects === "inbox" && { inbox: 1 }) }, true);
    const { view } = this.rows;
    const isProven =
      view.get("fences", RESTORED_WITH_DATA) !== null || view.get("fences", this.keyOf("back"))?.token === found;
    const sends = view.changes.some((each) => each.table === "messages" && !isRepeatable(view, each.message));
    return rowOf({ found: BigInt(found), proven: BigInt(isProven), sends: BigInt(sends) });
  }

  /** Whether a restored sender gives a home messages again, and has no note since it knew no such home then. */
  private isHandledSinceBackup(): boolean {
    const { topic, lane, found, effects } = this.operation;
    const { view } = this.rows;
    if (effects === "inbox" || lane === RETRIES_LANE || found > view.lastLostNumber) return false;
    const isWanted = [DELIVERED, rewoundKey(this.operation)].some(
      (key) => view.get("fences", key)?.token === view.lastLostNumber,
    );
    const first = this.firstOfBatch();
    // Nothing tells which position such a message has had, so any receipt may include it.
    const renumbered = view.get("fences", { at: RENUMBERED_AT, lock: topic })?.token ?? 0;
    return !isWanted && (first <= found || (found > 0 && first > view.lastLostNumber && first <= renumbered));
  }

  private firstOfBatch(): number {
    const { lane, after, through } = this.operation;
    const [own] = lane === ALL_LANES ? [] : this.lanes();
    return Math.min(
      this.rows.view.nextInLane(own ?? { ...this.operation, lane: 0, lanes: 1 }, after) ?? through,
      through,
    );
  }

  private note(before: Note | null): OperationResult {
    const { lane, after, through, found, effects } = this.operation;
    const inbox = effects === "inbox" ? 1 : 0;
    const position = this.after(found);
    this.rows.view.noteStop(this.operation, false);
    if (lane === RETRIES_LANE || effects === "shared") this.put({ position, needed: position, resume: through, inbox });
    else if (before !== null && this.isAllParked(before.position, after))
      this.put({ position, resume: Math.min(before.resume, this.firstOfBatch() - 1), inbox });
    else {
      // Earlier messages may have been handled without receipts, so a home needs one.
      const needed = after === 0 ? 0 : Math.max(1, Math.min(found, after));
      this.put({ position, needed, resume: this.firstOfBatch() - 1, inbox });
    }
    return DONE;
  }

  /** The sender has gone back, or the home has got a newer copy after an older one. */
  private follow(note: Note): OperationResult {
    const { lane, found, topic } = this.operation;
    const position = Math.min(found, this.rows.view.last(topic));
    for (const each of note.inbox === 1 || lane === RETRIES_LANE ? [] : this.lanes())
      new ConsumerWork(this.rows).moveWithin(each, position, Number.POSITIVE_INFINITY);
    this.put({ position: found });
    return DONE;
  }

  private goBack(note: Note): OperationResult | RefusedOperation {
    const { lane, found, topic } = this.operation;
    const { view } = this.rows;
    const stop = this.stop.bind(this, note);
    const first = view.nextInLane({ ...this.operation, lane: 0, lanes: 1 }, 0) ?? view.last(topic) + 1;
    if (found === UNKNOWN_POSITION)
      return stop("an unknown number of messages", "Its participant's journal does not tell which.", first);
    if (lane === RETRIES_LANE)
      return stop(
        `parked messages that were retried, the last one at ${note.resume}`,
        "They are parked no more.",
        null,
      );
    if (found === 0 && note.needed > 0)
      return stop(
        `all messages${this.laneText()} since its backup, up to ${note.position}`,
        "It has no receipt that tells the first one.",
        null,
      );
    const target = found >= note.needed ? Math.max(found, note.resume) : found;
    const lacking = `the messages ${target + 1} to ${note.position}${this.laneText()}`;
    if (note.inbox === 0 && this.operation.effects === "unproven")
      return stop(`the receipts of ${lacking}`, "Its data may still have their effects.", Math.max(first, target + 1));
    if (first > target + 1) {
      const gone = `Those from ${target + 1} to ${Math.min(first - 1, note.position)} are no longer kept (messages.keepMs).`;
      return stop(lacking, gone, first);
    }
    const isPlain = (each: ConsumerLane): boolean =>
      found >= note.needed && this.isAllParked(note.position, new ConsumerWork(this.rows).lockCursor(each).position);
    if (note.inbox === 0 && !this.lanes().every(isPlain))
      return stop(
        lacking,
        "Since then, some messages were skipped, dropped or retried, or have had effects at other participants or sent messages, which a second delivery would repeat.",
        target + 1,
      );
    for (const each of this.lanes()) new ConsumerWork(this.rows).moveWithin(each, 0, target);
    this.put({ position: found, ...(found < note.needed && { needed: found, resume: found }) });
    return DONE;
  }

  /** @param from the position from which messages can come again; null: none is known */
  private stop({ inbox, position }: Note, lacking: string, why: string, from: number | null): RefusedOperation {
    const { other, topic, consumer } = this.operation;
    const { view } = this.rows;
    view.noteStop({ topic, consumer }, true);
    const rewind = command("messages", topic, "--at", view.service, "--as", consumer, "--rewind");
    // A rewind takes all lanes back, and only an inbox would skip the messages of the others.
    const mayRewind = (inbox === 1 || this.laneText() === "") && (from ?? 0) <= position;
    const again = mayRewind ? ` Or give it ${from ?? "a position or a time"}, to deliver from there again.` : "";
    const detail = `${other} has gone back, and lacks ${lacking}. ${why} Repair their effects, and go on by ${rewind} now.${again}`;
    return { reason: "STATEMENT_REFUSED", detail };
  }

  /** The receipt that follows one. */
  private after(found: number): number {
    return this.operation.lane === RETRIES_LANE ? (found % UNKNOWN_POSITION) + 1 : this.operation.through;
  }

  /** Whether the cursor has passed only messages that no second delivery would include. */
  private isAllParked(after: number, through: number): boolean {
    const { view } = this.rows;
    const { topic, consumer } = this.operation;
    return this.lanes().every((lane) => {
      for (let at = view.nextInLane(lane, after); at !== null && at <= through; at = view.nextInLane(lane, at))
        if (view.get("parked", { topic, consumer, position: at }) === null) return false;
      return true;
    });
  }

  private lanes(): ConsumerLane[] {
    const { topic, consumer, lane } = this.operation;
    const lanes = this.rows.view.get("consumers", { topic, consumer })?.lanes ?? 1;
    const numbers = lane === ALL_LANES ? Array.from({ length: lanes }, (_, each) => each) : [lane];
    return numbers.map((each) => ({ topic, consumer, lane: each, lanes }));
  }

  private laneText(): string {
    const [lane, other] = this.lanes();
    return other !== undefined || lane === undefined || lane.lanes === 1 ? "" : ` of lane ${lane.lane}`;
  }

  /** @param isWhole whether unchanged numbers are written too */
  private put(numbers: Partial<Record<ReceiptField, number>>, isWhole = false): void {
    for (const [field, token] of Object.entries(numbers)) {
      const key = this.keyOf(field as ReceiptField);
      if (isWhole || this.rows.view.get("fences", key)?.token !== token) this.rows.put("fences", key, { token });
    }
  }

  private keyOf(field: ReceiptField): KeyOf<"fences"> {
    const { act, other, topic, consumer, lane } = this.operation;
    const [sender, home] = act === "keep" ? [other, ""] : ["", other];
    return receiptKey({ sender, topic, consumer }, home, lane, field);
  }
}
