/**
 * Decides which nodes may link. A node that lost its journal, or was restored from an older copy of it, must not take
 * part. Each new name leaves a permanent entry in the journal, so the number of names is limited.
 */

import { protocols, type Alarm, type ProtocolName } from "../../../protocols/index.ts";
import type { KnownPeer } from "../instance.ts";
import type { PeerRole, SeenJournal, Succession } from "../entry.ts";

/** The start of an incarnation: a process opened the journal. */
export interface IncarnationStart {
  readonly incarnation: number;
  /** Random, 32 bits. It differs between two copies of a journal that both began this incarnation. */
  readonly boot: number;
  /** The last row that the journal held at that start. */
  readonly sequence: number;
}

/** A node's description of itself and its journal, sent when it links. */
export interface NodeHello {
  readonly node: string;
  readonly role: PeerRole;
  readonly log: string;
  /** The last durable row of its journal now. */
  readonly sequence: number;
  /** The starts of its latest incarnations, the earliest first. The last one is the current incarnation. */
  readonly starts: readonly IncarnationStart[];
  /** Set if the node replaced another one; absent: it is the first node of its service. */
  readonly succession?: Succession;
}

type Refused = "IDENTITY_MISMATCH" | "NODE_REPLACED" | "PARTICIPANT_RETIRED" | "JOURNAL_RESTORED" | "TOO_MANY_PEERS";

export type Admittance =
  | { readonly ok: true }
  | { readonly ok: false; readonly reason: Refused; readonly message: string };

/** The names of all peers of a role that were ever seen, sorted. */
export function namesOf(
  register: { allPeers(): Iterable<[string, { readonly role: PeerRole }]> },
  role: PeerRole,
): readonly string[] {
  const names: string[] = [];
  for (const [node, peer] of register.allPeers()) if (peer.role === role) names.push(node);
  return names.sort();
}

/** The part of the engine that stores what is known of peers. */
export interface PeerRegistry {
  readonly peerCount: number;
  peer(node: string): KnownPeer | undefined;
  notePeer(node: string, seen: Omit<KnownPeer, "row">, force: boolean): void;
}

/**
 * Accepts or refuses a node that wants to link. For a new node or incarnation the journal entry is forced before the
 * link is used.
 *
 * @param most the largest number of node names that may be known
 */
export function admitPeer(register: PeerRegistry, hello: NodeHello, most: number): Admittance {
  const { node } = hello;
  const known = register.peer(node);
  if (known === undefined && register.peerCount >= most)
    return refuseNode(
      "TOO_MANY_PEERS",
      `${node} is new here, and ${register.peerCount} nodes are known, which is the limit. Start it under its previous name, or raise limits.peers.`,
    );
  const verdict = judgeReturn(known, hello);
  const now = seenOf(hello);
  const isNew = known === undefined || now.incarnation > known.incarnation;
  const sequence = isNew ? now.sequence : Math.max(now.sequence, known.sequence);
  if (verdict.ok) register.notePeer(node, { role: hello.role, ...now, sequence }, isNew);
  return verdict;
}

/**
 * Whether an alarm proves that a journal lacks rows that others rely on, because an older copy of it was put back.
 * Under an unsafe protocol the same alarms occur with complete journals, so they prove nothing there.
 */
export function provesOldCopy(alarm: Alarm, protocol: ProtocolName): boolean {
  return (alarm === "lost-memory" || alarm === "second-decision") && protocols[protocol].unsafe === null;
}

/** The journal position that a node's description states. */
export function seenOf({ log, sequence, starts }: JournalHistory): SeenJournal {
  const { incarnation = 0, boot = 0 } = starts.at(-1) ?? {};
  return { log, incarnation, boot, sequence };
}

/** Compares a node's description with its last known position; `known` is undefined for a new node. */
function judgeReturn(known: Omit<KnownPeer, "row"> | undefined, hello: NodeHello): Admittance {
  if (known === undefined) return { ok: true };
  const { node } = hello;
  if (known.role !== hello.role) {
    return refuseNode(
      "IDENTITY_MISMATCH",
      `${node} was a ${known.role} and comes back as a ${hello.role}. Give it a name that was never used.`,
    );
  }
  if (known.log !== hello.log) {
    return refuseNode(
      "IDENTITY_MISMATCH",
      `${node} has another journal than the node of that name that linked before (${hello.log}, not ${known.log}). If this is a new node, give it a name that was never used. If it is the same node, this journal lacks its votes and decisions: bring its own files back.`,
    );
  }
  const now = seenOf(hello);
  if (isOlder(hello, known)) {
    // An accepted journal is compared by its length alone.
    const ifLatest =
      now.sequence < known.sequence
        ? "these files are shorter than that copy, so they can't be accepted: treat them as a copy of lost files (docs/operate/recovery.md#accepting-a-journal)"
        : "say so (nemcon doctor --journal DIR --accept, docs/operate/recovery.md#accepting-a-journal)";
    return refuseNode(
      "JOURNAL_RESTORED",
      `${node} comes back with another copy of its journal (it is at row ${now.sequence} in incarnation ${now.incarnation}, and does not come from row ${known.sequence} of incarnation ${known.incarnation}, which was seen): this copy is stale, and may lack votes and decisions. Bring the latest files back. If these files are the latest, and a copy of them was served by mistake, ${ifLatest}.`,
    );
  }
  return { ok: true };
}

/**
 * Whether a journal continues from an older copy than the one that was seen. The position that was seen was durable, so
 * the true journal still contains that incarnation, and its next incarnation began at that row or later. The journal's
 * length alone proves nothing: a node on an old copy has written new rows since.
 */
function isOlder({ starts }: Pick<NodeHello, "starts">, seen: SeenJournal): boolean {
  if (starts.every(({ incarnation }) => incarnation < seen.incarnation)) return true;
  if (starts.some(({ incarnation, boot }) => incarnation === seen.incarnation && boot !== seen.boot)) return true;
  // A running process never goes back, but its handshake may state a lower row than later frames did.
  const next = starts.find(({ incarnation }) => incarnation > seen.incarnation);
  return next !== undefined && next.sequence < seen.sequence;
}

/** Which incarnations a journal has had, and its last row. */
export type JournalHistory = Pick<NodeHello, "log" | "sequence" | "starts">;

/** The same for a journal that is read while no node runs on it: its next incarnation would begin after its last row. */
export function lacksSeen({ starts, sequence }: JournalHistory, seen: SeenJournal): boolean {
  return isOlder({ starts }, seen) || sequence < seen.sequence;
}

export function refuseNode(reason: Refused, message: string): Admittance {
  return { ok: false, reason, message };
}
