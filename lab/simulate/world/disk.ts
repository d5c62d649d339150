/**
 * What a node keeps across a crash: the rows of its journal and the data of its resource. Both are written together, so
 * a crash loses both or neither.
 */

import { parseTransactionId, type NodeId, type TransactionId } from "../../../protocols/index.ts";
import type {
  Archive,
  ArchiveChange,
  Entry,
  StoredOutcome,
  Shortage,
  IncarnationStart,
} from "../../../runtime/engine/index.ts";
import { noTables, type SimulatedTables } from "./tables.ts";

/** The resource's data. It is never changed in place, so that going back to an earlier state is one assignment. */
export interface DiskImage {
  readonly values: ReadonlyMap<string, number>;
  /** By key: the transaction that wrote the value. */
  readonly writers: ReadonlyMap<string, TransactionId>;
  /** The work that each transaction applied here: one text for each time that it was applied. */
  readonly applied: ReadonlyMap<TransactionId, readonly string[]>;
  readonly tables: SimulatedTables;
}

export interface DiskRow {
  readonly sequence: number;
  readonly entries: readonly Entry[];
  /**
   * The resource's data from before a row that was reported as durable but is not: a crash goes back to it. null for
   * every row, except with a planted bug.
   */
  readonly volatile: DiskImage | null;
}

/** Outcomes of one coordinator that were archived in one turn. */
interface Page {
  readonly number: number;
  readonly ageMs: number;
  readonly outcomes: ReadonlyMap<TransactionId, StoredOutcome>;
}

export type Tail = "kept" | "lost";

const ENTRY_BYTES = 100;

export class Disk {
  /** Identifies this directory's journal. A directory that is created anew gets another one. */
  readonly log: string;
  rows: DiskRow[] = [];
  image: DiskImage = { values: new Map(), writers: new Map(), applied: new Map(), tables: noTables };
  nextSequence = 1;
  /** The oldest page first. The array is never changed in place. */
  private pages: readonly Page[] = [];
  /** For tests: the shortage of disk space that the node finds; null: there is none. */
  shortage: Shortage | null = null;
  /** Incremented and forced at each start, before anything else. */
  incarnation = 0;
  /** When each incarnation started, as its journal says. */
  starts: readonly IncarnationStart[] = [];

  constructor(log: string) {
    this.log = log;
  }

  /** @returns a copy of the directory as a backup would have it: with everything that is durable by now */
  copy(): Disk {
    const copy = new Disk(this.log);
    copy.rows = this.rows.filter(({ volatile }) => volatile === null);
    copy.image = this.rows.find(({ volatile }) => volatile !== null)?.volatile ?? this.image;
    copy.nextSequence = (copy.rows.at(-1)?.sequence ?? this.nextSequence - this.rows.length - 1) + 1;
    copy.incarnation = this.incarnation;
    copy.starts = this.starts;
    copy.pages = this.pages;
    return copy;
  }

  /**
   * A process starts on this directory. @param boot a number that no other start has, not even on a copy of the
   * directory
   */
  begin(boot: number): void {
    this.incarnation += 1;
    this.starts = [...this.starts, { incarnation: this.incarnation, boot, sequence: this.nextSequence - 1 }];
  }

  /** An operator accepts this directory as complete, whatever other nodes say (runtime/journal/open.ts). */
  accept(): void {
    this.incarnation += 1_000;
    this.starts = [];
  }

  get bytes(): number {
    return this.rows.reduce((sum, row) => sum + bytesOf(row), 0);
  }

  add(entries: readonly Entry[], volatile: DiskImage | null): DiskRow {
    const row: DiskRow = { sequence: this.nextSequence, entries, volatile };
    this.nextSequence += 1;
    // Forcing a row makes every row before it durable.
    if (volatile === null && this.rows.some((each) => each.volatile !== null))
      this.rows = this.rows.map((each) => ({ ...each, volatile: null }));
    this.rows.push(row);
    return row;
  }

  drop(below: number): void {
    this.rows = this.rows.filter((row) => row.sequence >= below);
  }

  archive({ add, ageMs, drop }: ArchiveChange): void {
    const dropped = new Set(drop.map(({ number }) => number));
    const last = this.pages.at(-1)?.number ?? 0;
    const coordinators = Map.groupBy(add, ([id]) => parseTransactionId(id)?.coordinator);
    const added = [...coordinators.values()].map((outcomes, at) => ({
      number: last + 1 + at,
      ageMs,
      outcomes: new Map(outcomes),
    }));
    this.pages = [...this.pages.filter((page) => !dropped.has(page.number)), ...added];
  }

  readonly archived: Archive = archiveOf(() => this.pages);

  /** After a crash, what was not durable is lost or kept, as `tail` says. */
  crash(tail: Tail): void {
    const first = this.rows.findIndex((row) => row.volatile !== null);
    if (first < 0) return;
    const { volatile } = this.rows[first] ?? {};
    if (tail === "lost" && volatile !== undefined && volatile !== null) {
      this.image = volatile;
      this.rows = this.rows.slice(0, first);
    } else this.rows = this.rows.map((row) => ({ ...row, volatile: null }));
  }

  /** @returns whether this disk proves to its node that `copy` is an older copy of another node's directory */
  knowsMoreOf(node: NodeId, copy: Disk): boolean {
    return [...this.durable()].some((entry) => {
      if (entry.kind === "heard" && entry.node === node) return entry.sequence >= copy.nextSequence;
      if (entry.kind !== "peer" || entry.node !== node) return false;
      return entry.log !== copy.log || entry.incarnation > copy.incarnation || entry.sequence >= copy.nextSequence;
    });
  }

  /**
   * @returns whether the node of this disk has accepted another node that ran on a copy: it has seen a start that is
   * not in that node's latest directory
   */
  believesCopyOf(node: NodeId, { starts }: Disk): boolean {
    const seen = [...this.durable()].findLast((entry) => entry.kind === "peer" && entry.node === node);
    if (seen?.kind !== "peer" || seen.incarnation < (starts[0]?.incarnation ?? 0)) return false;
    return !starts.some(({ incarnation, boot }) => incarnation === seen.incarnation && boot === seen.boot);
  }

  /** @returns the entries that a crash can't lose */
  *durable(): Iterable<Entry> {
    for (const row of this.rows) {
      if (row.volatile !== null) return;
      yield* row.entries;
    }
  }
}

function archiveOf(pages: () => readonly Page[]): Archive {
  return {
    get: (id) =>
      pages()
        .findLast(({ outcomes }) => outcomes.has(id))
        ?.outcomes.get(id),
    entries: () =>
      pages()
        .toReversed()
        .flatMap(({ outcomes }) => [...outcomes].toReversed()),
    lastBefore: (end) =>
      pages()
        .flatMap(({ outcomes }) => [...outcomes.keys()])
        .reduce((last, id) => (id > last && id < end ? id : last), ""),
    get ageMs() {
      return pages().at(-1)?.ageMs ?? 0;
    },
    expired: (ageMs) =>
      pages()
        .filter((page) => page.ageMs <= ageMs)
        .map(({ number, outcomes }) => ({ number, last: [...outcomes.keys()].toSorted().at(-1) ?? "" })),
  };
}

export function bytesOf(row: DiskRow): number {
  return row.entries.length * ENTRY_BYTES;
}
