/**
 * Limits the size of the journal. When it is too large its oldest rows are dropped. Outcomes that are kept only for the
 * retention time move to the archive. Everything else that is still needed (open transactions, answers to late
 * messages, watermarks, positions of peers) is written again into the newest row, so that one branch in doubt never
 * keeps old rows alive.
 */

import type { NodeId } from "../../../protocols/index.ts";
import type { Entry } from "../entry.ts";
import type { Instance, KnownPeer } from "../instance.ts";
import type { Outcomes } from "./outcomes.ts";
import type { ArchiveChange, Clock, Journal } from "../ports.ts";
import { rangeText } from "./ranges.ts";
import type { ServiceDirectory } from "../cluster/services.ts";

export interface RetentionTimes {
  /** How long outcomes are kept at least, in milliseconds in which the node runs. */
  readonly keepMs: number;
  /** The wanted size of the journal's rows. They take more only where more is needed. */
  readonly maxBytes: number;
  /** How often an idle node checks for expired outcomes, in milliseconds. */
  readonly sweepMs: number;
}

/** Everything that an engine has stored in the journal's rows. */
export interface EngineState {
  readonly instances: Iterable<Instance>;
  readonly outcomes: Outcomes;
  readonly peers: Map<NodeId, KnownPeer>;
  readonly groups: Map<number, { readonly entry: Entry; row: number }>;
  readonly services: ServiceDirectory;
}

/** What the write that drops the journal's oldest rows does, in addition to its own entries. */
export interface OldRowsDrop {
  readonly dropBelow: number;
  readonly archive: ArchiveChange;
}

/** Each time 1/32 of the wanted size is dropped: rarely, and without blocking a turn for long. */
const STEP = 32;

export class Retention {
  private readonly times: RetentionTimes;
  private readonly journal: Journal;
  private readonly clock: Pick<Clock, "nowMs">;
  /** The archive's age at this start, minus the clock's time at this start. */
  private readonly ageOffsetMs: number;
  /** The size of the rows above which the oldest are dropped next. */
  private limitBytes: number;

  constructor(times: RetentionTimes, journal: Journal, clock: Pick<Clock, "nowMs">) {
    this.times = times;
    this.journal = journal;
    this.clock = clock;
    this.ageOffsetMs = journal.archive.ageMs - clock.nowMs();
    this.limitBytes = times.maxBytes;
  }

  /** Whether the next write should drop old rows. */
  get isDue(): boolean {
    return this.lowWater() > this.journal.size.firstSequence;
  }

  /** Whether the archive has outcomes that may be dropped. */
  get isExpired(): boolean {
    return this.expired().length > 0;
  }

  /** Appends what the dropped rows held and is still needed. Returns undefined if nothing is to be dropped. */
  carryForward(everything: EngineState, entries: Entry[]): OldRowsDrop | undefined {
    const low = this.lowWater();
    const drop = this.expired();
    if (low <= this.journal.size.firstSequence && drop.length === 0) return undefined;
    const { outcomes } = everything;
    for (const { last } of drop) outcomes.noteForgotten(last);
    const next = this.journal.size.nextSequence;
    const { archived, carried } = outcomes.pass(low, next);
    for (const [transaction, { protocol, closed: outcome, atMs }] of carried)
      entries.push({ kind: "closed", transaction, protocol, outcome, atMs });
    for (const forgotten of outcomes.allForgotten()) entries.push({ kind: "forgotten", ...forgotten });
    carryRest(everything, low, next, entries);
    return { dropBelow: low, archive: { add: archived, ageMs: this.ageMs, drop } };
  }

  /** After old rows were dropped: what was written again moves next when as much new data was written. */
  moved(): void {
    const { maxBytes } = this.times;
    const { bytes } = this.journal.size;
    const carriedBytes = Math.max(0, bytes - this.wantedBytes);
    this.limitBytes = Math.max(maxBytes, bytes + carriedBytes);
  }

  private get ageMs(): number {
    return this.clock.nowMs() + this.ageOffsetMs;
  }

  private get wantedBytes(): number {
    const { maxBytes } = this.times;
    return maxBytes - Math.floor(maxBytes / STEP);
  }

  private lowWater(): number {
    const { journal } = this;
    const { firstSequence, bytes } = journal.size;
    return bytes > this.limitBytes ? journal.sequenceForBytes(this.wantedBytes) : firstSequence;
  }

  private expired(): ArchiveChange["drop"] {
    return this.journal.archive.expired(this.ageMs - this.times.keepMs);
  }
}

function carryRest(
  { instances, outcomes, peers, groups, services }: EngineState,
  low: number,
  next: number,
  entries: Entry[],
): void {
  for (const instance of instances) {
    if (instance.sequence === 0 || instance.sequence >= low) continue;
    // Some records may be in rows that stay. `dropped` makes replay start again from here, so that none counts twice.
    entries.push({ kind: "dropped", transaction: instance.id });
    for (const record of instance.records)
      entries.push({ kind: "record", transaction: instance.id, protocol: instance.protocol, record });
    instance.sequence = next;
  }
  for (const [coordinator, watermark] of outcomes.allWatermarks()) {
    if (watermark.sequence >= low) continue;
    entries.push({
      kind: "watermark",
      coordinator,
      below: watermark.below,
      except: watermark.except.ranges.map(rangeText),
    });
    watermark.sequence = next;
  }
  for (const [node, peer] of peers) {
    if (peer.row >= low) continue;
    entries.push({
      kind: "peer",
      node,
      role: peer.role,
      log: peer.log,
      incarnation: peer.incarnation,
      boot: peer.boot,
      sequence: peer.sequence,
    });
    peer.row = next;
  }
  for (const kept of [...groups.values(), ...services.kept(), ...outcomes.convoys.values()]) {
    if (kept.row >= low) continue;
    entries.push(kept.entry);
    kept.row = next;
  }
}
