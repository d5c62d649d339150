/**
 * Gives some schedules more realistic clients. They wait between statements, send several at once, and go on after a
 * statement that failed; and their coordinator accepts few transactions and aborts idle ones soon. The random numbers
 * come from a source of their own, so that all other schedules stay the same.
 */

import type { NodeId } from "../../../protocols/index.ts";
import { hashOf } from "../world/digest.ts";
import type { Fault } from "../world/faults.ts";
import { randomFor, type SeededRandom } from "../../random.ts";
import type { PlannedTransaction, Schedule } from "./scheduled.ts";
import { C } from "../setting.ts";

/** The share of schedules that have such clients. */
const SHARE = 0.35;

/** @param nodes that may be too busy to take turns; empty: every message is processed in time */
export function withClientBehaviour(schedule: Schedule, nodes: readonly NodeId[]): Schedule {
  const random = randomFor(hashOf(`${schedule.seed} manners`));
  if (!random.chance(SHARE)) return schedule;
  // A second source of random numbers for choices that were added later, so that earlier seeds still give much the same
  // runs.
  const others = randomFor(hashOf(`${schedule.seed} other manners`));
  const setup = {
    ...schedule.setup,
    queue: random.pick([1_000, 1_000, 12, 4]),
    idleMs: random.pick([schedule.setup.idleMs, 500, 150]),
  };
  const withClients = {
    ...schedule,
    setup,
    transactions: schedule.transactions.map((planned) => mannered(planned, random, others)),
    faults: [...schedule.faults, ...busy(schedule.transactions, nodes, random)],
  };
  return nodes.length > 0 && others.chance(0.2) ? slow(withClients, others) : withClients;
}

/**
 * Clients wait for seconds between statements. Meanwhile their coordinator is down for long, or a link is down for a
 * short time.
 */
function slow(schedule: Schedule, random: SeededRandom): Schedule {
  const transactions = schedule.transactions.map((planned) =>
    planned.manner === null ? planned : { ...planned, manner: { ...planned.manner, thinkMs: 1_500, openMs: 0 } },
  );
  const faults = transactions.slice(0, 2).map(({ atMs, work, coordinator }): Fault => {
    const [node = "P1"] = Object.keys(work);
    const at = { atMs: atMs + random.between(50, 400) };
    const a = coordinator === 0 ? C : `${C}${coordinator + 1}`;
    return random.chance(0.5)
      ? { ...at, kind: "crash", node: a, tail: "kept", downMs: random.between(3_200, 4_000) }
      : { ...at, kind: "cut", a, b: node, forMs: random.between(100, 2_000) };
  });
  return {
    ...schedule,
    setup: { ...schedule.setup, idleMs: 6_000 },
    transactions,
    faults: [...schedule.faults, ...faults],
  };
}

function mannered(planned: PlannedTransaction, random: SeededRandom, others: SeededRandom): PlannedTransaction {
  if (random.chance(0.3)) return planned;
  const manner = {
    thinkMs: random.pick([0, 0, 20, 200, 600]),
    isHasty: random.chance(0.3),
    statementMs: random.pick([0, 0, 300]),
    isImpatient: others.chance(0.5),
    openMs: others.pick([0, 0, 0, 1_000]),
    isAgain: others.chance(0.3),
  };
  const work = Object.fromEntries(
    Object.entries(planned.work).map(([node, items]) => [
      node,
      random.chance(0.2) ? items.toSpliced(random.between(0, items.length), 0, "fail") : items,
    ]),
  );
  return { ...planned, how: "item by item", id: null, manner, work };
}

/** Makes some nodes busy for a while. Messages wait in their queues then. */
function busy(transactions: readonly PlannedTransaction[], nodes: readonly NodeId[], random: SeededRandom): Fault[] {
  if (nodes.length === 0) return [];
  return transactions
    .filter(() => random.chance(0.1))
    .map(({ atMs }) => ({
      kind: "busy",
      atMs: Math.max(30, atMs + random.between(0, 40)),
      node: random.pick(nodes),
      forMs: random.next() ** 2 * 2_500,
    }));
}
