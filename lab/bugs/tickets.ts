/** Planted bugs of tickets: each one lets a fault of a service (lab/simulate/actors/services.ts) do harm. */

import type { PartState } from "../../participant/resources/external/part-states.ts";
import type { Decision } from "../../protocols/index.ts";
import { SimulatedTickets } from "../simulate/world/tickets.ts";
import type { Bug } from "./bug.ts";

/** Nobody comes back for a part that was at work at the abort: neither the abort itself, nor the scan. */
class AbortedOnce extends SimulatedTickets {
  private readonly forgotten = new Set<string>();

  override delete(id: string): "withdrawn" | "held" | "gone" {
    const isAtWork = this.rows.get(id)?.state === "working";
    if (isAtWork) this.forgotten.add(id);
    return isAtWork ? "withdrawn" : super.delete(id);
  }

  override prepared(): string[] {
    return super.prepared().filter((id) => !this.forgotten.has(id));
  }
}

class JoinedIsPrepared extends SimulatedTickets {
  override look(id: string): PartState {
    const state = super.look(id);
    return state.kind === "rolled-back" ? { kind: "prepared" } : state;
  }
}

class KeptAfterCommit extends SimulatedTickets {
  override finish(id: string, decision: Decision): boolean {
    const row = this.rows.get(id);
    const hasEnded = super.finish(id, decision);
    if (row !== undefined && hasEnded) this.rows.set(id, { ...row, state: "unused" });
    return hasEnded;
  }
}

/** An abort still waits for the fence, so only a commit can do the harm. */
class CommitsBehindFence extends SimulatedTickets {
  private isAborting = false;

  override finish(id: string, decision: Decision): boolean {
    this.isAborting = decision === "abort";
    const hasEnded = super.finish(id, decision);
    this.isAborting = false;
    return hasEnded;
  }

  protected override seesFence(id: string): boolean {
    return this.isAborting && super.seesFence(id);
  }
}

const ofTickets = { protocol: "2pc", workload: "tickets" } as const;

export const ticketBugs: readonly Bug[] = [
  {
    ...ofTickets,
    name: "late-prepare-stays",
    what: "a part that is prepared after its abort is never rolled back",
    ports: { tickets: AbortedOnce },
    seenBy: ["termination"],
  },
  {
    ...ofTickets,
    name: "dead-callee-votes",
    what: "a service that has joined and died counts as prepared",
    ports: { tickets: JoinedIsPrepared },
    seenBy: ["whole work"],
  },
  {
    ...ofTickets,
    name: "ticket-serves-twice",
    what: "the commit of a part does not use its ticket up, so a repeated request joins again",
    ports: { tickets: KeptAfterCommit },
    seenBy: ["whole work"],
  },
  {
    ...ofTickets,
    name: "commit-ignores-fence",
    what: "a part on MySQL is voted for and committed while its service still holds the fence",
    ports: { tickets: CommitsBehindFence },
    seenBy: ["whole work", "termination"],
  },
  {
    ...ofTickets,
    name: "dead-holder-commits",
    what: "the commit does not need a holder that has joined at the coordinator to have left",
    ports: { changeTickets: (tickets) => void (tickets.whyUnfinished = () => null) },
    seenBy: ["whole work"],
  },
  {
    ...ofTickets,
    name: "holder-joins-twice",
    what: "the coordinator lets a repeated request join with a ticket whose holder has left",
    ports: {
      changeTickets: (tickets) => {
        const join = tickets.join.bind(tickets);
        tickets.join = (text, holder) => {
          const { ticket } = tickets.find(text);
          if (ticket.state === "left") ticket.state = "given";
          return join(text, holder);
        };
      },
    },
    seenBy: ["whole work"],
  },
];
