/**
 * A participant's links to coordinators. It dials the configured addresses. Replicas with shared journals name each other
 * in their rosters, and each is then dialled at its own address, since a load balancer leads to any one of them.
 */

import type { Scheduler } from "../runtime/engine/index.ts";
import type { Links, RosterMember } from "../runtime/net/link/index.ts";

/** How often it is looked whether all replicas are gone, in milliseconds. */
const LOOK_MS = 250;
/** So long a link to a replica may take before the configured addresses are dialled again, in looks. */
const LOOKS = 2;

export class CoordinatorLinks {
  private readonly links: () => Pick<Links, "dial" | "stopDialing" | "peerAt" | "peers">;
  private readonly configured: readonly string[];
  private readonly scheduler: Pick<Scheduler, "after">;
  /** The addresses of the replicas, by their names. */
  private readonly replicas = new Map<string, string>();
  private timer: { cancel(): void } | null = null;
  private looksAlone = 0;

  constructor(links: CoordinatorLinks["links"], configured: readonly string[], scheduler: Pick<Scheduler, "after">) {
    this.links = links;
    this.configured = configured;
    this.scheduler = scheduler;
  }

  /** `name@host:port` of a replica, and the name alone of another coordinator. */
  placeOf(node: string): string {
    const address = this.replicas.get(node);
    return address === undefined ? node : `${node}@${address}`;
  }

  /** The replicas that rosters have named, linked or not. */
  get named(): string[] {
    return [...this.replicas.keys()];
  }

  dialConfigured(): void {
    for (const address of this.configured) this.links().dial(address);
  }

  take(members: readonly RosterMember[]): void {
    const links = this.links();
    for (const { node, role, address } of members) {
      if (role !== "coordinator") continue;
      const before = this.replicas.get(node);
      // Even a link that is up: a holder that was paused keeps its connections.
      if (before !== undefined && before !== address) links.stopDialing(before, node);
      this.replicas.set(node, address);
      links.dial(address, node);
      // A link through another address, such as a load balancer's, gives way to the direct one.
      for (const each of this.configured) if (links.peerAt(each) === node) links.stopDialing(each);
      this.timer ??= this.scheduler.after(LOOK_MS, () => this.look());
    }
  }

  /** Stops dialling nodes that never come back. */
  drop(nodes: readonly string[]): void {
    for (const [node, address] of this.replicas)
      if (nodes.includes(node)) {
        this.replicas.delete(node);
        this.links().stopDialing(address, node);
      }
  }

  close(): void {
    this.timer?.cancel();
  }

  private look(): void {
    const up = this.links()
      .peers()
      .filter(({ node, up: isUp }) => isUp && this.replicas.has(node));
    this.looksAlone = up.length === 0 ? this.looksAlone + 1 : 0;
    if (this.looksAlone >= LOOKS) this.dialConfigured();
    this.timer = this.scheduler.after(LOOK_MS, () => this.look());
  }
}
