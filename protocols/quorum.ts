/**
 * The acceptors of a Paxos Commit transaction, and what their answers prove (protocols §C.4, §C.5): when a value is
 * chosen, and what a leader may propose after phase 1.
 */

import {
  compareBallots,
  isSameBallot,
  type Ballot,
  type AcceptedProposal,
  type Proposal,
  type BallotValue,
} from "./ballot.ts";
import { withOne } from "./lists.ts";
import type { AcceptorGroup, Decision, NodeId } from "./transaction.ts";

/** The members of a transaction (§C.2, descriptor). They never change; answers for other members do not count. */
export interface Membership {
  readonly coordinator: NodeId;
  readonly participants: readonly NodeId[];
  readonly group: AcceptorGroup;
}

/** One value that one acceptor has accepted for one branch. */
export interface Acceptance {
  readonly acceptor: NodeId;
  readonly ballot: Ballot;
  /** null: `*`, that is every branch, also unknown ones (§C.4), with the value "aborted". */
  readonly participant: NodeId | null;
  readonly value: BallotValue;
}

/** An acceptor's answer in phase 1: a promise, and what it had accepted before. */
export interface Promised {
  readonly acceptor: NodeId;
  readonly casts: readonly AcceptedProposal[];
  /** The ballot in which the acceptor accepted `*`; null: it did not. */
  readonly star: Ballot | null;
}

/** The size of a majority: F+1 of 2F+1 acceptors. */
export function quorumOf(group: AcceptorGroup): number {
  return Math.floor(group.acceptors.length / 2) + 1;
}

/**
 * The F+1 acceptors to which the branches send their votes (§C.6-1).
 *
 * @param isLinked whether an acceptor can be reached; those come first. Absent: all can.
 */
export function firstAcceptors(group: AcceptorGroup, isLinked?: (node: NodeId) => boolean): readonly NodeId[] {
  const { acceptors } = group;
  const needed = quorumOf(group);
  const first = acceptors.slice(0, needed);
  if (isLinked === undefined || first.every(isLinked)) return first;
  const linked = acceptors.filter(isLinked);
  return [...linked, ...acceptors.filter((each) => !linked.includes(each))].slice(0, needed);
}

export function isSameMembership(a: Membership, b: Membership): boolean {
  return (
    a.coordinator === b.coordinator &&
    a.group.version === b.group.version &&
    isSameList(a.participants, b.participants) &&
    isSameList(a.group.acceptors, b.group.acceptors)
  );
}

function isSameList(a: readonly NodeId[], b: readonly NodeId[]): boolean {
  return a.length === b.length && a.every((each, at) => each === b[at]);
}

/** The tally with an acceptor's new answer added. An answer that it gave before is not counted twice. */
export function tallied(
  tally: readonly Acceptance[],
  acceptor: NodeId,
  ballot: Ballot,
  accepted: readonly Proposal[] | "*",
): readonly Acceptance[] {
  const longer = [...tally];
  for (const { participant, value } of accepted === "*" ? STAR : accepted) {
    const isKnown = tally.some(
      (each) =>
        each.acceptor === acceptor &&
        each.participant === participant &&
        each.value === value &&
        isSameBallot(each.ballot, ballot),
    );
    if (!isKnown) longer.push({ acceptor, ballot, participant, value });
  }
  return longer;
}

const STAR = [{ participant: null, value: "aborted" }] as const;

/** The value that F+1 acceptors accepted for a branch in one ballot; null: none is known to be chosen. */
export function chosenOf(tally: readonly Acceptance[], group: AcceptorGroup, participant: NodeId): BallotValue | null {
  const counts = (each: Acceptance): boolean =>
    (each.participant === participant || each.participant === null) && group.acceptors.includes(each.acceptor);
  for (const said of tally) {
    if (!counts(said)) continue;
    let alike: readonly NodeId[] = [];
    for (const each of tally)
      if (
        counts(each) &&
        each.value === said.value &&
        isSameBallot(each.ballot, said.ballot) &&
        !alike.includes(each.acceptor)
      )
        alike = withOne(alike, each.acceptor);
    if (alike.length >= quorumOf(group)) return said.value;
  }
  return null;
}

/** commit: "prepared" was chosen for every branch. abort: "aborted" was chosen for one. null: not known yet. */
export function decisionOf(tally: readonly Acceptance[], { participants, group }: Membership): Decision | null {
  const chosen = participants.map((participant) => chosenOf(tally, group, participant));
  if (chosen.includes("aborted")) return "abort";
  return chosen.every((value) => value === "prepared") ? "commit" : null;
}

/** Whether `*` is chosen, that is "aborted" for every branch. */
export function isStarChosen(tally: readonly Acceptance[], group: AcceptorGroup): boolean {
  const stars = tally.filter(({ participant }) => participant === null);
  return chosenOf(stars, group, "") === "aborted";
}

/** What an acceptor last accepted for a branch: its proposal or `*`, whichever has the higher ballot. null: neither. */
export function effectiveCast(
  { casts, star }: Pick<Promised, "casts" | "star">,
  participant: NodeId,
): { readonly ballot: Ballot; readonly value: BallotValue } | null {
  const own = casts.find((cast) => cast.participant === participant) ?? null;
  if (star === null || (own !== null && compareBallots(own.ballot, star) >= 0)) return own;
  return { ballot: star, value: "aborted" };
}

/** What a leader must propose after F+1 promises: each branch's value of the highest ballot; without one, "aborted". */
export function proposalsAfter(participants: readonly NodeId[], promises: readonly Promised[]): Proposal[] {
  return participants.map((participant) => {
    let highest: { readonly ballot: Ballot; readonly value: BallotValue } | null = null;
    for (const promised of promises) {
      const cast = effectiveCast(promised, participant);
      if (cast !== null && (highest === null || compareBallots(cast.ballot, highest.ballot) > 0)) highest = cast;
    }
    return { participant, value: highest?.value ?? "aborted" };
  });
}
