/** All planted bugs, and the function that plants one. */

import { NemconError } from "../../runtime/base/errors/index.ts";
import type { Protocols } from "../simulate/capabilities.ts";
import type { RunOptions } from "../simulate/run.ts";
import { bugsBeside } from "./beside.ts";
import type { Bug } from "./bug.ts";
import { byHandBugs } from "./by-hand.ts";
import { withMachines, wrapped } from "./machines.ts";
import { overlapBugs } from "./overlaps.ts";
import { paxosBugs } from "./paxos-commit.ts";
import { tableBugs } from "./tables.ts";
import { threePhaseBugs } from "./three-phase.ts";
import { convoyBugs } from "./convoys.ts";
import { ticketBugs } from "./tickets.ts";
import { twoPhaseBugs } from "./two-phase.ts";
import { withinBudgets, type Budgets } from "../explore/machines/budgets.ts";
import type { Model } from "../explore/machines/model.ts";

export const bugs: readonly Bug[] = [
  ...twoPhaseBugs,
  ...threePhaseBugs,
  ...paxosBugs,
  ...byHandBugs,
  ...bugsBeside,
  ...tableBugs,
  ...ticketBugs,
  ...overlapBugs,
  ...convoyBugs,
];

/** @throws NemconError USAGE where no bug has this name */
export function bugNamed(name: string): Bug {
  const bug = bugs.find((each) => each.name === name);
  if (bug === undefined)
    throw new NemconError(
      "USAGE",
      `No bug is called "${name}". There are: ${bugs.map((each) => each.name).join(", ")}.`,
    );
  return bug;
}

/**
 * Calls `run` while the bug is planted.
 *
 * @param protocol the protocol of the run; in mixed runs, the bug affects the transactions that have the bug's protocol
 * @throws NemconError USAGE where no bug has this name, or it belongs to another protocol
 */
export function withBug<T>(name: string, protocol: Protocols, run: (options: RunOptions) => Promise<T>): Promise<T> {
  const bug = bugNamed(name);
  if (protocol !== "mixed" && bug.protocol !== protocol)
    throw new NemconError("USAGE", `"${name}" is a bug of ${bug.protocol}, and not of ${protocol}.`);
  const { machines = {}, ports } = bug;
  return withMachines(bug.protocol, machines, () => run(ports === undefined ? {} : { planted: ports }));
}

/**
 * @param budgets replace the bug's own ones
 * @throws NemconError USAGE where the bug is not in the state machines
 */
export function plantedModel({ name, protocol, machines, explored = {} }: Bug, budgets: Budgets = {}): Model {
  if (machines === undefined)
    throw new NemconError(
      "USAGE",
      `"${name}" is not in the machines, but in what they stand on, and that is not explored: nemcon simulate --bug ${name}.`,
    );
  const { votes, ...own } = explored;
  const changes = { machines: wrapped(protocol, machines), ...(votes !== undefined && { votes }) };
  return withinBudgets(protocol, { ...own, ...budgets }, changes);
}
