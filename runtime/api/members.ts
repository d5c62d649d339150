/** Who belongs to a cluster, as a coordinator tells it. */

import type { Caller } from "./transactions.ts";

/** A name in the store of shared journals. All replicas tell the same of it, except its health. */
export interface ClusterMember {
  readonly name: string;
  readonly role: string;
  /** It changes with each takeover. */
  readonly holder: string;
  readonly address: string;
  readonly zone: string;
  /** opening, active, adopted, released, moving or stale. */
  readonly state: string;
  /** Whether its holder keeps its lease. */
  readonly up: boolean;
}

/** A node that the answering coordinator knows, and whose journal is not in its store. */
export interface MemberPeer {
  readonly name: string;
  readonly role: string;
  /** Empty: it has no link. */
  readonly address: string;
  /** Of a participant whose journal is in another store: its active replica. Otherwise empty. */
  readonly holder: string;
  readonly zone: string;
  readonly up: boolean;
}

export interface MemberList {
  /** Of `members`, without their health. */
  readonly version: string;
  readonly members: readonly ClusterMember[];
  readonly peers: readonly MemberPeer[];
  /** From a coordinator with a local journal: itself, and those that its peers know. A replica has them in `members`. */
  readonly coordinators: readonly Omit<MemberPeer, "holder" | "zone">[];
}

export interface MembersRequest {
  /** A version, to wait until the list has another; empty: no wait. */
  readonly after: string;
  /** How long to wait at most, in milliseconds. */
  readonly waitMs: number;
}

export interface MemberService {
  list(caller: Caller, request: MembersRequest): Promise<MemberList>;
}
