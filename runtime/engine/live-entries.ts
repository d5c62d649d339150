/**
 * The entries of a journal that no later entry has made obsolete. Their replay (replay.ts) gives the same state as that
 * of all entries, in a time that does not grow with the transactions that have ended.
 */

import type { TransactionId } from "../../protocols/index.ts";
import type { Entry } from "./entry.ts";
import { Outcomes } from "./outcomes/outcomes.ts";
import { rangeText } from "./outcomes/ranges.ts";

/** One entry, as a row of its own with the sequence of the row that it came from. */
interface LiveRow {
  readonly sequence: number;
  readonly entries: readonly [Entry];
}

export class LiveEntries {
  /** In the journal's order, each with its subject. */
  private readonly live = new Map<LiveRow, string>();
  private readonly bySubject = new Map<string, LiveRow[]>();
  /** The transactions whose outcomes last only until a watermark closes them. */
  private readonly unclosed = new Set<TransactionId>();
  private readonly watermarks = new Outcomes();

  rows(): Iterable<LiveRow> {
    return this.live.keys();
  }

  add(entry: Entry, sequence: number): void {
    switch (entry.kind) {
      case "record":
        return this.keep(`record ${entry.transaction}`, entry, sequence);
      case "dropped":
        return this.remove(`record ${entry.transaction}`);
      case "closed":
        this.remove(`record ${entry.transaction}`);
        if (entry.outcome.until === "closed") this.unclosed.add(entry.transaction);
        else this.unclosed.delete(entry.transaction);
        return this.replace(`closed ${entry.transaction}`, entry, sequence);
      case "watermark":
        return this.addWatermark(entry, sequence);
      case "heard":
        return this.replace(`heard ${entry.node}`, entry, sequence);
      case "convoy":
        return this.replace(`convoy ${entry.transaction}`, entry, sequence);
      case "forgotten":
      case "peer":
      case "group":
      case "service":
        return this.keep(entry.kind, entry, sequence);
    }
  }

  /** The journal has dropped its rows below this one, and has written again what it still needs. */
  dropBelow(sequence: number): void {
    for (const [row, subject] of this.live) {
      if (row.sequence >= sequence) return;
      const [entry] = row.entries;
      const rows = this.bySubject.get(subject) ?? [];
      this.live.delete(row);
      rows.shift();
      if (rows.length === 0) this.bySubject.delete(subject);
      if (entry.kind === "closed") this.unclosed.delete(entry.transaction);
    }
  }

  private addWatermark(entry: Entry & { readonly kind: "watermark" }, sequence: number): void {
    const { coordinator, below, except } = entry;
    const merged = this.watermarks.note(coordinator, below, except, sequence);
    if (merged === null) return;
    this.replace(`watermark ${coordinator}`, { ...entry, except: merged.except.ranges.map(rangeText) }, sequence);
    const prefix = `${coordinator}.`;
    for (const id of this.unclosed) {
      if (!id.startsWith(prefix) || !this.watermarks.isClosed(coordinator, id)) continue;
      this.unclosed.delete(id);
      this.remove(`closed ${id}`);
    }
  }

  private keep(subject: string, entry: Entry, sequence: number): void {
    const row: LiveRow = { sequence, entries: [entry] };
    const rows = this.bySubject.get(subject) ?? [];
    rows.push(row);
    this.bySubject.set(subject, rows);
    this.live.set(row, subject);
  }

  private replace(subject: string, entry: Entry, sequence: number): void {
    this.remove(subject);
    this.keep(subject, entry, sequence);
  }

  private remove(subject: string): void {
    for (const row of this.bySubject.get(subject) ?? []) this.live.delete(row);
    this.bySubject.delete(subject);
  }
}
