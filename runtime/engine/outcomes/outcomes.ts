/**
 * The outcomes of finished transactions. Recent ones are in memory and in journal rows. Those that are only kept for
 * the retention time move to the archive (ports.ts) and are looked up there by id.
 */

import { assert, sequenceEndOf, type NodeId, type OutcomeRow, type TransactionId } from "../../../protocols/index.ts";
import { SequenceMap } from "../../base/packing/index.ts";
import type { ConvoyEntry, ForgottenIds, StoredOutcome } from "../entry.ts";
import type { Archive } from "../ports.ts";
import { IdRanges, rangeOf } from "./ranges.ts";

/** Outcomes whose journal rows are about to be dropped. */
export interface DroppedOutcomes {
  /** Kept only for the retention time: these move to the archive. */
  readonly archived: readonly (readonly [TransactionId, StoredOutcome])[];
  /** Needed to answer late copies of messages, or by an operator: these are written again into a newer row. */
  readonly carried: readonly (readonly [TransactionId, StoredOutcome])[];
}

/** A coordinator's report that its ids below `below` are closed, except those in `except` (protocols §0.3). */
export interface Watermark {
  readonly below: TransactionId;
  readonly except: IdRanges;
  sequence: number;
}

/** Sorts after every id. */
const LAST = "\u{10ffff}";

export class Outcomes {
  /** Convoys whose outcome is also that of members without one here. `row` is the journal row that holds the entry. */
  readonly convoys = new Map<TransactionId, { readonly entry: ConvoyEntry; row: number }>();
  /** In the order of the journal rows that hold them, since a map keeps the order in which its keys were set. */
  private readonly kept = new SequenceMap<TransactionId, StoredOutcome>();
  private readonly archive: Archive | null;
  private last: StoredOutcome | null = null;
  private readonly watermarks = new Map<NodeId, Watermark>();
  /** By coordinator, the highest id whose outcome may be dropped. Ids of two coordinators have no order in time. */
  private readonly forgotten = new Map<NodeId, TransactionId>();
  /** The same for transactions that acceptors decided. */
  private readonly forgottenByAcceptors = new Map<NodeId, TransactionId>();
  /** By coordinator, its first watermark since this node started: every id above was given out after that start. */
  private readonly firstBelow = new Map<NodeId, TransactionId>();

  constructor(archive: Archive | null = null) {
    this.archive = archive;
  }

  /** The number of outcomes in memory. */
  get size(): number {
    return this.kept.size;
  }

  get(id: TransactionId): StoredOutcome | undefined {
    const kept = this.kept.get(id) ?? this.archive?.get(id);
    if (kept !== "unreadable") return kept;
    // An unreadable outcome counts as forgotten, never as a transaction that did not happen.
    this.noteForgotten(id);
    return undefined;
  }

  /** Looks only in memory: enough for an id that was never used before. */
  recent(id: TransactionId): StoredOutcome | undefined {
    return this.kept.get(id);
  }

  /** Adds an outcome as the newest one. */
  add(id: TransactionId, kept: StoredOutcome): void {
    const { last } = this;
    this.last = last !== null && isAlike(last, kept) ? last : kept;
    const { size } = this.kept;
    this.kept.set(id, this.last);
    if (this.kept.size > size) return;
    // It was there, and keeps its place unless it is set anew.
    this.kept.delete(id);
    this.kept.set(id, this.last);
  }

  /** The outcomes in memory, the oldest first. */
  entries(): IterableIterator<[TransactionId, StoredOutcome]> {
    return this.kept.entries();
  }

  /** Outcomes in memory, then archived ones. A loop over many turns misses none that moves to the archive meanwhile. */
  *all(): Generator<readonly [TransactionId, StoredOutcome]> {
    yield* this.kept;
    for (const [id, kept] of this.archive?.entries() ?? []) {
      if (kept === "unreadable") this.noteForgotten(id);
      else yield [id, kept];
    }
  }

  /** Ids of outcomes in memory, the newest first, from the one before `last` on; none if `last` was dropped. */
  newest(last: TransactionId | null): TransactionId[] {
    const ids = [...this.kept.keys()].toReversed();
    if (last === null) return ids;
    const place = ids.indexOf(last);
    return place < 0 ? [] : ids.slice(place + 1);
  }

  /** About the highest id below `end` that has an outcome, or may have had one; "": there is none. */
  lastBefore(end: TransactionId): TransactionId {
    const through = this.forgottenThrough(coordinatorOf(end));
    let last = this.archive?.lastBefore(end) ?? "";
    for (const id of this.kept.keys()) if (id > last && id < end) last = id;
    return through > last ? through : last;
  }

  noteConvoy(entry: ConvoyEntry, row: number): void {
    if (entry.members.length === 0) this.convoys.delete(entry.transaction);
    else this.convoys.set(entry.transaction, { entry, row });
  }

  drop(id: TransactionId): void {
    this.kept.delete(id);
  }

  /** Before the journal drops its rows below `low`: moves their outcomes to the archive or into the row `next`. */
  pass(low: number, next: number): DroppedOutcomes {
    assert(low <= next, "outcomes are carried into a row that stays");
    const passed: [TransactionId, StoredOutcome][] = [];
    for (const each of this.kept) {
      if (each[1].sequence >= low) break;
      passed.push(each);
    }
    const archived = passed.filter(([, { closed }]) => closed.until === "retention");
    const carried = passed.filter(([, { closed }]) => closed.until !== "retention");
    for (const [id] of archived) this.kept.delete(id);
    for (const [id, kept] of carried) this.add(id, { ...kept, sequence: next });
    return { archived, carried };
  }

  /** Notes that outcomes of this id's coordinator may have been dropped, up to this id. */
  noteForgotten(through: TransactionId, byAcceptors = false): void {
    const marks = byAcceptors ? this.forgottenByAcceptors : this.forgotten;
    const coordinator = coordinatorOf(through);
    if (through > (marks.get(coordinator) ?? "")) marks.set(coordinator, through);
  }

  /** Whether this id's outcome may be dropped: then its absence proves nothing. */
  isForgotten(id: TransactionId): boolean {
    const coordinator = coordinatorOf(id);
    if (id <= (this.forgotten.get(coordinator) ?? "")) return true;
    return sequenceEndOf(id) < id.length && id <= (this.forgottenByAcceptors.get(coordinator) ?? "");
  }

  /** The highest id of this coordinator whose outcome may be dropped; "": none was. */
  forgottenThrough(coordinator: NodeId): TransactionId {
    const [all, decided] = [this.forgotten, this.forgottenByAcceptors].map((marks) => marks.get(coordinator) ?? "");
    return (all ?? "") > (decided ?? "") ? (all ?? "") : (decided ?? "");
  }

  *allForgotten(): Generator<ForgottenIds> {
    for (const through of this.forgotten.values()) yield { through, byAcceptors: false };
    for (const through of this.forgottenByAcceptors.values()) yield { through, byAcceptors: true };
  }

  watermark(coordinator: NodeId): Watermark | undefined {
    return this.watermarks.get(coordinator);
  }

  allWatermarks(): IterableIterator<[NodeId, Watermark]> {
    return this.watermarks.entries();
  }

  /**
   * Stores a coordinator's watermark and drops the outcomes that nobody can ask for any more. Returns null if a later
   * watermark is known.
   *
   * @param except single ids, or ranges of them (ranges.ts)
   */
  close(coordinator: NodeId, below: TransactionId, except: readonly string[], sequence: number): Watermark | null {
    if (!this.firstBelow.has(coordinator)) this.firstBelow.set(coordinator, below);
    const watermark = this.note(coordinator, below, except, sequence);
    if (watermark !== null) this.dropBelow(coordinator, watermark);
    return watermark;
  }

  /** Stores a watermark only. Replay reads one for each second of the log, and calls `dropClosed` once at the end. */
  note(coordinator: NodeId, below: TransactionId, except: readonly string[], sequence: number): Watermark | null {
    const known = this.watermarks.get(coordinator);
    if (known !== undefined && below < known.below) return null;
    // A delayed watermark may list ids as open that are known to be closed. They stay closed: the outcomes that
    // answered late messages about them are gone.
    const named = IdRanges.of(except.map(rangeOf));
    const watermark: Watermark = { below, except: known === undefined ? named : named.and(openAt(known)), sequence };
    this.watermarks.set(coordinator, watermark);
    return watermark;
  }

  dropClosed(): void {
    for (const [coordinator, watermark] of this.watermarks) this.dropBelow(coordinator, watermark);
  }

  isClosed(coordinator: NodeId, id: TransactionId): boolean {
    const watermark = this.watermarks.get(coordinator);
    return watermark !== undefined && isBelow(id, watermark);
  }

  /** Returns a test for the ids that may have committed by now: closed ones, and those with any outcome but an abort. */
  possibleCommits(): (id: TransactionId) => boolean {
    const watermarks = new Map(this.watermarks);
    const ended = new Set<TransactionId>();
    for (const [id, { closed }] of this.kept) if (closed.outcome !== "aborted") ended.add(id);
    return (id) => {
      const watermark = watermarks.get(coordinatorOf(id));
      return ended.has(id) || (watermark !== undefined && isBelow(id, watermark));
    };
  }

  /**
   * Whether a coordinator gave out an id after this node started. Then no crash of this node can have lost anything
   * about it, not even unforced records. The first watermark after the start arrives on a new link and is never older
   * than that link (runtime/net/link).
   */
  isSinceStart(coordinator: NodeId, id: TransactionId): boolean {
    const first = this.firstBelow.get(coordinator);
    return first !== undefined && id >= first;
  }

  private dropBelow(coordinator: NodeId, watermark: Watermark): void {
    const prefix = `${coordinator}.`;
    this.kept.deleteWhere(
      (id, { closed }) => closed.until === "closed" && id.startsWith(prefix) && isBelow(id, watermark),
    );
  }
}

function isAlike(a: StoredOutcome, b: StoredOutcome): boolean {
  const [one, other] = [a.closed, b.closed];
  return (
    a.sequence === b.sequence &&
    a.atMs === b.atMs &&
    a.protocol === b.protocol &&
    (one === other || isSameRow(one, other))
  );
}

function isSameRow(one: OutcomeRow, other: OutcomeRow): boolean {
  return (
    one.outcome === other.outcome &&
    one.until === other.until &&
    one.reason === other.reason &&
    one.detail === other.detail &&
    one.result === null &&
    other.result === null &&
    one.participants.length === other.participants.length &&
    one.participants.every((node, at) => node === other.participants[at])
  );
}

function openAt({ below, except }: Watermark): IdRanges {
  return IdRanges.of([...except.ranges, { first: below, last: LAST }]);
}

function coordinatorOf(id: TransactionId): NodeId {
  return id.slice(0, id.indexOf("."));
}

function isBelow(id: TransactionId, watermark: Watermark): boolean {
  return id < watermark.below && !watermark.except.has(id);
}
