/** The entries that a turn writes into the journal: records of the machines and notes of the engine. */

import type { OutcomeRow, LogRecord, NodeId, ProtocolName, TransactionId } from "../../protocols/index.ts";

/** Up to the id `through`, outcomes of its coordinator may be lost. */
export interface ForgottenIds {
  readonly through: TransactionId;
  /**
   * Only transactions that acceptors decided are concerned: the coordinator wrote no record of them. Its own journal
   * still tells the outcome of all others.
   */
  readonly byAcceptors: boolean;
}

export type Entry =
  | {
      readonly kind: "record";
      readonly transaction: TransactionId;
      readonly protocol: ProtocolName;
      readonly record: LogRecord;
    }
  /** The transaction ended with this outcome. Its earlier records are no longer needed. */
  | {
      readonly kind: "closed";
      readonly transaction: TransactionId;
      readonly protocol: ProtocolName;
      readonly outcome: OutcomeRow;
      /** When it ended, in calendar milliseconds; 0: not known. */
      readonly atMs: number;
    }
  /** The transaction ended and nothing of it is kept, such as an acknowledged one-phase commit. */
  | { readonly kind: "dropped"; readonly transaction: TransactionId }
  /** A coordinator reported that all its ids below `below` are closed, except those in `except` (protocols §0.3). */
  | {
      readonly kind: "watermark";
      readonly coordinator: NodeId;
      readonly below: TransactionId;
      /** Single ids, or ranges of them (ranges.ts). */
      readonly except: readonly string[];
    }
  /** The members of a convoy that acceptors decide (protocols §C.10). None: each member has an outcome of its own. */
  | { readonly kind: "convoy"; readonly transaction: TransactionId; readonly members: readonly TransactionId[] }
  /** Outcomes of this coordinator's ids up to `through` may no longer be kept. */
  | ({ readonly kind: "forgotten" } & ForgottenIds)
  /** The last known position of a peer's journal. A peer that comes back with less was restored from an older copy. */
  | ({ readonly kind: "peer"; readonly node: NodeId; readonly role: PeerRole } & SeenJournal)
  /** The peer's journal has reached this row since its `peer` entry, in the same incarnation. */
  | { readonly kind: "heard"; readonly node: NodeId; readonly sequence: number }
  /** The acceptors that decide this coordinator's transactions from the id `from` on (coordinator/cluster/groups.ts). */
  | {
      readonly kind: "group";
      readonly version: number;
      readonly from: TransactionId;
      readonly acceptors: readonly { readonly node: NodeId; readonly address: string }[];
      /** Ids below this one may be of this group although they name none (coordinator/cluster/groups.ts); absent: none is. */
      readonly unnamedBelow?: TransactionId;
      /** true: no transaction of this coordinator needs this version any more. */
      readonly isOver: boolean;
      /** The text of the operator who set the group; "": it comes from the configuration. */
      readonly reason: string;
      /** Calendar milliseconds. */
      readonly atMs: number;
    }
  /**
   * `node` serves clients that call `service`. The nodes in `retired` served it before and never will again. If `node` is
   * one of them, an operator retired the service without a successor (retirement.ts).
   */
  | ({
      readonly kind: "service";
      readonly node: NodeId;
      /** The earliest first. */
      readonly retired: readonly NodeId[];
      /** The text of the operator who replaced or retired the node; "": a peer reported the replacement. */
      readonly reason: string;
    } & Succession);

export type ConvoyEntry = Entry & { readonly kind: "convoy" };
export type GroupEntry = Entry & { readonly kind: "group" };
export type ServiceEntry = Entry & { readonly kind: "service" };
/** A service entry by which an operator retired a participant, as coordinators tell it to other participants. */
export type Retirement = Omit<ServiceEntry, "kind">;

/** A node's claim that an operator restored it in place of an earlier node. */
export interface Succession {
  readonly service: NodeId;
  /** When the operator did so, in calendar milliseconds. Of several nodes that claim one service the latest serves. */
  readonly sinceMs: number;
}

/** An outcome and where it is stored. Transactions of one turn that end alike share one object, to save memory. */
export interface StoredOutcome {
  readonly protocol: ProtocolName;
  readonly closed: OutcomeRow;
  /** When it ended, in calendar milliseconds, for people to read; 0: not known. The archive rounds it to minutes. */
  readonly atMs: number;
  /** The journal row that holds the outcome; 0: it is in the archive. */
  readonly sequence: number;
}

/** The last known position of a node's journal. */
export interface SeenJournal {
  /** The journal's identity. */
  readonly log: string;
  readonly incarnation: number;
  /** Random, 32 bits, drawn at each start: tells apart two copies of a journal that both began this incarnation. */
  readonly boot: number;
  /** The highest row of the node's journal that was heard of. */
  readonly sequence: number;
}

export type PeerRole = "coordinator" | "participant" | "acceptor";
