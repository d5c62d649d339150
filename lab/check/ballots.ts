/**
 * What acceptors have accepted for one transaction, and which values are chosen by that (protocols §C.4, §C.5, §D.1-7).
 */

import type { Fields } from "../../protocols/trace/index.ts";

interface Ballot {
  readonly counter: number;
  readonly node: string;
  readonly incarnation: number;
}

interface Acceptor {
  readonly node: string;
  readonly incarnation: number;
}

interface Proposal {
  readonly participant: string;
  readonly value: string;
}

interface Membership {
  readonly participants: readonly string[];
  readonly group: { readonly acceptors: readonly string[] };
}

export class Ballots {
  /** By branch and ballot: the value that was proposed. */
  private readonly proposed = new Map<string, string>();
  /** By branch and ballot: the acceptors that accepted it. */
  private readonly accepted = new Map<string, Set<string>>();
  private readonly chosen = new Map<string, string>();
  /** By acceptor: its highest promise, and the last durable row of its journal when the promise was sent. */
  private readonly promised = new Map<string, { readonly ballot: Ballot; readonly row: number }>();
  /** By incarnation of an acceptor: the ballots that it was asked for while it knew of no higher one, in order. */
  private readonly askedInOrder = new Map<string, Ballot[]>();
  /**
   * The participants and the group, as soon as a message names them. A message about `*` means all branches without
   * naming them.
   */
  private membership: Membership | null = null;

  /** Takes a phase 2a message that is sent. @returns a violation; null: there is none */
  proposes(message: Fields): string | null {
    const { ballot, membership, proposals } = message as Fields & {
      ballot: Ballot;
      membership: Membership | null;
      proposals: readonly Proposal[];
    };
    this.membership ??= membership;
    for (const { participant, value } of this.each(membership, proposals)) {
      const key = `${participant} ${textOf(ballot)}`;
      const known = this.proposed.get(key);
      this.proposed.set(key, value);
      if (known !== undefined && known !== value)
        return `ballot ${textOf(ballot)} proposes ${value} for ${participant}, and had proposed ${known}`;
    }
    return null;
  }

  /**
   * Takes a phase 2b message that an acceptor sends; every copy of it counts as a message. @returns a violation; null:
   * there is none
   */
  accepts(acceptor: string, message: Fields): string | null {
    const { ballot, membership, accepted } = message as Fields & {
      ballot: Ballot;
      membership: Membership | null;
      accepted: readonly Proposal[];
    };
    this.membership ??= membership;
    for (const { participant, value } of this.each(membership, accepted)) {
      const key = `${participant} ${textOf(ballot)}`;
      const known = this.proposed.get(key);
      if (known !== undefined && known !== value)
        return `${acceptor} accepts ${value} for ${participant} in ${textOf(ballot)}, which proposed ${known}`;
      const by = this.accepted.get(key) ?? new Set<string>();
      this.accepted.set(key, by.add(acceptor));
      const size = this.membership?.group.acceptors.length ?? Number.POSITIVE_INFINITY;
      if (by.size <= size / 2) continue;
      const before = this.chosen.get(participant);
      this.chosen.set(participant, value);
      if (before !== undefined && before !== value) return `${before} was chosen for ${participant}, and now ${value}`;
    }
    return null;
  }

  /** Takes a phase 1a message that an acceptor receives. */
  asks({ node, incarnation }: Acceptor, message: Fields): void {
    const { ballot } = message as Fields & { ballot: Ballot };
    const asked = this.askedInOrder.get(`${node} ${incarnation}`) ?? [];
    const before = [asked.at(-1), this.promised.get(node)?.ballot];
    if (before.every((known) => known === undefined || compare(ballot, known) >= 0))
      this.askedInOrder.set(`${node} ${incarnation}`, [...asked, ballot]);
  }

  /**
   * Takes a phase 1b message that an acceptor sends. Messages that it sends to several leaders in one turn have no
   * order. A promise that was made in order may leave after a higher one, because a node holds it back until peers
   * have confirmed its journal.
   *
   * @param row the last row of its journal that was durable before
   */
  promises({ node: acceptor, incarnation }: Acceptor, message: Fields, row: number): string | null {
    const { ballot } = message as Fields & { ballot: Ballot };
    const known = this.promised.get(acceptor);
    if (known === undefined || compare(ballot, known.ballot) >= 0) {
      this.promised.set(acceptor, { ballot, row });
      return null;
    }
    const asked = this.askedInOrder.get(`${acceptor} ${incarnation}`) ?? [];
    if (known.row === row || asked.some((each) => compare(each, ballot) === 0)) return null;
    return `${acceptor} promises ${textOf(ballot)} after ${textOf(known.ballot)}`;
  }

  /** @returns why the chosen values contradict the decision; null: they don't */
  against(decision: "commit" | "abort"): string | null {
    const participants = this.membership?.participants ?? [];
    const open = participants.filter((participant) => this.chosen.get(participant) !== "prepared");
    if (decision === "commit" && open.length > 0) return `commit, and "prepared" is not chosen for ${open.join(", ")}`;
    if (decision === "abort" && participants.length > 0 && open.length === 0)
      return 'abort, and "prepared" is chosen for every branch';
    return null;
  }

  private each(membership: Membership | null, proposals: readonly Proposal[]): readonly Proposal[] {
    if (membership !== null) return proposals;
    return (this.membership?.participants ?? []).map((participant) => ({ participant, value: "aborted" }));
  }
}

function textOf({ counter, node, incarnation }: Ballot): string {
  return counter === 0 ? "0" : `${counter}.${node}.${incarnation}`;
}

function compare(a: Ballot, b: Ballot): number {
  if (a.counter !== b.counter) return a.counter - b.counter;
  if (a.node !== b.node) return a.node < b.node ? -1 : 1;
  return a.incarnation - b.incarnation;
}
