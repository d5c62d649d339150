/** The entries of the journal's next row, and when unforced ones are written. */

import { assert, type LogRecord, type Step, type TransactionId } from "../../../protocols/index.ts";
import type { TimerWheel } from "../../base/timers/index.ts";
import { type WheelTimer } from "../../base/timers/index.ts";
import type { Peers } from "../cluster/peers.ts";
import type { Entry } from "../entry.ts";
import type { Instance } from "../instance.ts";
import type { Journal } from "../ports.ts";
import type { Durability } from "./durability.ts";

export interface NextRowPorts {
  readonly journal: Journal;
  readonly durability: Pick<Durability, "after">;
  readonly postponed: { readonly isWaiting: boolean };
  readonly wheel: TimerWheel;
  readonly peers: Pick<Peers, "takeNews">;
  /** Longest time that unforced entries wait in memory before they are written, in milliseconds. */
  readonly flushMs: number;
}

/** While the disk is full, how long until the free space is checked again for unforced entries, in milliseconds. */
const FULL_FLUSH_MS = 1_000;
/** The same while another program has the file locked. */
const LOCKED_FLUSH_MS = 16;

export class NextRow {
  private readonly ports: NextRowPorts;
  entries: Entry[] = [];
  force = false;
  /** Instances whose first record is in this row. */
  private touched: Instance[] = [];
  /** Transactions that ended, but whose `closed` entry is not written yet: other nodes must still see them as open. */
  unwritten: TransactionId[] = [];
  /** The same for entries that are written and not durable yet, by write. */
  private readonly underWay: TransactionId[][] = [];
  private flushTimer: WheelTimer | null = null;

  constructor(ports: NextRowPorts) {
    this.ports = ports;
  }

  addRecords(instance: Instance, steps: NonNullable<Step<unknown, LogRecord>["records"]>): void {
    assert(!instance.ended, "a transaction that has ended gets no record");
    const { id: transaction, protocol } = instance;
    for (const { record, force } of steps) {
      this.entries.push({ kind: "record", transaction, protocol, record });
      if (force) this.force = true;
    }
    const records = steps.map(({ record }) => record);
    instance.records = instance.records.length === 0 ? records : [...instance.records, ...records];
    if (instance.sequence === 0) this.touched.push(instance);
  }

  written(sequence: number): void {
    for (const instance of this.touched) if (instance.sequence === 0) instance.sequence = sequence;
    this.touched.length = 0;
    this.noteWritten();
    if (this.flushTimer !== null) this.ports.wheel.cancel(this.flushTimer);
    this.flushTimer = null;
  }

  /** Leaves unforced entries to the next forced write, or to a flush when none comes in time. */
  flushLater(sequence: number): void {
    assert(!this.force, "a forced record waits for no later write");
    for (const instance of this.touched) if (instance.sequence === 0) instance.sequence = sequence;
    this.touched.length = 0;
    this.flushTimer ??= this.ports.wheel.set(this.ports.flushMs, () => this.flushInTime());
  }

  private flushInTime(): void {
    // Unforced entries may be lost in a crash anyway, and the last space of a full disk is for forced ones.
    if (this.ports.journal.shortage !== null) {
      this.flushTimer = this.ports.wheel.set(FULL_FLUSH_MS, () => this.flushInTime());
      return;
    }
    // The entries of a postponed write must not reach the journal without the resource's changes.
    if (this.ports.postponed.isWaiting || this.ports.journal.tryLock?.("flush") === false) {
      this.flushTimer = this.ports.wheel.set(LOCKED_FLUSH_MS, () => this.flushInTime());
      return;
    }
    this.flushTimer = null;
    this.flush();
    this.noteWritten();
  }

  private noteWritten(): void {
    if (this.unwritten.length === 0) return;
    this.underWay.push(this.unwritten.splice(0));
    this.ports.durability.after(() => this.underWay.shift());
  }

  /** Transactions that have ended, and that a crash may bring back. */
  endedUndurably(): TransactionId[] {
    return [...this.underWay.flat(), ...this.unwritten];
  }

  /** News about peers comes last: of two entries about one peer the later one must be replayed last. */
  flush(): void {
    const { journal } = this.ports;
    const entries = [...this.entries, ...this.ports.peers.takeNews()];
    this.entries = [];
    if (entries.length > 0) journal.append(entries);
    journal.flush();
  }
}
