/** What the journal of a stopped node would tell its peers, for a restore that has the files of all nodes. */

import type { NodeId, ProtocolName, TransactionId } from "../../protocols/index.ts";
import type { Entry, JournalHistory, SeenJournal, ServiceEntry } from "../engine/index.ts";
import { NemconError } from "../base/errors/index.ts";
import { isEmpty, loadJournal, readOnly } from "./load.ts";
import { historyIn, type JournalIdentity, type Meta } from "./meta.ts";
import { findJournal, type StoredJournal } from "./stored.ts";
import { checkRow, endOf, rowsOf, type LastRow } from "./verify.ts";

export interface RememberedCommit {
  readonly protocol: ProtocolName;
  /** Empty: the transaction had no other branch. */
  readonly nodes: readonly NodeId[];
  /** 0: not known. */
  readonly atMs: number;
}

export interface StoppedJournal {
  readonly file: string;
  /** Why its node can't start on it; null: it can, unless a peer refuses it. */
  readonly refusal: NemconError | null;
  /** null: there is no readable journal. */
  readonly meta: Meta | null;
  readonly history: JournalHistory | null;
  /** How far it has seen the journal of each peer. */
  readonly seen: ReadonlyMap<NodeId, SeenJournal>;
  readonly services: ReadonlyMap<NodeId, ServiceEntry>;
  /** Of a participant: the transactions that have committed there, as far back as its rows reach. */
  readonly commits: ReadonlyMap<TransactionId, RememberedCommit>;
}

const OF_COPIES = ["JOURNAL_DAMAGED", "JOURNAL_SHORTENED", "JOURNAL_RESTORED", "JOURNAL_FOREIGN"];

/** Changes nothing. @throws NemconError if the journal belongs to another node, or can't be read for another reason */
export function readStopped(file: string, identity: JournalIdentity): StoppedJournal {
  const reader = new StoppedReader();
  const refusals: NemconError[] = [];
  const attempt = (read: () => unknown): void => {
    try {
      read();
    } catch (thrown) {
      if (!NemconError.is(thrown) || !OF_COPIES.includes(thrown.reason)) throw thrown;
      refusals.push(thrown);
    }
  };
  attempt(() => loadJournal({ ...identity, file, own: false, acceptWitness: false }));
  if (!isEmpty(file)) attempt(() => reader.read(file));
  const { meta, history, seen, services, commits } = reader;
  const [refusal = null] = refusals;
  const isOwn = meta?.cluster === identity.cluster && (meta.succession?.service ?? meta.node) === identity.node;
  if (meta !== null && !isOwn && refusal !== null) throw refusal;
  return { file, refusal, meta, history, seen, services, commits };
}

class StoppedReader {
  meta: Meta | null = null;
  history: JournalHistory | null = null;
  readonly seen = new Map<NodeId, SeenJournal>();
  readonly services = new Map<NodeId, ServiceEntry>();
  readonly commits = new Map<TransactionId, RememberedCommit>();
  /** The participants of the branches that have voted, and have not ended. */
  private readonly voted = new Map<TransactionId, readonly NodeId[]>();

  /** @throws NemconError JOURNAL_DAMAGED, after it has read the rows before the damage */
  read(file: string): void {
    readOnly({ file, own: false }, (database) => {
      const stored: StoredJournal | null = findJournal(database, file);
      if (stored === null) return;
      const { meta, entriesOf } = stored;
      this.meta = meta;
      this.history = { ...historyIn(database), log: meta.log, starts: meta.starts };
      let end: LastRow = { sequence: meta.anchor.sequence - 1, chain: meta.anchor.chain };
      for (const row of rowsOf(database)) {
        const trouble = checkRow(file, end, row, meta.incarnation);
        if (trouble !== null) throw trouble;
        end = endOf(row);
        for (const entry of entriesOf(row.body)) this.take(entry);
      }
    });
  }

  private take(entry: Entry): void {
    if (entry.kind === "peer") this.seen.set(entry.node, entry);
    else if (entry.kind === "service") this.services.set(entry.service, entry);
    else if (entry.kind === "heard") {
      const peer = this.seen.get(entry.node);
      if (peer !== undefined) this.seen.set(entry.node, { ...peer, sequence: entry.sequence });
    } else if (this.meta?.role === "participant") this.takeOutcome(entry);
  }

  private takeOutcome(entry: Entry): void {
    if (entry.kind === "closed") {
      const { transaction, protocol, outcome, atMs } = entry;
      this.voted.delete(transaction);
      if (outcome.outcome === "committed")
        this.commits.set(transaction, { protocol, nodes: outcome.participants, atMs });
    }
    if (entry.kind !== "record") return;
    const { transaction, protocol, record } = entry;
    if (record.kind === "prepare") this.voted.set(transaction, record.participants);
    // Under three-phase commit a branch that has committed stays open until it has told the others.
    if (record.kind === "decided" && record.decision === "commit")
      this.commits.set(transaction, { protocol, nodes: this.voted.get(transaction) ?? [], atMs: 0 });
  }
}
