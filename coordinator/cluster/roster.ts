/**
 * Tells participants the addresses of the acceptors and of each other, for votes and for questions when the coordinator
 * is silent. So a participant's configuration names only coordinators.
 */

import type { Peer, RosterMember } from "../../runtime/net/link/index.ts";
import type { AcceptorAddress } from "./groups.ts";

export class Roster {
  private acceptors: readonly RosterMember[] = [];
  /** The replicas with shared journals, this coordinator among them. */
  private coordinators: readonly RosterMember[] = [];
  /** Participants that have a link. The address of one that is down may be outdated. */
  private readonly participants = new Map<string, RosterMember>();
  private readonly send: (to: string, members: readonly RosterMember[]) => void;

  constructor(send: (to: string, members: readonly RosterMember[]) => void) {
    this.send = send;
  }

  /** A link came up or went down. A participant without a reachable address learns of others, but they not of it. */
  changed({ node, role, address }: Peer, isUp: boolean): void {
    if (role !== "participant") return;
    this.participants.delete(node);
    if (!isUp) return;
    const member: RosterMember = { node, role, address };
    if (address !== "") for (const other of this.participants.keys()) this.send(other, [member]);
    const reachable = [...this.participants.values()].filter((each) => each.address !== "");
    this.participants.set(node, member);
    this.send(node, [...this.acceptors, ...reachable, ...this.coordinators]);
  }

  /** @param isRepeated true: it is sent even if it is the same, since another replica may have told an older address */
  coordinatorsAre(members: readonly RosterMember[], isRepeated: boolean): void {
    if (!isRepeated && JSON.stringify(members) === JSON.stringify(this.coordinators)) return;
    this.coordinators = members;
    for (const participant of this.participants.keys()) this.send(participant, members);
  }

  /** Sets the acceptors that participants need from now on. */
  acceptorsAre(acceptors: readonly AcceptorAddress[]): void {
    this.acceptors = membersOf(acceptors);
    for (const participant of this.participants.keys()) this.send(participant, this.acceptors);
  }
}

function membersOf(acceptors: readonly AcceptorAddress[]): readonly RosterMember[] {
  return acceptors.map(({ node, address }) => ({ node, role: "acceptor", address }));
}
