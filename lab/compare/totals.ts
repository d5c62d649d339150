/**
 * Counts all that a commit, an abort and a read-only transaction cost, including what follows the decision. Each runs alone
 * in the simulator, where every message takes equally long, so the counts do not depend on the machine.
 */

import { protocols, type CountedTransaction, type ProtocolName, type TotalMeasure } from "../../protocols/index.ts";
import type { TraceEvent } from "../../protocols/trace/index.ts";
import { World } from "../index.ts";
import { decides, prepares } from "./branch-times.ts";
import { explainedCost, type ExplainedCost, type FormulaVariables } from "./formulas.ts";
import { shareOf } from "./message-shares.ts";

export interface TotalCosts extends FormulaVariables {
  readonly protocol: ProtocolName;
  readonly transaction: CountedTransaction;
  /** In the order of `totalMeasures`. */
  readonly measures: readonly ExplainedCost<TotalMeasure>[];
}

export const totalMeasures = ["messages", "acknowledgements", "forcedWrites", "laterForcedWrites"] as const;

const WRITE = ["add x 1"];
const READ = ["read x"];
/** The operations of the last participant, and those of the others. */
const operations = {
  commit: { last: WRITE, others: WRITE },
  abort: { last: [...WRITE, "no"], others: WRITE },
  "read-only": { last: READ, others: READ },
};

/** Virtual time for the nodes to link, and for a transaction to end everywhere. */
const LINK_MS = 20;
const END_MS = 10_000;
const UNEXPLAINED = "the protocol's entry gives no reason";

/** @param groupSizes a protocol with acceptors is counted with each of these numbers of them */
export async function countTotals(
  names: readonly ProtocolName[],
  branches: number,
  groupSizes: readonly number[],
): Promise<TotalCosts[]> {
  const totals: TotalCosts[] = [];
  for (const transaction of ["commit", "abort", "read-only"] as const)
    for (const protocol of names) {
      const { acceptor, costs } = protocols[protocol];
      for (const acceptors of acceptor === null ? [0] : groupSizes) {
        const counts = countsIn(await simulateOne(protocol, transaction, branches, acceptors));
        const variables = { branches, failures: Math.floor(acceptors / 2) };
        const measures = totalMeasures.map((measure) =>
          explainedCost<TotalMeasure>(costs.totals[transaction], measure, counts[measure], variables, UNEXPLAINED),
        );
        totals.push({ protocol, transaction, ...variables, measures });
      }
    }
  return totals;
}

async function simulateOne(
  protocol: ProtocolName,
  transaction: CountedTransaction,
  participants: number,
  acceptors: number,
): Promise<TraceEvent[]> {
  const events: TraceEvent[] = [];
  const world = new World({ protocol, participants, acceptors, trace: (event) => events.push(event) });
  world.startAll();
  await world.run(LINK_MS);
  const { last, others } = operations[transaction];
  // A branch may vote read-only only if all work is done before the commit.
  world.interact(
    Object.fromEntries(world.participants.map(({ name }, at) => [name, at === participants - 1 ? last : others])),
  );
  await world.run(END_MS);
  return events;
}

function countsIn(events: readonly TraceEvent[]): Record<TotalMeasure, number> {
  const counts = { messages: 0, acknowledgements: 0, forcedWrites: 0, laterForcedWrites: 0 };
  const prepared = new Set<string>();
  for (const event of events) {
    if (event.kind === "send" && shareOf(event.protocol, event.message.kind, "") !== "work")
      counts[event.message.kind === "ack" ? "acknowledgements" : "messages"] += 1;
    if (event.kind !== "step") continue;
    if (event.outcome?.forced === true || event.records.some(({ forced }) => forced))
      counts[prepared.has(event.node) && decides(event) ? "laterForcedWrites" : "forcedWrites"] += 1;
    if (prepares(event)) prepared.add(event.node);
  }
  return counts;
}
