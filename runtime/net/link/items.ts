/** Control messages: what nodes tell or ask each other outside of any transaction. */

import type { NodeId, TransactionId } from "../../../protocols/index.ts";
import type { BranchesReport, BranchesRequest, PeerRole, Retirement, Shortage } from "../../engine/index.ts";

export type CallMethod =
  | "query"
  | "list-branches"
  | "await-lock"
  | "read-messages"
  | "free-messages"
  | "list-topics"
  | "list-parked"
  /** A method for operators, at a node of any role (runtime/server/operator/calls.ts). */
  | "operator";

/** A request that a coordinator relays to a participant that clients can't reach. The payload is the API's request. */
export interface Call {
  readonly kind: "call";
  /** Chosen by the caller; unique among its open calls. */
  readonly id: number;
  readonly method: CallMethod;
  /** The name of the client that asked; empty: none is known. */
  readonly client: string;
  /** How long the caller waits, in milliseconds. */
  readonly timeoutMs: number;
  readonly payload: Uint8Array;
}

export type CallResult =
  | { readonly kind: "return"; readonly id: number; readonly ok: true; readonly payload: Uint8Array }
  | {
      readonly kind: "return";
      readonly id: number;
      readonly ok: false;
      readonly error: { readonly reason: string; readonly message: string };
    };

/** A coordinator's report that all its ids below `below` are closed, except those in `except` (protocols §0.3). */
export interface WatermarkItem {
  readonly kind: "watermark";
  readonly below: TransactionId;
  /** Open ids, single or as ranges `first..last`. */
  readonly except: readonly string[];
}

/** The addresses of other servers in the cluster. A node connects to those that it has no link to yet. */
export interface RosterItem {
  readonly kind: "roster";
  readonly members: readonly RosterMember[];
}

export interface RosterMember {
  readonly node: NodeId;
  readonly role: PeerRole;
  /** `host:port` where the node accepts links; never empty. */
  readonly address: string;
}

/** Whether the sender's disk has space for new transactions. Repeated while it has none. */
export interface DiskSpace {
  readonly kind: "disk-space";
  /** null: there is enough space. */
  readonly shortage: Shortage | null;
}

/** A participant's report that its database is in another process. It is sent on each new link, and repeated. */
export interface ExternalDatabaseReport {
  readonly kind: "external-database";
  readonly takesConvoys: boolean;
}

export type ControlMessage =
  | WatermarkItem
  | ExternalDatabaseReport
  | DiskSpace
  | Call
  | CallResult
  | RosterItem
  /** A coordinator's report that an operator retired a participant there, which the receiver need not wait for either. */
  | ({ readonly kind: "retirement" } & Retirement)
  | ({ readonly kind: "branches-request" } & BranchesRequest)
  | ({ readonly kind: "branches-report" } & BranchesReport);
