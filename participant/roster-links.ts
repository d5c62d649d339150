/**
 * Links that a participant opens to servers that its coordinators tell it of. Between two participants, the one whose
 * name sorts first opens the link, so that there is only one.
 */

import type { RosterMember } from "../runtime/net/link/index.ts";

export interface RosterDialer {
  dial(address: string, node: string): void;
  hangUp(address: string, node: string): void;
}

export class RosterLinks {
  /** The address of each node, as a coordinator last gave it. */
  private readonly heard = new Map<string, string>();
  /** The address at which each node is dialled. */
  private readonly dialled = new Map<string, string>();
  /** The acceptors that each coordinator last named. */
  private readonly acceptors = new Map<string, readonly string[]>();
  private readonly up = new Set<string>();
  private readonly node: string;
  private readonly links: RosterDialer;

  constructor(node: string, links: RosterDialer) {
    this.node = node;
    this.links = links;
  }

  /** Whether a coordinator still names this acceptor: others were replaced, and nobody misses them. */
  needsAcceptor(node: string): boolean {
    return [...this.acceptors.values()].some((named) => named.includes(node));
  }

  /** `name@host:port` of the acceptors that each coordinator last named. */
  acceptorPlaces(): string[][] {
    return [...this.acceptors.values()].map((nodes) => nodes.map((node) => `${node}@${this.heard.get(node)}`));
  }

  /** Updates the links from a coordinator's list of servers. If it has acceptors, it has all that this coordinator needs. */
  take(coordinator: string, members: readonly RosterMember[]): void {
    const before = this.acceptors.get(coordinator) ?? [];
    const acceptors = members.filter(({ role }) => role === "acceptor").map(({ node }) => node);
    if (acceptors.length > 0) this.acceptors.set(coordinator, acceptors);
    for (const { node, role, address } of members) {
      if (role !== "acceptor" && !(role === "participant" && this.node < node)) continue;
      this.heard.set(node, address);
      this.settle(node);
    }
    this.drop(before.filter((node) => !this.needsAcceptor(node)));
  }

  /** Stops dialling nodes that never come back. */
  drop(nodes: readonly string[]): void {
    for (const node of nodes) {
      this.heard.delete(node);
      this.settle(node);
    }
  }

  /** Updates the links after one came up or went down. */
  linked(node: string, isUp: boolean): void {
    if (isUp) this.up.add(node);
    else {
      this.up.delete(node);
      this.settle(node);
    }
  }

  /**
   * Dials a node where it was last heard to be. A link that is up is kept, since a coordinator that has lost its own link
   * to the node may give an old address.
   */
  private settle(node: string): void {
    const [before, address] = [this.dialled.get(node), this.heard.get(node)];
    if (this.up.has(node) || before === address) return;
    if (before !== undefined) this.links.hangUp(before, node);
    this.dialled.delete(node);
    if (address === undefined) return;
    this.dialled.set(node, address);
    this.links.dial(address, node);
  }
}
