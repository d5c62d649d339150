/**
 * Draws workers that consume messages, and others that work under a lock. Transactions of the same schedule send the
 * messages.
 */

import type { NodeId } from "../../../protocols/index.ts";
import { randomFor, type SeededRandom } from "../../random.ts";
import { capabilitiesOf, namesIn } from "../capabilities.ts";
import { hashOf } from "../world/digest.ts";
import type { SimulatedWork } from "./plan.ts";
import type { PlannedWorker, Schedule } from "./scheduled.ts";
import { mayChange } from "../world/work.ts";

/** The share of schedules that have such workers; with the workload "messages" all have. */
const SHARE = 0.05;
const TOPIC = "t";

/**
 * The random numbers come from a source of their own, so that all other schedules stay the same. Runs with transfers
 * have none, since workers add to accounts. Where an operator ends branches manually, their effects may happen twice.
 */
export function withWorkers(schedule: Schedule, chaosMs: number): Schedule {
  const random = randomFor(hashOf(`${schedule.seed} workers`));
  const names = namesIn(schedule.protocol);
  const isSafe = names.every((name) => capabilitiesOf(name).asynchronous);
  const isChosen = random.chance(SHARE) || schedule.workload === "messages";
  if (!isChosen || !isSafe || schedule.workload === "money" || schedule.acts.length > 0) return schedule;
  const { setup, faults } = schedule;
  const retired = faults.flatMap((fault) => (fault.kind === "retired" ? [fault.node] : []));
  const participants = Array.from({ length: setup.participants }, (_, at) => `P${at + 1}`).filter(
    (node) => !retired.includes(node),
  );
  const home = random.pick(participants);
  const worker = (does: PlannedWorker["does"]): PlannedWorker => ({
    atMs: random.next() ** 2 * chaosMs,
    coordinator: random.between(0, setup.coordinators - 1),
    protocol: random.pick(names),
    home,
    effectAt: random.pick(participants),
    thinkMs: random.pick([20, 60, 300, 1_500]),
    does,
  });
  const consumers = Array.from({ length: random.between(1, 2) }, (_, at) => `c${at + 1}`).flatMap((consumer) => {
    const lanes = random.pick([1, 1, 2, 3]);
    return Array.from({ length: random.between(1, 3) }, () =>
      worker({
        kind: "consume",
        topic: TOPIC,
        consumer,
        lanes,
        batch: random.pick([1, 2, 10]),
        holdMs: random.pick([10, 200, 2_000]),
      }),
    );
  });
  const holders = Array.from({ length: random.pick([0, 2, 3]) }, () =>
    worker({ kind: "lock", lock: "l", keepMs: random.pick([50, 400, 2_000]) }),
  );
  const sending = <P extends { readonly work: SimulatedWork }>(planned: P): P => ({
    ...planned,
    work: withMessages(planned.work, home, random),
  });
  return { ...schedule, transactions: schedule.transactions.map(sending), workers: [...consumers, ...holders] };
}

/** Lets a transaction that changes data at the topic's participant send messages there. */
function withMessages(work: SimulatedWork, home: NodeId, random: SeededRandom): SimulatedWork {
  const items = work[home];
  if (items === undefined || !items.some(mayChange) || random.chance(0.2)) return work;
  const messages = Array.from(
    { length: random.between(1, 2) },
    () => `message ${TOPIC} ${random.pick(["a", "b", "c"])}`,
  );
  return { ...work, [home]: random.chance(0.5) ? [...messages, ...items] : [...items, ...messages] };
}
