/**
 * Says what a protocol did under a fault, and why. What it did comes from the figures alone. The reason is a rule of the
 * protocol, and is left out where the figures don't follow it.
 */

import type { ProtocolName } from "../../protocols/index.ts";
import type { Costs } from "./costs.ts";
import { momentOf, strikesOnlyAcceptors, type ComparedFaultName, type Moment } from "./faults.ts";
import { durationText } from "./names.ts";
import type { ComparedResult } from "./results.ts";

export interface Explanation {
  readonly observed: string;
  /** Empty if no rule explains the figures. */
  readonly reason: string;
}

type Family = "twoPhase" | "sharedJournal" | "threePhase" | "paxos";

const families: Readonly<Record<ProtocolName, Family>> = {
  "2pc": "twoPhase",
  "2pc-presumed-nothing": "twoPhase",
  "2pc-presumed-commit": "twoPhase",
  "3pc": "threePhase",
  "3pc-plain": "threePhase",
  "paxos-commit": "paxos",
  "paxos-commit-fast": "paxos",
};

/** A reason that holds however long rows stay locked, or the reasons why they do and don't for the whole outage. */
type Rule = string | { readonly blocked?: string; readonly unblocked?: string };
type Rules = Readonly<Record<Family, Rule>>;

const forAll = (rule: Rule): Rules => ({ twoPhase: rule, sharedJournal: rule, threePhase: rule, paxos: rule });

/** @param recovery a sentence without its full stop */
const recovers = (recovery: string): Rule => ({
  unblocked: `${recovery}.`,
  blocked: `${recovery}, but that takes time, and did not unlock all rows clearly sooner.`,
});

const withoutCoordinator: Rules = {
  twoPhase: {
    blocked: "Only the coordinator may decide, so a participant that has voted yes waits until it is back.",
  },
  sharedJournal: recovers("Another coordinator can take over the journal, and finish its transactions"),
  threePhase: recovers(
    "After a timeout the participants can decide: alone before their vote, and by an election after it",
  ),
  paxos: recovers("The acceptors keep the votes, so another coordinator can read them and decide"),
};

const withoutParticipant = forAll(
  "Under every protocol a yes vote survives a crash, and its rows stay locked until that participant has recovered.",
);
const NO_ACCEPTORS = "This protocol uses no acceptors.";
const BEFORE_VOTE = "No protocol helps before the vote, when a participant may still abort its work by itself.";

const rules: Readonly<Record<ComparedFaultName, Rules>> = {
  none: {
    twoPhase: "The coordinator collects the votes, and stores the decision on its own disk only.",
    sharedJournal: "The coordinator stores the decision in PostgreSQL, where another coordinator can find it.",
    threePhase: "Its price is an extra round, which tells the participants that all have voted yes.",
    paxos: "Its price is extra servers, the acceptors: a majority of them must store the votes before any commit.",
  },
  "coordinator-loss": withoutCoordinator,
  "coordinator-crash": {
    ...withoutCoordinator,
    twoPhase: "Only the coordinator may decide, and after its restart it finds its decisions in its journal.",
  },
  partition: {
    twoPhase:
      "Only the coordinator may decide, and it aborts if a vote is missing. Only the participant on its side of the cut hears the decision.",
    sharedJournal:
      "Another coordinator can take over the journal after a timeout, but can't reach the participant that is cut off.",
    threePhase:
      "A coordinator that lacks votes can abort by itself. Otherwise only a majority of a transaction's servers can decide, and the rest wait.",
    paxos:
      "Only the side with the acceptors can decide, after a timeout. The coordinator that is cut off can't even abort once it has asked for votes, since the acceptors may have them all.",
  },
  "one-way-partition": withoutCoordinator,
  pause: withoutCoordinator,
  "participant-crash": withoutParticipant,
  "acceptor-loss": {
    ...forAll(NO_ACCEPTORS),
    paxos: "A decision needs a majority of the acceptors, so it takes three of them to tolerate the loss of one.",
  },
  "slow-link": {
    ...forAll("Rows stay locked while the votes and the decision travel."),
    threePhase: "Rows stay locked while the votes, the extra round and the decision travel.",
  },
  "slow-disk": {
    ...forAll("A commit waits until the coordinator has written it to its journal."),
    paxos: "The acceptors' writes decide a commit, but the coordinator's other writes can still delay its messages.",
  },
  "full-disk": forAll("A coordinator sends nothing that depends on a record which it can't write."),
  "early-coordinator-loss": forAll(BEFORE_VOTE),
  "machine-loss": {
    twoPhase: "Only the lost coordinator may decide, and no protocol can unlock the rows of the lost database.",
    sharedJournal: "Another coordinator can take over after a timeout, but can't unlock the rows of the lost database.",
    threePhase: "The others can decide only if they are a majority, and can't unlock the rows of the lost database.",
    paxos:
      "With a majority of acceptors another coordinator can decide, but can't unlock the rows of the lost database.",
  },
  "acceptor-majority-loss": {
    ...forAll(NO_ACCEPTORS),
    paxos: { blocked: "Nobody may decide without a majority of the acceptors." },
  },
  "database-crash": withoutParticipant,
  mix: forAll(""),
};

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
  const reason = typeof rule === "string" ? rule : rule[isBlocked(result, "lockedMs") ? "blocked" : "unblocked"];
  return { observed: fault === "none" && costs !== null ? costsText(costs) : locksText(result), reason: reason ?? "" };
}

function ruleOf({ protocol, journal, fault }: ComparedResult, moment: Moment | null): Rule {
  const isOnlySlow = fault === "slow-link" || fault === "slow-disk";
  if (momentOf(fault, moment) === "working" && !strikesOnlyAcceptors(fault) && !isOnlySlow) return BEFORE_VOTE;
  if (protocol === "3pc-plain" && (fault === "partition" || fault === "machine-loss"))
    return "Participants decide after a timeout, even without a majority, so they may disagree.";
  return rules[fault][journal === "shared" ? "sharedJournal" : families[protocol]];
}

function isBlocked(result: ComparedResult, figure: "lockedMs" | "lockedAtStruckMs" | "lockedAtOthersMs"): boolean {
  return result.outageMs !== null && (result[figure]?.median ?? 0) >= WHOLE_OUTAGE * result.outageMs.median;
}

function locksText(result: ComparedResult): string {
  const rows = result.counted > 1 ? "In the median, rows" : "Rows";
  if (result.outageMs === null) return `${rows} stayed locked for up to ${durationText(result.lockedMs.median)}.`;
  if (!isBlocked(result, "lockedMs")) return `${rows} were locked for only a part of the outage.`;
  const isLonger = result.lockedMs.median * WHOLE_OUTAGE > result.outageMs.median;
  const blocked = `${rows} stayed locked ${isLonger ? "longer than" : "about as long as"} the outage`;
  const atStruck = isBlocked(result, "lockedAtStruckMs");
  if (atStruck === isBlocked(result, "lockedAtOthersMs")) return `${blocked}.`;
  return `${blocked}, ${atStruck ? "but only" : "except"} at the struck participant.`;
}

function costsText({ measures }: Costs): string {
  const counts = new Map(measures.map(({ measure, measured }) => [measure, measured]));
  return `A commit took ${counts.get("messages")} messages and ${counts.get("forcedWrites")} forced writes to disk.`;
}
