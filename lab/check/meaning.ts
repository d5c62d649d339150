/**
 * What the messages of each protocol mean to a judge: for example a vote, a decision, or a request that must not be
 * sent twice. So judges need to know no protocol.
 */

import type { Fields } from "../../protocols/trace/index.ts";

export type TracedDecision = "commit" | "abort";
export type TracedVote = "yes" | "no" | "read-only";

/** What a node says by sending a message. */
export type Meaning =
  | { readonly says: "vote"; readonly vote: TracedVote }
  | { readonly says: "decision"; readonly decision: TracedDecision }
  /** The sender asks for a vote. `members`: the participants whose votes are needed. */
  | { readonly says: "request"; readonly members: readonly string[] | null }
  /** A request for votes under a protocol in which any node may ask again. */
  | { readonly says: "invitation"; readonly members: readonly string[] }
  /** A vote that is sent to acceptors, as a proposal in ballot 0. */
  | { readonly says: "cast"; readonly vote: TracedVote; readonly members: readonly string[] | null }
  | { readonly says: "proposal" }
  | { readonly says: "acceptance" }
  | { readonly says: "promise" }
  /** The only participant is to decide alone, without a vote; or the last resource, after all votes. */
  | { readonly says: "alone" }
  /** The decision of a participant that decided alone. */
  | { readonly says: "result"; readonly decision: TracedDecision }
  | { readonly says: "acknowledged"; readonly decision: TracedDecision; readonly heuristic: boolean };

export function meaningOf(message: Fields): Meaning | null {
  switch (message.kind) {
    case "vote":
      // A last resource has forced its record like a yes voter, and TCommit lets it abort until a branch has committed.
      return { says: "vote", vote: message["vote"] === "last" ? "yes" : (message["vote"] as TracedVote) };
    case "decision":
      return { says: "decision", decision: message["decision"] as TracedDecision };
    // In three-phase commit, a node that knows the decision tells it to every node that asks.
    case "state-report": {
      const { state } = message as Fields & { state: string };
      if (state !== "committed" && state !== "aborted") return null;
      return { says: "decision", decision: state === "committed" ? "commit" : "abort" };
    }
    case "prepare":
    case "last-work":
      return { says: "request", members: message["participants"] as readonly string[] };
    case "paxos-prepare":
    case "paxos-last-work":
      return { says: "invitation", members: membersOf(message) ?? [] };
    case "phase-2a": {
      const { ballot, proposals } = message as Fields & {
        ballot?: { counter: number };
        proposals: readonly { value: string }[];
      };
      if (ballot?.counter !== 0) return { says: "proposal" };
      const vote = proposals.every(({ value }) => value === "prepared") ? "yes" : "no";
      return { says: "cast", vote, members: membersOf(message) };
    }
    case "phase-2b":
      return { says: "acceptance" };
    case "phase-1b":
    case "convoy-promise":
      return { says: "promise" };
    case "commit-one-phase":
      return { says: "alone" };
    case "one-phase-result":
      if (message["outcome"] === "unknown") return null;
      return { says: "result", decision: message["outcome"] === "committed" ? "commit" : "abort" };
    case "ack": {
      const { decision, heuristic } = message as Fields & { decision: TracedDecision; heuristic: string | null };
      return { says: "acknowledged", decision, heuristic: heuristic !== null };
    }
    default:
      return null;
  }
}

function membersOf(message: Fields): readonly string[] | null {
  const { membership } = message as Fields & { membership: { participants: readonly string[] } | null };
  return membership?.participants ?? null;
}

/** Whether messages of this kind ask for a vote. Except for copies, such a message is sent once in a transaction. */
export function isRequest(kind: string): boolean {
  return kind === "prepare" || kind === "last-work" || kind === "commit-one-phase";
}
