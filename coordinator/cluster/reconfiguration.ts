/**
 * Changes the acceptors of new transactions while the coordinator runs (protocols §E.4). It links to them first: a
 * wrong name or address would otherwise be in the journal, and no vote would arrive. It also keeps the links to all
 * acceptors that a transaction may still need.
 */

import { quorumOf, type NodeId } from "../../protocols/index.ts";
import type { PeerRole } from "../../runtime/engine/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import type { AcceptorAddress } from "./groups.ts";
import type { LinkedNodes } from "./linked.ts";
import type { Coordinator } from "../coordinator.ts";

export interface ReconfigurationOptions {
  readonly coordinator: Pick<Coordinator, "checkReconfigurable" | "reconfigure" | "groups">;
  readonly linked: Pick<LinkedNodes, "has" | "missingAfter">;
  readonly links: { dial(address: string, node: NodeId): void; hangUp(address: string, node: NodeId): void };
  /** The role with which a node has linked; undefined: it never has. */
  readonly roleOf: (node: NodeId) => PeerRole | undefined;
  /** How long new acceptors may take to link, in milliseconds. */
  readonly waitMs: number;
}

export class Reconfiguration {
  private readonly options: ReconfigurationOptions;
  /** The dialled node at each address. */
  private readonly dialled = new Map<string, NodeId>();
  /** Acceptors of a change that is not in force yet. */
  private tried: readonly AcceptorAddress[] = [];
  private last: Promise<unknown> = Promise.resolve();

  constructor(options: ReconfigurationOptions) {
    this.options = options;
  }

  /** Dials the acceptors that are needed, and closes other links. Called at the start and when groups change. */
  follow(): void {
    const { coordinator, links } = this.options;
    const wanted = new Map<string, NodeId>();
    const placed = new Set<NodeId>();
    for (const { node, address } of [...this.tried, ...coordinator.groups.members()]) {
      if (placed.has(node) || wanted.has(address)) continue;
      placed.add(node);
      wanted.set(address, node);
    }
    for (const [address, node] of this.dialled)
      if (wanted.get(address) !== node) {
        links.hangUp(address, node);
        this.dialled.delete(address);
      }
    for (const [address, node] of wanted)
      if (!this.dialled.has(address)) {
        this.dialled.set(address, node);
        links.dial(address, node);
      }
  }

  /**
   * Sets the acceptors of transactions that begin from now on. Changes run one after the other.
   *
   * @param reason the operator's own words
   * @returns whether anything changed; the change is in the journal then
   * @throws NemconError ACCEPTOR_UNREACHABLE, INVALID_REQUEST, PROTOCOL_NOT_AVAILABLE, SHUTTING_DOWN; then nothing has
   * changed
   */
  to(acceptors: readonly AcceptorAddress[], reason: string): Promise<boolean> {
    const turn = this.last.then(() => this.act(acceptors, reason));
    this.last = turn.catch(() => undefined);
    return turn;
  }

  private async act(acceptors: readonly AcceptorAddress[], reason: string): Promise<boolean> {
    const { coordinator } = this.options;
    coordinator.checkReconfigurable();
    this.checkPlaces(acceptors);
    this.tried = acceptors;
    this.follow();
    try {
      await this.checkLinked(acceptors);
      return coordinator.reconfigure(acceptors, reason);
    } finally {
      this.tried = [];
      this.follow();
    }
  }

  /** Refuses a change that would close a working link only to try another name or address. */
  private checkPlaces(acceptors: readonly AcceptorAddress[]): void {
    const { linked, roleOf } = this.options;
    for (const { node, address } of acceptors) {
      this.checkRole(node, roleOf(node));
      for (const [place, who] of this.dialled) {
        if (!linked.has(who) || (place === address) === (who === node)) continue;
        throw new NemconError(
          "INVALID_REQUEST",
          place === address
            ? `${who} serves at ${address} and is linked: ${node} can't be there. Nothing was changed.`
            : `${node} is linked, and it is at ${place}, not at ${address}. Nothing was changed.`,
        );
      }
    }
  }

  /** Waits for links to all new acceptors, and to a quorum of all. */
  private async checkLinked(acceptors: readonly AcceptorAddress[]): Promise<void> {
    const { coordinator, linked, roleOf, waitMs } = this.options;
    // Only the newest group: acceptors of older ones may be lost, and named by mistake.
    const current = coordinator.groups.entries()[0]?.acceptors ?? [];
    const isKnown = ({ node, address }: AcceptorAddress): boolean =>
      current.some((each) => each.node === node && each.address === address);
    const fresh = acceptors.filter((each) => !isKnown(each));
    const names = fresh.map(({ node }) => node);
    const away = await linked.missingAfter(names, names.length, waitMs);
    if (away.length > 0) {
      const places = fresh
        .filter(({ node }) => away.includes(node))
        .map(({ node, address }) => `${node} at ${address}`);
      throw new NemconError(
        "ACCEPTOR_UNREACHABLE",
        `No link to ${places.join(", ")} within ${waitMs / 1_000} s. Is it running there, under this name, with a directory of its own? The coordinator's log says why the connection failed. Nothing was changed.`,
      );
    }
    for (const name of names) this.checkRole(name, roleOf(name));
    const all = acceptors.map(({ node }) => node);
    const needed = quorumOf({ version: 0, acceptors: all });
    const missing = await linked.missingAfter(all, needed, waitMs);
    if (all.length - missing.length < needed)
      throw new NemconError(
        "ACCEPTOR_UNREACHABLE",
        `${all.length - missing.length} of these ${all.length} acceptors are linked, and ${needed} are needed: no link to ${missing.join(", ")}. Nothing was changed.`,
      );
  }

  private checkRole(node: NodeId, role: PeerRole | undefined): void {
    if (role === undefined || role === "acceptor") return;
    throw new NemconError("INVALID_REQUEST", `${node} is a ${role}, not an acceptor. Nothing was changed.`);
  }
}
