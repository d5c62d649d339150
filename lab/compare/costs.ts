/** What a commit costs without a fault, beside Gray and Lamport's formulas (protocols §C.7). */

import type { ProtocolName } from "../../protocols/index.ts";
import type { Counts } from "../../trace/index.ts";
import { percentile } from "../index.ts";

/** As the papers count: messages between computers, forced writes, and the longest chain of messages. */
export interface CommitCost {
  readonly messages: number;
  readonly forcedWrites: number;
  readonly messageDelays: number;
}

export type CostMeasure = keyof CommitCost;

export interface ExplainedCost {
  readonly measure: CostMeasure;
  readonly measured: number;
  readonly formula: string;
  readonly byFormula: number;
  /** They add up to `measured - byFormula`. */
  readonly differences: readonly { readonly by: number; readonly why: string }[];
}

export interface Costs {
  /** How many commits were counted. */
  readonly commits: number;
  /** The formulas' N: the median number of branches that voted yes. */
  readonly branches: number;
  /** The formulas' F: how many acceptors may fail. */
  readonly failures: number;
  readonly measures: readonly ExplainedCost[];
}

type Formulas = Readonly<Record<CostMeasure, readonly [text: string, of: (n: number, f: number) => number]>>;

const twoPhase: Formulas = {
  messages: ["3N − 1", (n) => 3 * n - 1],
  messageDelays: ["4", () => 4],
  forcedWrites: ["N + 1", (n) => n + 1],
};
const threePhase: Formulas = {
  messages: ["5N − 1", (n) => 5 * n - 1],
  messageDelays: ["6", () => 6],
  forcedWrites: ["2N + 2", (n) => 2 * n + 2],
};
const paxos: Formulas = {
  messages: ["NF + F + 3N − 1", (n, f) => n * f + f + 3 * n - 1],
  messageDelays: ["5", () => 5],
  forcedWrites: ["N + F + 1", (n, f) => n + f + 1],
};
const formulas: Readonly<Record<ProtocolName, Formulas>> = {
  "2pc": twoPhase,
  "2pc-presumed-nothing": twoPhase,
  "2pc-presumed-commit": twoPhase,
  "3pc": threePhase,
  "3pc-plain": threePhase,
  "paxos-commit": paxos,
  "paxos-commit-fast": {
    ...paxos,
    messages: ["2NF + 3N − 1", (n, f) => 2 * n * f + 3 * n - 1],
    messageDelays: ["4", () => 4],
  },
};

/** Without `only`, a difference holds for all protocols. */
const known: readonly { measure: CostMeasure; only?: ProtocolName; by: number; why: string }[] = [
  { measure: "messages", by: 1, why: "a client begins the commit, so no participant prepares unasked" },
  { measure: "messages", only: "paxos-commit", by: 1, why: "the first acceptor is not on the coordinator's machine" },
  { measure: "messageDelays", by: -1, why: "the client's request, which begins the commit, is not counted" },
  {
    measure: "forcedWrites",
    only: "2pc-presumed-commit",
    by: 1,
    why: "the coordinator first records the participants",
  },
];

export function medianCost(all: readonly Counts[]): CommitCost | null {
  if (all.length === 0) return null;
  return {
    messages: medianOf(all.map(({ paperMessages }) => paperMessages)),
    forcedWrites: medianOf(all.map(({ forcedWrites }) => forcedWrites)),
    messageDelays: medianOf(all.map(({ messageDelays }) => messageDelays)),
  };
}

/** @param votes for each counted commit, how many of its branches voted yes @returns null: the formulas do not apply */
export function explained(
  protocol: ProtocolName,
  cost: CommitCost,
  votes: readonly number[],
  acceptors: number,
): Costs | null {
  const branches = medianOf(votes);
  if (branches < 2) return null;
  const failures = Math.floor(acceptors / 2);
  const measures = (["messages", "messageDelays", "forcedWrites"] as const).map((measure) => {
    const [formula, valueOf] = formulas[protocol][measure];
    const byFormula = valueOf(branches, failures);
    const differences = known
      .filter((each) => each.measure === measure && (each.only ?? protocol) === protocol)
      .map(({ by, why }) => ({ by, why }));
    const rest = differences.reduce((left, { by }) => left - by, cost[measure] - byFormula);
    if (rest !== 0) differences.push({ by: rest, why: rest > 0 ? MORE : FEWER });
    return { measure, measured: cost[measure], formula, byFormula, differences };
  });
  return { commits: votes.length, branches, failures, measures };
}

const MORE = "the formula leaves out read-only branches, and what is repeated after a slow answer";
const FEWER = "the formula has no shortcuts, such as a decision by the first majority that answers";

/** One of the values, so that a count stays a whole number. */
function medianOf(values: readonly number[]): number {
  return percentile(
    values.toSorted((a, b) => a - b),
    0.5,
  );
}
