/**
 * Checks that a node still knows everything in its journal after each restart, even if old rows were dropped and their
 * contents written again: open transactions, outcomes, closed ids, other nodes, groups of acceptors, and replaced
 * nodes. It also checks that facts which can't change never do.
 */

import { isDeepStrictEqual } from "node:util";
import {
  ownerOf,
  isForced,
  parseTransactionId,
  protocols,
  purposeOf,
  type LogRecord,
  type Machine,
  type NodeId,
  type ProtocolName,
  type TransactionId,
} from "../../../protocols/index.ts";
import {
  rangeText,
  type Engine,
  type Entry,
  type StoredOutcome,
  type PeerRole,
} from "../../../runtime/engine/index.ts";
import type { Durable } from "./closed-rules.ts";
import type { Disk, DiskRow } from "../world/disk.ts";
import type { Host } from "../world/host.ts";
import type { Probe } from "../world/probe.ts";
import type { World } from "../world/world.ts";

type Outcome = Extract<Entry, { readonly kind: "closed" }>;
type Note = Extract<Entry, { readonly kind: "watermark" | "forgotten" | "peer" | "group" | "service" }>;

/** Everything that a node ever wrote, as if no row had been dropped from its journal. */
interface Written {
  readonly open: Map<TransactionId, { readonly protocol: ProtocolName; readonly records: LogRecord[] }>;
  readonly closed: Map<TransactionId, Outcome>;
  /** When each outcome was first written, in virtual milliseconds. */
  readonly closedMs: Map<TransactionId, number>;
  /** The latest entry about each thing. */
  readonly notes: Map<string, Note>;
}

type Watched = Pick<World, "host" | "timeline" | "options">;

export class RecoveryRules implements Probe {
  private readonly report: (what: string) => void;
  /** By directory, since a node may run on a copy for a while. */
  private readonly written = new WeakMap<Disk, Written>();
  private world: () => Watched = () => {
    throw new Error("no world is watched");
  };

  constructor(report: (what: string) => void) {
    this.report = report;
  }

  watch(world: Watched): void {
    this.world = () => world;
  }

  wrote(node: NodeId, { entries, volatile }: DiskRow): void {
    // Such a row may be lost through a planted bug, and that is not the node's fault.
    if (volatile !== null) return;
    const { disk } = this.world().host(node);
    let written = this.written.get(disk);
    if (written === undefined) {
      written = { open: new Map(), closed: new Map(), closedMs: new Map(), notes: new Map() };
      this.written.set(disk, written);
    }
    for (const entry of entries) this.add(node, written, entry);
  }

  restored(node: NodeId): void {
    const host = this.world().host(node);
    const written = this.written.get(host.disk);
    if (written === undefined) return;
    const { engine } = host;
    for (const [id, { protocol, records }] of written.open) {
      if (engine.isLive(id) || engine.outcomes.get(id) !== undefined) continue;
      const machine = protocols[protocol][host.role] as Machine<unknown, LogRecord>;
      if (machine.restore(engine.env, id, records).state === null) continue;
      const kinds = records.map(({ kind }) => kind).join(", ");
      this.report(`${node} has restarted and forgotten ${id}, which is open there (it had written ${kinds})`);
    }
    for (const [id, outcome] of written.closed) {
      const kept = engine.outcomes.get(id);
      if (kept === undefined && mayForget(engine, outcome)) {
        written.closed.delete(id);
        this.judgeAge(host, outcome, written.closedMs.get(id) ?? 0);
      } else if (kept === undefined || !isKept(outcome, kept, host.role))
        this.report(
          `${node} has restarted and takes ${id} for ${textOf(kept?.closed)}, which it had written as ${textOf(outcome.outcome)}`,
        );
    }
    for (const note of written.notes.values())
      if (!knows(engine, note)) this.report(`${node} has restarted and forgotten ${textOf(note)}`);
  }

  /** @returns what the node's journal would still say if it crashed now */
  durable(node: NodeId): Durable {
    const { open = new Map<TransactionId, never>(), notes } = this.written.get(this.world().host(node).disk) ?? {};
    const word = notes?.get(`watermark ${node}`);
    const hasGroups = notes?.values().some(({ kind }) => kind === "group") === true;
    return { open: open.keys(), below: hasGroups ? (word?.kind === "watermark" ? word.below : "") : null };
  }

  /** An outcome must be kept for as long as clients were promised. Only the time in which the node runs counts. */
  private judgeAge({ name, rate }: Host, { transaction, outcome }: Outcome, closedMs: number): void {
    const { timeline, options } = this.world();
    const agoMs = (timeline.nowMs - closedMs) * rate;
    const { keepMs } = options.retention;
    if (outcome.until === "retention" && agoMs < keepMs)
      this.report(`${name} has dropped the outcome of ${transaction} after ${agoMs} ms, and promises ${keepMs} ms`);
  }

  private add(node: NodeId, { open, closed, closedMs, notes }: Written, entry: Entry): void {
    switch (entry.kind) {
      case "record": {
        const { transaction, protocol, record } = entry;
        const known = open.get(transaction);
        if (known === undefined) open.set(transaction, { protocol, records: [record] });
        else known.records.push(record);
        return;
      }
      case "closed": {
        const known = closed.get(entry.transaction);
        if (known !== undefined && !mayFollow(known, entry) && !mayForget(this.world().host(node).engine, known))
          this.report(`${node} had written ${textOf(known)}, and now writes ${textOf(entry)}`);
        open.delete(entry.transaction);
        closed.set(entry.transaction, entry);
        if (!closedMs.has(entry.transaction)) closedMs.set(entry.transaction, this.world().timeline.nowMs);
        return;
      }
      case "dropped":
        open.delete(entry.transaction);
        return;
      // Positions of other nodes' journals are compared by the `peer` entries.
      case "heard":
      // world/remembered.ts compares these.
      case "convoy":
        return;
      case "watermark":
      case "forgotten":
      case "peer":
      case "group":
      case "service": {
        const about = aboutOf(entry);
        const known = notes.get(about);
        if (known !== undefined && constantOf(known) !== constantOf(entry))
          this.report(`${node} had written ${textOf(known)}, and now writes ${textOf(entry)}`);
        notes.set(about, entry);
        return;
      }
      default:
        entry satisfies never;
    }
  }
}

function aboutOf(note: Note): string {
  switch (note.kind) {
    case "watermark":
      return `watermark ${note.coordinator}`;
    case "forgotten":
      return `forgotten ${parseTransactionId(note.through)?.coordinator}${note.byAcceptors ? " by acceptors" : ""}`;
    case "peer":
      return `peer ${note.node}`;
    case "group":
      return `group ${note.version}`;
    case "service":
      return `service ${note.service}`;
    default:
      return note satisfies never;
  }
}

/** @returns the part that must be the same in every entry about one thing */
function constantOf(note: Note): string {
  switch (note.kind) {
    case "peer":
      return `${note.role} ${note.log}`;
    case "group":
      return [note.from, ...note.acceptors.map(({ node }) => node).toSorted()].join(" ");
    case "watermark":
    case "forgotten":
    case "service":
      return "";
    default:
      return note satisfies never;
  }
}

/**
 * After a restart a coordinator keeps outcomes that it recovered from an earlier incarnation as long as any other
 * (coordinator/ids/earlier-ids.ts), so `until` may have changed.
 */
function isKept({ outcome }: Outcome, { closed }: StoredOutcome, role: PeerRole): boolean {
  if (isDeepStrictEqual(closed, outcome)) return true;
  const isRecovered = role === "coordinator" && outcome.until === "closed";
  return isRecovered && isDeepStrictEqual(closed, { ...outcome, until: "retention" });
}

/**
 * Whether one outcome may replace another. A read-only branch may learn the decision later. Damage may be reported
 * later, and stays. The participants' decision replaces what an operator said. A commit of which acceptors knew only
 * the decision may gain its convoy (protocols §C.10-5). And an outcome may be kept for longer.
 */
function mayFollow({ outcome: before }: Outcome, { outcome: now }: Outcome): boolean {
  if (before === now || before.outcome === "read-only" || now.outcome === "heuristic" || isForced(before)) return true;
  const kept = { ...before, until: now.until };
  const isMember = purposeOf(now.outcome, now.detail).kind === "convoy-member";
  if (isMember && isDeepStrictEqual(kept, { ...now, detail: "", participants: [] })) return true;
  return isDeepStrictEqual(kept, now);
}

/**
 * Whether a node may have dropped an outcome: its time is over, or its coordinator has closed the id. Damage that an
 * operator has to repair is never dropped.
 */
function mayForget({ outcomes }: Engine, { transaction: id, outcome: { until } }: Outcome): boolean {
  if (until === "retention") return outcomes.isForgotten(id);
  return until === "closed" && outcomes.isClosed(ownerOf(id), id);
}

function knows(engine: Engine, note: Note): boolean {
  const { outcomes, services } = engine;
  switch (note.kind) {
    case "watermark": {
      const known = outcomes.watermark(note.coordinator);
      return known?.below === note.below && known.except.ranges.map(rangeText).join() === note.except.join();
    }
    case "forgotten":
      return outcomes.isForgotten(note.through);
    case "peer": {
      const { incarnation = 0, sequence = 0 } = engine.cluster.peer(note.node) ?? {};
      // The node may have seen later rows of the other journal since.
      return incarnation > note.incarnation || (incarnation === note.incarnation && sequence >= note.sequence);
    }
    case "group":
      return engine.cluster.allGroups().some((known) => isDeepStrictEqual(known, note));
    case "service":
      return (
        isDeepStrictEqual(services.current(note.service), note) &&
        note.retired.every((node) => services.isRetired(node))
      );
    default:
      return note satisfies never;
  }
}

function textOf(value: unknown): string {
  return JSON.stringify(value) ?? "unknown";
}
