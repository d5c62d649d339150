/** What a commit costs without a fault, beside Gray and Lamport's formulas (protocols §C.7). */

import type { ProtocolName } from "../../protocols/index.ts";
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

/** One commit. `forcedWrites` includes each PREPARE of a database server, which no trace shows. */
export interface CountedCommit extends CommitCost {
  /** The branches that voted yes. */
  readonly votes: number;
  /** The votes that both a database server and a journal have forced. */
  readonly forcedTwice: number;
}

export function medianCost(all: readonly CountedCommit[]): CommitCost | null {
  if (all.length === 0) return null;
  return {
    messages: medianOf(all, "messages"),
    forcedWrites: medianOf(all, "forcedWrites"),
    messageDelays: medianOf(all, "messageDelays"),
  };
}

/** @returns null: the formulas do not apply */
export function explained(protocol: ProtocolName, all: readonly CountedCommit[], acceptors: number): Costs | null {
  const branches = medianOf(all, "votes");
  if (all.length === 0 || branches < 2) return null;
  const failures = Math.floor(acceptors / 2);
  const twice = { measure: "forcedWrites", only: protocol, by: medianOf(all, "forcedTwice"), why: FORCED_TWICE };
  const measures = (["messages", "messageDelays", "forcedWrites"] as const).map((measure) => {
    const [formula, valueOf] = formulas[protocol][measure];
    const byFormula = valueOf(branches, failures);
    const measured = medianOf(all, measure);
    const reasons = [...known, twice]
      .filter((each) => each.measure === measure && (each.only ?? protocol) === protocol)
      .map(({ by, why }) => ({ by, why }));
    const rest = reasons.reduce((left, { by }) => left - by, measured - byFormula);
    const differences = [...reasons, { by: rest, why: UNEXPLAINED }].filter(({ by }) => by !== 0);
    return { measure, measured, formula, byFormula, differences };
  });
  return { commits: all.length, branches, failures, measures };
}

const FORCED_TWICE = "each vote is forced twice, by PostgreSQL and in the participant's journal";
const UNEXPLAINED =
  "no usual reason; look for read-only branches or repeated messages in a typical transaction's diagram";

/** One of the values, so that a count stays a whole number. */
function medianOf(all: readonly CountedCommit[], figure: keyof CountedCommit): number {
  return percentile(
    all.map((each) => each[figure]).toSorted((a, b) => a - b),
    0.5,
  );
}
