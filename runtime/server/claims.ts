/**
 * Whose word a node takes where that would stop or replace a node: a refusal of its journal, a message that contradicts
 * it, the position of a third node's journal, the claim to succeed another node (docs/operate/security.md).
 */

import type { Trust } from "../net/link/index.ts";

/** After how long the log repeats that the journal is disputed. */
const REPEAT_MS = 60_000;

export class Claims {
  /** The peers that the journal knew at this start. Without TLS, a peer shows that it is one by its journal's id. */
  private known: ReadonlySet<string> = new Set();
  /** Of the peers that have linked since this start, by their latest link. */
  private readonly linked = new Map<string, Trust>();
  /** The owners of certificates for participants alone who dispute this node's journal. */
  private readonly disputing = new Set<string>();
  private loggedMs = Number.NEGATIVE_INFINITY;

  /** To be called after the replay, before any link. */
  begin(known: Iterable<string>): void {
    this.known = new Set(known);
  }

  /** To be called when a link is up: the peer has accepted this node's journal. */
  onUp(node: string, trust: Trust): void {
    this.linked.set(node, trust);
    if (trust.kind === "participant") this.disputing.delete(trust.owner);
  }

  /** @param node null: this node itself has found the contradiction */
  trustOf(node: string | null): Trust {
    return this.linked.get(node ?? "") ?? { kind: "full" };
  }

  /** @param node null: it has not said its name */
  isBelieved(node: string | null, trust: Trust): boolean {
    return trust.kind === "full" || (trust.kind === "none" && node !== null && this.known.has(node));
  }

  /**
   * Notes that a peer holds this node's journal to be an old or a wrong one.
   *
   * @returns whether this node must stop: the peer is believed, or a second participant says the same, or no other node
   * relies on this one
   */
  dispute(node: string | null, trust: Trust): boolean {
    if (this.isBelieved(node, trust)) return true;
    if (trust.kind === "participant" && this.disputing.add(trust.owner).size > 1) return true;
    return this.linked.size === 0 && [...this.known].every((each) => each === node);
  }

  /** Whether a dispute is logged now. A peer that refuses this node does so every second. */
  isNews(nowMs: number): boolean {
    if (nowMs - this.loggedMs < REPEAT_MS) return false;
    this.loggedMs = nowMs;
    return true;
  }
}
