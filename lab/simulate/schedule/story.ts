/** Describes a schedule and its run to people: the cluster, the transactions, the faults, and what happens. */

import { describeAct } from "../actors/operator.ts";
import type { Manner } from "../actors/dialogue.ts";
import { describeFault } from "../world/faults.ts";
import type { SimulatedWork } from "./plan.ts";
import type { PlannedWorker, Schedule } from "./scheduled.ts";

/** @returns what is run, in lines of text */
export function describeSchedule({
  protocol,
  setup,
  transactions,
  clientRetries,
  keyed,
  workers,
  relay,
  acts,
  faults,
  messages,
}: Schedule): string[] {
  const { coordinators, participants, acceptors } = setup;
  const nodes = [count(coordinators, "coordinator"), count(participants, "participant")];
  if (acceptors > 0) nodes.push(count(acceptors, "acceptor"));
  return [
    nodes.join(", "),
    ...transactions.map(({ protocol: own, atMs, how, work, initiator, timeoutMs, manner }, at) => {
      const by = protocol === "mixed" ? `, ${own}` : "";
      const begins = initiator === null ? "" : `, begun by ${initiator}`;
      const limit = timeoutMs === 0 ? "" : `, within ${timeoutMs} ms`;
      return `${Math.round(atMs)} ms: transaction ${at + 1}${by}, ${how}${begins}${limit}${describeManner(manner)}: ${describeWork(work)}`;
    }),
    ...keyed.map(({ atMs, key, keyAt, isFunction, coordinator, protocol: own, timeoutMs, work }) => {
      const by = protocol === "mixed" ? `, ${own}` : "";
      const limit = timeoutMs === 0 ? "" : `, within ${timeoutMs} ms`;
      return `${Math.round(atMs)} ms: ${key === "" ? "a submit" : `the ${isFunction ? "function" : "request"} with the key ${key}`}${keyAt === undefined ? "" : ` at ${keyAt}`}, to coordinator ${coordinator + 1}${by}${limit}: ${describeWork(work)}`;
    }),
    ...clientRetries.map(
      ({ atMs, what, of }) => `${Math.round(atMs)} ms: its client ${said[what]} transaction ${of + 1}`,
    ),
    ...workers.map(describeWorker),
    ...(relay?.sentAtMs ?? []).map((atMs) => `${Math.round(atMs)} ms: R1 gets a message for its relay`),
    ...acts.map(describeAct),
    ...faults.map(describeFault),
    ...(messages ?? []).map(describeFault),
  ];
}

function describeWorker({ atMs, home, effectAt, thinkMs, does }: PlannedWorker): string {
  const what =
    does.kind === "consume"
      ? `takes messages of ${does.topic} at ${home} for ${does.consumer}, ${does.batch} at a time, in ${count(does.lanes, "lane")}`
      : `works under the lock ${does.lock} at ${home}, which it takes for ${does.keepMs} ms`;
  return `${Math.round(atMs)} ms: a process ${what}, with effects at ${effectAt} and ${thinkMs} ms between steps`;
}

function describeWork(work: SimulatedWork): string {
  return Object.entries(work)
    .map(([node, items]) => `${node} "${items.join("; ")}"`)
    .join(", ");
}

const said = { ask: "asks for the status of", retry: "sends again", cancel: "cancels" } as const;

function describeManner(manner: Manner | null): string {
  if (manner === null) return "";
  const { isHasty, isImpatient, thinkMs, statementMs, openMs, isAgain } = manner;
  const pace = isHasty ? ", all statements at once" : thinkMs > 0 ? `, with ${thinkMs} ms between statements` : "";
  const each = statementMs === 0 ? "" : `, each within ${statementMs} ms`;
  const asks = isHasty && isImpatient ? ", and the commit with them" : "";
  const open = openMs === 0 ? "" : `, open for ${openMs} ms at most`;
  return `${pace}${asks}${each}${open}${isAgain ? ", run again" : ""}`;
}

function count(number: number, what: string): string {
  return `${number} ${what}${number === 1 ? "" : "s"}`;
}
