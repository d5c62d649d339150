/** Which rows must be durable before a message is sent, so that a crash can't take back what the message says. */

import type { Message, MessageKind } from "../../../protocols/index.ts";
import type { SchedulePlan } from "../schedule/plan.ts";

/**
 * For each kind of message: one of these entries must be durable at the sender, or must have been, before the message
 * leaves. null: none is needed.
 */
export const mustHave: {
  readonly [K in MessageKind]?: (
    body: Message & { kind: K },
    plan: SchedulePlan,
    has: (what: string) => boolean,
  ) => readonly string[] | null;
} = {
  vote: ({ vote }) => (vote === "yes" || vote === "last" ? ["prepare"] : null),
  decision: ({ decision }) => (decision === "commit" ? ["commit", "committed", "heuristic", "decided"] : null),
  // A branch that never prepared needs no row. A branch that had committed, and is told abort by presumption because
  // the coordinator has forgotten the transaction, is judged by its committed row.
  ack: ({ decision }, _plan, has) =>
    decision === "commit"
      ? ["committed", "damaged", "heuristic", "decided"]
      : has("prepare")
        ? ["aborted", "heuristic", "decided", "committed"]
        : null,
  "decision-reply": ({ answer }) =>
    answer === "commit" ? ["committed", "damaged", "told"] : answer === "abort" ? ["aborted", "told"] : null,
  "phase-2a": ({ proposals, ballot }) =>
    ballot.counter === 0 && proposals.some(({ value }) => value === "prepared") ? ["paxos-prepare"] : null,
  "commit-one-phase": () => ["one-phase", "last-resource"],
  precommit: () => ["precommit"],
  preabort: () => ["preabort"],
  "attempt-ack": () => ["precommit", "preabort"],
  // A branch that works item by item is lost in a crash anyway, so its abort needs no row. "unknown" tells of no row.
  "one-phase-result": ({ outcome }, { mode }) =>
    outcome === "unknown" || (outcome === "aborted" && mode === "item by item") ? null : [outcome],
};
