/**
 * Restores a copy of a database. The copy lacks the votes that the node gave after the copy was made,
 * so it comes back as another node with a new journal: it can't contradict those votes. Outcomes in the copy are final,
 * and are kept.
 */

import { existsSync } from "node:fs";
import { dirname } from "node:path";

import type Database from "better-sqlite3";

import {
  ownerOf,
  parseTransactionId,
  type Decision,
  type LogRecord,
  type NodeId,
  type TransactionId,
} from "../../protocols/index.ts";
import { copyName, Outcomes, type Entry, type GroupEntry, type PeerRole } from "../engine/index.ts";
import { NemconError } from "../base/errors/index.ts";
import { hasArchive, SqliteArchive } from "./archive.ts";
import { RowWriter } from "./codec.ts";
import { connect } from "./connect.ts";
import { makeDirectory, realFile } from "./directory.ts";
import { isEmpty, readOnly } from "./load.ts";
import { lockJournal } from "./lock.ts";
import { createTables, MetaWriter, newMeta, type JournalIdentity, type Meta } from "./meta.ts";
import { dropOwnSchema, hasOnlyDefinitions } from "./removal.ts";
import { keepReport } from "./reports.ts";
import { findJournal, type StoredJournal } from "./stored.ts";
import { endOf, checkRow, rowsOf, type LastRow } from "./verify.ts";

/** A branch that was prepared when the copy was made. It has been decided since, or will be. */
export interface PreparedBranch {
  readonly transaction: TransactionId;
  /** The changes to apply on commit; empty: the branch wrote nothing. */
  readonly redo: Uint8Array;
  /** false: an earlier incarnation may have voted read-only, so a commit elsewhere need not be one for this branch. */
  readonly isBound: boolean;
  /** What the record of its vote says of the transaction. */
  readonly vote?: { readonly protocol: RecordEntry["protocol"]; readonly participants: readonly NodeId[] };
}

/** A branch that an operator ended manually. If the decision was different, only this copy knows what was done. */
export interface ForcedBranch {
  readonly transaction: TransactionId;
  readonly did: Decision;
  /** The transaction's decision, if the node had heard it. */
  readonly told: Decision | null;
  readonly entries: readonly RecordEntry[];
}

/** The contents of a copy's journal. */
export interface JournalCopy {
  readonly file: string;
  /** null: there is no readable journal. */
  readonly meta: Meta | null;
  /** Why the journal is unreadable, in part or as a whole; "": it is complete, or there is none. */
  readonly damage: string;
  readonly prepared: readonly PreparedBranch[];
  readonly forced: readonly ForcedBranch[];
  /** Entries that stay true for a node with another name. */
  readonly final: readonly Entry[];
  /** The coordinators, and participants, that the node knew when the copy was made. */
  readonly coordinators: readonly NodeId[];
  readonly participants: readonly NodeId[];
  /** `name@host:port` of the acceptors that a coordinator had when the copy was made. */
  readonly acceptors: readonly string[];
  /** The highest of the node's own transaction ids that the journal mentions; "": none, or it is not a coordinator. */
  readonly lastId: TransactionId;
  /**
   * Whether the copy contains a committed transaction, as far as the journal shows: a participant's users' tables its
   * changes, a coordinator's journal its decision.
   */
  has(transaction: TransactionId): boolean;
  /** A coordinator's first id that was open at the time of the copy, which has all earlier commits. "": unknown. */
  openFrom(coordinator: NodeId): TransactionId;
}

type RecordEntry = Entry & { readonly kind: "record" };

/** @throws NemconError if the file can't be read at all, or was written by a newer version */
export function readCopy(named: string): JournalCopy {
  const file = existsSync(named) ? realFile(named) : named;
  const reader = new CopyReader(file);
  if (!isEmpty(file)) readOnly({ file, own: false }, (database) => reader.read(database));
  return reader.copy();
}

class CopyReader {
  private readonly file: string;
  private readonly outcomes = new Outcomes();
  private readonly coordinators = new Set<NodeId>();
  private readonly records = new Map<TransactionId, RecordEntry[]>();
  private readonly closed = new Map<TransactionId, Entry>();
  private readonly services = new Map<NodeId, Entry>();
  private readonly participants = new Map<NodeId, Entry>();
  private readonly groups = new Map<number, GroupEntry>();
  private lastId: TransactionId = "";
  private meta: Meta | null = null;
  private damage = "";

  constructor(file: string) {
    this.file = file;
  }

  read(database: Database.Database): void {
    try {
      const stored = findJournal(database, this.file);
      if (stored === null) return;
      this.meta = stored.meta;
      this.readRows(database, stored);
    } catch (thrown) {
      if (!(thrown instanceof NemconError) || thrown.reason !== "JOURNAL_DAMAGED") throw thrown;
      this.damage = thrown.message;
    }
    this.outcomes.dropClosed();
  }

  copy(): JournalCopy {
    const { file, meta, damage, outcomes } = this;
    const applied = new Set<TransactionId>();
    const prepared: PreparedBranch[] = [];
    const forced: ForcedBranch[] = [];
    // Nodes that were replaced never serve again, and the new node must know that, to wait for none of them.
    const final = [...this.services.values(), ...this.closed.values()];
    // A coordinator asks the participants about outcomes that the copy lacks (coordinator/ids/earlier-ids.ts).
    if (meta?.role === "coordinator") final.push(...this.participants.values());
    for (const [transaction, entries] of this.records) {
      const records = entries.map(({ record }) => record);
      const redo = redoOf(records);
      const isBound = records.every(({ kind }) => kind !== "prepared-after-restart");
      if (redo !== null) prepared.push({ transaction, redo, isBound, ...voteIn(entries) });
      const isDecided = entries.some(({ record }) => isDecision(record, meta?.role));
      if ((isDecided && meta?.role === "coordinator") || isApplied(records)) applied.add(transaction);
      const act = records.find((record) => record.kind === "heuristic");
      const told = records.find((record) => record.kind === "told")?.decision ?? null;
      if (act !== undefined) forced.push({ transaction, did: act.did, told, entries });
      // A coordinator's decision is final, and must be sent to each participant that has not acknowledged it.
      if (isDecided) final.push(...entries);
    }
    return {
      file,
      meta,
      damage,
      prepared,
      forced,
      final,
      coordinators: [...this.coordinators],
      participants: [...this.participants.keys()],
      acceptors: [...new Set([...this.groups.values()].flatMap(addressesOf))],
      lastId: this.lastId,
      has: (id) => {
        const coordinator = ownerOf(id);
        // Ids that a coordinator's own journal calls closed prove nothing: a start on the copy, which peers refused, may
        // have begun the same incarnation as the lost coordinator, and closed ids that only that one used.
        if (meta?.role === "coordinator")
          return applied.has(id) || outcomes.get(id) !== undefined || outcomes.isForgotten(id);
        if (applied.has(id) || outcomes.isClosed(coordinator, id)) return true;
        return outcomes.get(id)?.closed.outcome === "committed";
      },
      openFrom: (coordinator) => {
        const watermark = outcomes.watermark(coordinator);
        if (watermark === undefined) return "";
        const [first] = watermark.except.ranges;
        return first === undefined || first.first > watermark.below ? watermark.below : first.first;
      },
    };
  }

  private readRows(database: Database.Database, { meta, entriesOf }: StoredJournal): void {
    const { anchor, incarnation } = meta;
    let end: LastRow = { sequence: anchor.sequence - 1, chain: anchor.chain };
    for (const row of rowsOf(database)) {
      const trouble = checkRow(this.file, end, row, incarnation);
      if (trouble !== null) throw trouble;
      end = endOf(row);
      for (const entry of entriesOf(row.body)) this.take(entry, row.sequence);
    }
  }

  private take(entry: Entry, sequence: number): void {
    switch (entry.kind) {
      case "record":
        this.records.set(entry.transaction, [...(this.records.get(entry.transaction) ?? []), entry]);
        this.note(entry.transaction);
        return;
      case "closed": {
        const { transaction, protocol, outcome: closed, atMs } = entry;
        this.records.delete(transaction);
        this.closed.set(transaction, entry);
        this.outcomes.add(transaction, { protocol, closed, atMs, sequence });
        this.note(transaction);
        return;
      }
      case "dropped":
        this.records.delete(entry.transaction);
        return;
      case "watermark":
        this.coordinators.add(entry.coordinator);
        this.outcomes.note(entry.coordinator, entry.below, entry.except, sequence);
        return;
      case "peer":
        if (entry.role === "coordinator") this.coordinators.add(entry.node);
        if (entry.role === "participant") this.participants.set(entry.node, entry);
        return;
      case "service":
        this.services.set(entry.service, entry);
        return;
      case "group":
        this.groups.set(entry.version, entry);
        return;
      case "forgotten":
        this.outcomes.noteForgotten(entry.through, entry.byAcceptors);
        return;
      case "heard":
      case "convoy":
        return;
      default:
        entry satisfies never;
    }
  }

  private note(id: TransactionId): void {
    if (id > this.lastId && parseTransactionId(id)?.coordinator === this.meta?.node) this.lastId = id;
  }
}

function voteIn(entries: readonly RecordEntry[]): Pick<PreparedBranch, "vote"> {
  for (const { protocol, record } of entries) {
    if (record.kind === "prepare") return { vote: { protocol, participants: record.participants } };
    if (record.kind === "paxos-prepare") return { vote: { protocol, participants: record.membership.participants } };
  }
  return {};
}

function addressesOf({ isOver, acceptors }: GroupEntry): readonly string[] {
  return isOver ? [] : acceptors.map(({ node, address }) => `${node}@${address}`);
}

/** Returns those of the transactions whose outcome is not in the copy's archive, which `has` does not look into. */
export function withoutArchived(
  { file, meta }: Pick<JournalCopy, "file" | "meta">,
  transactions: Iterable<TransactionId>,
): ReadonlySet<TransactionId> {
  const left = new Set(transactions);
  if (meta === null || left.size === 0) return left;
  readOnly({ file, own: false }, (database) => {
    if (!hasArchive(database)) return;
    // An unreadable page counts as if its outcomes were lost.
    for (const [id, kept] of new SqliteArchive(database, () => undefined).entries())
      if (kept !== "unreadable") left.delete(id);
  });
  return left;
}

/**
 * The entries to keep for a branch that an operator ended against the decision. With them the coordinator is told about
 * it until an operator has checked the data. Empty if there was no conflict.
 */
export function damageOf({ transaction, did, told, entries }: ForcedBranch, decision: Decision): readonly Entry[] {
  if (told !== null) return entries;
  const [first] = entries;
  if (first === undefined || did === decision) return [];
  return [...entries, { kind: "record", transaction, protocol: first.protocol, record: { kind: "told", decision } }];
}

/** The changes that a prepared branch applies when it commits; null: it is not prepared, or has ended. */
function redoOf(records: readonly LogRecord[]): Uint8Array | null {
  let redo: Uint8Array | null = null;
  for (const record of records)
    switch (record.kind) {
      case "prepare":
      case "paxos-prepare":
        redo = record.redo ?? new Uint8Array(0);
        break;
      case "damaged":
      case "heuristic":
      case "decided":
        return null;
      default:
    }
  return redo;
}

/** Whether a branch committed that has no outcome row yet: it still has to tell others, or waits for an operator. */
function isApplied(records: readonly LogRecord[]): boolean {
  if (records.some(({ kind }) => kind === "damaged")) return false;
  return records.some(
    (record) =>
      (record.kind === "decided" && record.decision === "commit") ||
      (record.kind === "heuristic" && record.did === "commit"),
  );
}

/** Whether a record is a coordinator's decision. A participant writes `decided` too, for a branch that has ended. */
function isDecision({ kind }: LogRecord, role: PeerRole | undefined): boolean {
  return kind === "commit" || (kind === "decided" && role === "coordinator");
}

/** The new name of a restored node, and the service that it serves. */
export interface Renewed {
  readonly node: NodeId;
  readonly service: NodeId;
}

/** Nodes that served the same service before, according to other nodes. The copy may not know any of them. */
export interface Predecessors {
  readonly nodes: readonly NodeId[];
  /** When the last of them began to serve, in milliseconds since 1970; 0: unknown. */
  readonly sinceMs: number;
  /** The ids of their journals; absent: none is known. */
  readonly journals?: readonly string[];
}

export const NOBODY: Predecessors = { nodes: [], sinceMs: 0 };

/** `node` is the service name, which clients use. */
export interface Renewal extends JournalIdentity {
  /** The operator's text, kept in the journal. */
  readonly reason: string;
  readonly before: Predecessors;
  /** Makes the text that is kept in the database about this restore (reports.ts); absent: none is. */
  readonly report?: (renewed: Renewed) => string;
}

/**
 * Gives a copy a node name that was never used. From its next start on, it serves `service` under that name. All
 * changes are one transaction, so that a crash leaves either all of them or none.
 *
 * @param around runs the given function inside a transaction of the database, together with changes of its own
 * @throws NemconError JOURNAL_LOCKED, DATABASE_UNUSABLE, DIRECTORY_UNWRITABLE
 */
export function restoreUnderNewName(
  { file, meta, final }: Pick<JournalCopy, "file" | "meta" | "final">,
  { cluster, role, node: service, reason, before, report }: Renewal,
  around: (database: Database.Database, renew: () => void) => void = (database, renew) =>
    database.transaction(renew).immediate(),
): Renewed {
  makeDirectory(dirname(file));
  const lock = lockJournal(file);
  try {
    const database = connect(file, { busyMs: BUSY_MS, unsynced: false });
    try {
      if (hasOnlyDefinitions(database)) database.transaction(dropOwnSchema).immediate(database);
      // Later than all predecessors, even if the calendar was set back, since peers accept the latest node.
      const sinceMs = Math.max(Date.now(), (meta?.createdMs ?? 0) + 1, before.sinceMs + 1);
      const blank = newMeta({ cluster, role, node: service }, { service, sinceMs });
      const node = copyName(service, blank.log);
      // If the copy comes from another service, the node of that service keeps serving it.
      const copied = meta?.succession?.service === service ? [...retiredBy(meta.node, final), meta.node] : [];
      const retired = [...new Set([service, ...before.nodes, ...copied])];
      const said: Entry = { kind: "service", service, node, sinceMs, retired, reason };
      around(database, () => {
        begin(database, { ...blank, node }, [...final, said]);
        if (report !== undefined) keepReport(database, report({ node, service }));
      });
      return { node, service };
    } finally {
      database.close();
    }
  } finally {
    lock.release();
  }
}

const BUSY_MS = 10_000;

/** The nodes that a node has replaced. Other journals may name them, and the nodes that were asked may not know them. */
function retiredBy(node: NodeId, entries: readonly Entry[]): readonly NodeId[] {
  return entries.flatMap((entry) => (entry.kind === "service" && entry.node === node ? entry.retired : []));
}

function begin(database: Database.Database, meta: Meta, entries: readonly Entry[]): void {
  createTables(database);
  database.exec("DELETE FROM nemcon_journal; DELETE FROM nemcon_meta");
  new MetaWriter(database).write(meta);
  const row = new RowWriter();
  const { sequence, chain } = meta.anchor;
  row.begin({ sequence, chain, incarnation: meta.incarnation });
  for (const entry of entries) row.add(entry);
  database.prepare("INSERT INTO nemcon_journal (sequence, body) VALUES (?, ?)").run(sequence, row.finish().body);
}
