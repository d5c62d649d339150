/** What a node's journal says of the cluster: its peers, the groups of acceptors, and which node serves a service. */

import type { NodeId } from "../../../protocols/index.ts";
import type { Entry, GroupEntry, ServiceEntry } from "../entry.ts";
import type { KnownPeer } from "../instance.ts";
import type { Journal } from "../ports.ts";
import { Peers } from "./peers.ts";
import { ServiceDirectory } from "./services.ts";

export interface RegistryPorts {
  readonly journal: Pick<Journal, "size">;
  /** Adds an entry to the next row. A forced one is durable before anything else leaves the engine. */
  readonly note: (entry: Entry, force: boolean) => void;
  readonly onRetired: (node: NodeId) => void;
}

export class ClusterRegistry {
  readonly services = new ServiceDirectory();
  private readonly ports: RegistryPorts;
  readonly peers = new Peers();
  /** Acceptor groups by version, the oldest first; `row` is the journal row that holds the entry. */
  readonly groups = new Map<number, { readonly entry: GroupEntry; row: number }>();

  constructor(ports: RegistryPorts) {
    this.ports = ports;
  }

  peer(node: NodeId): KnownPeer | undefined {
    return this.peers.all.get(node);
  }

  get peerCount(): number {
    return this.peers.all.size;
  }

  allPeers(): IterableIterator<[NodeId, KnownPeer]> {
    return this.peers.all.entries();
  }

  /** Notes what was seen of a peer's journal. `force` is needed where a later comparison must be able to rely on it. */
  notePeer(node: NodeId, seen: Omit<KnownPeer, "row">, force: boolean): void {
    const { role, log, incarnation, boot, sequence } = seen;
    this.peers.note(node, { ...seen, row: this.ports.journal.size.nextSequence }, force);
    this.ports.note({ kind: "peer", node, role, log, incarnation, boot, sequence }, force);
  }

  /** Records a group of acceptors, or that a version is no longer needed; forced, since it is used right after. */
  noteGroup(entry: GroupEntry): void {
    this.groups.set(entry.version, { entry, row: this.ports.journal.size.nextSequence });
    this.ports.note(entry, true);
  }

  /** Records which node serves a service; forced, since nobody waits for the retired nodes from then on. */
  noteService(entry: ServiceEntry): void {
    this.services.keep(entry, this.ports.journal.size.nextSequence);
    this.ports.note(entry, true);
    for (const node of entry.retired) this.ports.onRetired(node);
  }

  allGroups(): readonly GroupEntry[] {
    return [...this.groups.values()].map(({ entry }) => entry);
  }

  /** Peers known from before this start, without retired ones. */
  waitedFor(): NodeId[] {
    return [...this.peers.all.keys()].filter((node) => !this.services.isRetired(node));
  }
}
