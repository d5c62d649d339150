/**
 * Says what a protocol did under a fault, and why. What it did comes from the figures alone. The reason is a rule of the
 * protocol, and is left out where the figures don't follow it.
 */

import { protocols, recovers, type FaultReason } from "../../protocols/index.ts";
import { doubledVotesText, type Costs } from "./costs.ts";
import { momentOf, strikesOnlyAcceptors, type ComparedFaultName, type Moment } from "./faults.ts";
import { durationText } from "./names.ts";
import type { ComparedResult } from "./results.ts";

export interface Explanation {
  readonly observed: string;
  /** Empty if no rule explains the figures. */
  readonly reason: string;
}

type Reasons = Readonly<Partial<Record<ComparedFaultName, FaultReason>>>;

const sharedJournal: Reasons = {
  none: "The coordinator stores the decision in PostgreSQL, where another coordinator can find it.",
  "coordinator-loss": recovers("Another coordinator can take over the journal, and finish its transactions"),
  partition:
    "Another coordinator can take over the journal after a timeout, but can't reach the participant that is cut off.",
  "machine-loss": "Another coordinator can take over after a timeout, but can't unlock the rows of the lost database.",
};

const WITHOUT_PARTICIPANT =
  "Under every protocol a yes vote survives a crash, and its rows stay locked until that participant has recovered.";
const BEFORE_VOTE = "No protocol helps before the vote, when a participant may still abort its work by itself.";

/** These reasons hold unless a protocol gives its own. */
const general: Reasons = {
  "participant-crash": WITHOUT_PARTICIPANT,
  "database-crash": WITHOUT_PARTICIPANT,
  "slow-link": "Rows stay locked while the votes and the decision travel.",
  "slow-disk": "A commit waits until the coordinator has written it to its journal.",
  "full-disk": "A coordinator sends nothing that depends on a record which it can't write.",
  "early-coordinator-loss": BEFORE_VOTE,
};

const LIKE_COORDINATOR_LOSS: ReadonlySet<ComparedFaultName> = new Set([
  "coordinator-crash",
  "one-way-partition",
  "pause",
]);

/** An outage includes the start of killed servers, which may unlock rows shortly before they report ready. */
const WHOLE_OUTAGE = 0.9;

/**
 * @param moment the moment of `--at`, if any
 * @param costs what a commit costs under this protocol, if that was counted
 */
export function explanationOf(result: ComparedResult, moment: Moment | null, costs: Costs | null): Explanation {
  const { verdict, fault, typical } = result;
  if (verdict === "invalid") return { observed: "A check of the databases or the traces failed.", reason: "" };
  if (verdict === "unknown") return { observed: `Nothing can be concluded: ${typical.why}.`, reason: "" };
  const rule = ruleOf(result, moment);
  const reason =
    typeof rule === "string" ? rule : (rule[blockingOf(result)] ?? (isBlocked(result, "lockedMs") ? rule.blocked : ""));
  return { observed: fault === "none" && costs !== null ? costsText(costs) : locksText(result), reason: reason ?? "" };
}

function ruleOf({ protocol, journal, fault }: ComparedResult, moment: Moment | null): FaultReason {
  const isOnlySlow = fault === "slow-link" || fault === "slow-disk";
  if (momentOf(fault, moment) === "working" && !strikesOnlyAcceptors(fault) && !isOnlySlow) return BEFORE_VOTE;
  const { acceptor, explanations } = protocols[protocol];
  if (strikesOnlyAcceptors(fault) && acceptor === null) return "This protocol uses no acceptors.";
  const own: Reasons = journal === "shared" ? sharedJournal : explanations;
  return own[fault] ?? (LIKE_COORDINATOR_LOSS.has(fault) ? own["coordinator-loss"] : general[fault]) ?? "";
}

function isBlocked(result: ComparedResult, figure: "lockedMs" | "lockedAtStruckMs" | "lockedAtOthersMs"): boolean {
  return result.outageMs !== null && (result[figure]?.median ?? 0) >= WHOLE_OUTAGE * result.outageMs.median;
}

/** Who waited for the whole outage. The observation and its reason both follow from this, so they can't disagree. */
function blockingOf(result: ComparedResult): keyof Exclude<FaultReason, string> {
  if (!isBlocked(result, "lockedMs")) return "unblocked";
  const atStruck = isBlocked(result, "lockedAtStruckMs");
  if (atStruck === isBlocked(result, "lockedAtOthersMs")) return "blocked";
  return atStruck ? "blockedAtStruck" : "blockedAtOthers";
}

function locksText(result: ComparedResult): string {
  const rows = result.counted > 1 ? "In the median, rows" : "Rows";
  if (result.outageMs === null) return `${rows} stayed locked for up to ${durationText(result.lockedMs.median)}.`;
  const blocking = blockingOf(result);
  if (blocking === "unblocked") return `${rows} were locked for only a part of the outage.`;
  const isLonger = result.lockedMs.median * WHOLE_OUTAGE > result.outageMs.median;
  const blocked = `${rows} stayed locked ${isLonger ? "longer than" : "about as long as"} the outage`;
  if (blocking === "blocked") return `${blocked}.`;
  return `${blocked}, ${blocking === "blockedAtStruck" ? "but only" : "except"} at the struck participant.`;
}

function costsText(costs: Costs): string {
  const counts = new Map(costs.measures.map(({ measure, measured }) => [measure, measured]));
  return `A commit took ${counts.get("messages")} messages and ${counts.get("forcedWrites")} forced writes to disk, up to the decision. ${doubledVotesText(costs)}`.trim();
}
