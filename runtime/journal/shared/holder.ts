/**
 * The writer of a name's log (protocols §A.19). One append is under way at a time, with the changes of all turns since the
 * last one. Safety rests on the appends alone: the clock only tells when to give up.
 */

import type Database from "better-sqlite3";
import { assert } from "../../../protocols/index.ts";
import type { Scheduler } from "../../engine/index.ts";
import { isError } from "../../base/errors/index.ts";
import { historyIn, type JournalReadAhead, type Replication } from "../index.ts";
import { Durations } from "../../base/telemetry/metrics/index.ts";
import { BodyWriter } from "./body.ts";
import { ChangeCapture } from "./capture.ts";
import { ROW_BYTES, type HolderDetails, type LogPosition, type LogStore } from "./log.ts";
import { positionOf, type ConfirmedPosition } from "./witness.ts";

export interface HolderOptions {
  /** A connection of its own, which it closes. */
  readonly store: LogStore;
  readonly name: string;
  readonly holder: string;
  readonly details: HolderDetails;
  readonly scheduler: Pick<Scheduler, "after">;
  readonly leaseMs: number;
  /** How much of a copy goes with one append. Default: 128 KiB. */
  readonly copyBytes?: number;
  /** By how much the log may outgrow the journal's file before it is copied. Default: 2 MiB. */
  readonly slackBytes?: number;
  /** How many rows the log may have from its base on before it is copied. Default: any number. */
  readonly slackRows?: number;
}

/** fenced: the log has not gone on from this holder's last row. away: the store has not answered for a lease. */
export interface Loss {
  readonly kind: "fenced" | "away";
  readonly detail: string;
}

/** A holder appends at least so often in a lease. */
const BEATS = 6;
const RETRY_MS = 50;
const TRIM_ROWS = 500;

export class LogHolder implements Replication {
  writtenCount = 0;
  durableCount = 0;
  durableSequence = 0;
  readAhead: JournalReadAhead | undefined;
  readonly commitTimes = new Durations();
  /** Called once, if the name is lost. From then on nothing becomes durable. */
  onLoss: (loss: Loss) => void = () => undefined;
  private readonly options: HolderOptions;
  private details: HolderDetails;
  private last: LogPosition;
  private capture: ChangeCapture | null = null;
  private database: Database.Database | null = null;
  private start: ConfirmedPosition | null = null;
  private readonly body = new BodyWriter();
  private readonly listeners: (() => void)[] = [];
  /** The journal's last row. */
  private writtenSequence = 0;
  private sentCount = 0;
  /** The log's first row, and its size from its base on. */
  private extent = { first: 1, bytes: 0 };
  /** The first row of the copy under way, and the log's size before it. */
  private copy = { sequence: 0, bytesBefore: 0 };
  /** The log's size at which it is next compared with the file. */
  private compareAtBytes = 0;
  private sending: Promise<void> | null = null;
  /** Beats since the store has answered. */
  private silentBeats = 0;
  private trouble = "";
  private timer: { cancel(): void } | null = null;
  private isOver = false;

  /** @param last the log's last row, which the journal's file has. With a base of 0 the file is copied into the log */
  constructor(options: HolderOptions, last: LogPosition) {
    this.options = options;
    this.details = options.details;
    this.last = last;
  }

  get id(): string {
    return this.options.holder;
  }

  /** How far the store has confirmed the journal; null: not up to this holder's incarnation. */
  get confirmed(): ConfirmedPosition | null {
    return this.start === null ? null : { ...this.start, sequence: this.durableSequence };
  }

  /** To be called when the new incarnation is durable. */
  noteStart(): void {
    assert(this.database !== null, "an incarnation starts while its journal is open");
    this.start = positionOf(historyIn(this.database));
  }

  /** Appends the row after the last one. @returns false: another one was faster, or the store gave no answer */
  async claim(): Promise<boolean> {
    const { store, name } = this.options;
    this.beat();
    this.sending = (async () => {
      if (!(await this.append(this.body.take(), this.last.base))) return;
      this.extent = { ...((await this.repeated(() => store.extent(name, this.last.base))) ?? this.extent) };
    })();
    await this.sending;
    this.sending = null;
    return !this.isOver;
  }

  attach(database: Database.Database, sequence: number): void {
    [this.database, this.capture] = [database, new ChangeCapture(database)];
    [this.writtenSequence, this.durableSequence] = [sequence, sequence];
    // For what is written at the start: the new incarnation.
    this.confirm();
  }

  wrote(sequence: number): void {
    this.writtenSequence = sequence;
    if (this.capture?.hasChanges === true) this.confirm();
  }

  detach(): void {
    if (!this.isOver) this.capture?.takeChanges(this.body);
    [this.database, this.capture] = [null, null];
  }

  confirm(): void {
    this.writtenCount += 1;
    this.sending ??= this.sendAll();
  }

  onDurable(listener: () => void): void {
    this.listeners.push(listener);
  }

  /** Tells other replicas, with the next row. */
  describe(details: Partial<HolderDetails>): void {
    this.details = { ...this.details, ...details };
    this.confirm();
  }

  /** Appends what is left, and frees the name. @returns false: the name was lost before */
  async release(): Promise<boolean> {
    this.describe(this.details.state === "moving" ? {} : { state: "released" });
    await this.sending;
    const isHeld = !this.isOver;
    this.close();
    return isHeld;
  }

  close(): void {
    this.isOver = true;
    this.timer?.cancel();
    this.options.store.close();
  }

  private async sendAll(): Promise<void> {
    // After the current turn.
    await Promise.resolve();
    while (!this.isOver && (this.sentCount < this.writtenCount || this.capture?.isCopying === true)) {
      const { writtenCount, writtenSequence } = this;
      this.sentCount = writtenCount;
      const base = this.fillBody();
      const beganMs = performance.now();
      if (!(await this.append(this.body.take(), base))) break;
      this.commitTimes.add(performance.now() - beganMs);
      if (base === 0) continue;
      [this.durableCount, this.durableSequence] = [writtenCount, writtenSequence];
      for (const listener of this.listeners) listener();
      if (this.extent.first < base) await this.trim();
    }
    this.sending = null;
  }

  /**
   * The log is kept short by copying the whole file into it again, piece by piece beside the changes. The rows before a
   * complete copy are then deleted. @returns the next row's base
   */
  private fillBody(): number {
    const { capture, body, last, extent } = this;
    if (capture === null) return last.base;
    if (!capture.isCopying && (last.base === 0 || this.hasOutgrown(capture))) {
      capture.beginCopy(body);
      this.copy = { sequence: last.sequence + 1, bytesBefore: extent.bytes };
    }
    capture.takeChanges(body);
    if (!capture.isCopying) return last.base;
    capture.continueCopy(body, this.options.copyBytes ?? 128 * 1024);
    if (capture.isCopying as boolean) return last.base;
    extent.bytes -= this.copy.bytesBefore;
    this.compareAtBytes = 0;
    return this.copy.sequence;
  }

  private hasOutgrown(capture: ChangeCapture): boolean {
    if (this.last.sequence - this.last.base >= (this.options.slackRows ?? Number.POSITIVE_INFINITY)) return true;
    if (this.extent.bytes < this.compareAtBytes) return false;
    this.compareAtBytes = 2 * capture.fileBytes + (this.options.slackBytes ?? 2 * 1024 * 1024);
    return this.extent.bytes >= this.compareAtBytes;
  }

  private async append(body: Uint8Array, base: number): Promise<boolean> {
    const { store, name, holder } = this.options;
    const position = { sequence: this.last.sequence + 1, holder, base };
    const row = { ...position, ...this.details, body };
    const isAppended = await this.repeated(() => store.append(name, row, this.last.holder));
    if (isAppended === false) this.lose("fenced", `row ${row.sequence} of its log can't be this replica's`);
    if (this.isOver) return false;
    this.last = position;
    this.extent.bytes += body.length + ROW_BYTES;
    return true;
  }

  private async trim(): Promise<void> {
    const { store, name } = this.options;
    const [{ first }, { last }] = [this.extent, this];
    const to = Math.min(last.base, first + TRIM_ROWS);
    await this.repeated(() => store.trim(name, first, to, last));
    this.extent.first = to;
  }

  /** @returns null: the name was lost before an answer came */
  private async repeated<Answer>(ask: () => Promise<Answer>): Promise<Answer | null> {
    while (!this.isOver)
      try {
        const answer = await ask();
        [this.silentBeats, this.trouble] = [0, ""];
        return answer;
      } catch (error) {
        this.trouble = isError(error) ? error.message : String(error);
        await new Promise<void>((resolve) => this.options.scheduler.after(RETRY_MS, resolve));
      }
    return null;
  }

  /** Beats are counted, and not their time: while this process stood still, an answer may have come. */
  private beat(): void {
    const { scheduler, leaseMs } = this.options;
    this.timer = scheduler.after(leaseMs / BEATS, () => {
      this.beat();
      this.silentBeats += 1;
      if (this.silentBeats > BEATS) this.lose("away", this.trouble || `no answer within ${leaseMs} ms`);
      else if (this.sending === null) this.confirm();
    });
  }

  private lose(kind: Loss["kind"], detail: string): void {
    if (this.isOver) return;
    this.close();
    this.onLoss({ kind, detail });
  }
}
