import type { TraceEvent } from "../../protocols/trace/index.ts";

/** The rules by which a trace is judged (protocols §D.1), with the names that violations have. */

export const rules = {
  agreement: "no two of participants, coordinators and clients learn different outcomes",
  stability: "no node's outcome changes, even across a crash",
  "commit validity": "a commit comes after every member's yes, and after its prepare record was durable",
  refinement: "every step is one of Gray and Lamport's TCommit, or changes nothing there",
  "write-ahead": "nothing leaves a node while a record that was to be forced is not durable",
  "client truth": "what a client is told is the outcome",
  "collected once": "votes are asked for once",
  chosen: "acceptors choose one value for a branch, in whatever ballots, and the decision follows from what is chosen",
  messages: "what arrives was sent before",
} as const;

export type Rule = keyof typeof rules;

export interface Violation {
  readonly rule: Rule;
  /** null: the violation belongs to no single transaction. */
  readonly transaction: string | null;
  readonly what: string;
  /** The node and the Lamport time of the event that breaks the rule. */
  readonly node: string;
  readonly lamport: number;
}

/**
 * @param events the judged events in their order
 * @returns the events, with a note after each one that breaks a rule
 */
export function withViolations(events: readonly TraceEvent[], violations: readonly Violation[]): TraceEvent[] {
  const places = Map.groupBy(violations, ({ node, lamport }) => `${node} ${lamport}`);
  return events.flatMap((event) => {
    const { lamport, node, host, incarnation, atMs } = event;
    const broken = places.get(`${node} ${lamport}`) ?? [];
    const notes = broken.map(({ rule, what, transaction }): TraceEvent => {
      const about = transaction === null ? "" : ` (${transaction})`;
      return { lamport, node, host, incarnation, atMs, kind: "note", text: `${rule}: ${what}${about}` };
    });
    return [event, ...notes];
  });
}
