/** Turns the options of `nemcon explore --protocol` into a model to explore. */

import { InvalidArgumentError } from "commander";
import { loadBugs, withinBudgets, type Budget, type Budgets, type Bug, type Model } from "../../lab/index.ts";
import { protocols, type ProtocolName } from "../../protocols/index.ts";
import { between } from "../arguments.ts";
import { usage } from "../../runtime/base/errors/index.ts";
import type { Json } from "../../runtime/api/index.ts";
import { counted } from "../output.ts";

export const machineOptions: readonly (keyof Budgets)[] = [
  "participants",
  "coordinators",
  "rounds",
  "crashes",
  "losses",
  "duplicates",
  "suspicions",
  "timers",
  "enlisted",
  "external",
  "lastResource",
];

export const LARGEST_PARTICIPANTS = 8;
export const LARGEST_COORDINATORS = 3;
/** A state stores each budget in one byte. */
export const LARGEST_BUDGET = 255;

const budget = between(0, LARGEST_BUDGET);

export function budgetOrAny(text: string): Budget {
  if (text === "any") return text;
  try {
    return budget(text);
  } catch {
    throw new InvalidArgumentError(`It is neither "any" nor a whole number from 0 to ${LARGEST_BUDGET}.`);
  }
}

/**
 * @param bug a planted one; null: the machines as they ship
 * @throws NemconError USAGE
 */
export async function machinesOf(protocol: ProtocolName, bug: Bug | null, options: Budgets): Promise<Model> {
  const { acceptors, coordinators } = options;
  const hasAcceptors = protocols[protocol].acceptor !== null;
  if (!hasAcceptors && acceptors !== undefined) throw usage(`--acceptors: ${protocol} uses no acceptors.`);
  if (!hasAcceptors && coordinators !== undefined && coordinators > 1)
    throw usage(`--coordinators: only with acceptors can another coordinator finish a transaction.`);
  if (options.external === true && protocols[protocol].needsSharedLog)
    throw usage(`--external: participants with an external database refuse ${protocol}.`);
  if (options.lastResource === true && !protocols[protocol].lastResource)
    throw usage(`--last-resource: under ${protocol} every database has to prepare.`);
  return bug === null ? withinBudgets(protocol, options) : (await loadBugs()).plantedModel(bug, options);
}

/** Describes the nodes and the budgets of a model in words. */
export function budgetWords({ participants, acceptors, coordinators, rounds, faults }: Model): string {
  const { crashes, losses, duplicates, suspicions, timers } = faults;
  const nodes = [
    counted(participants, "participant"),
    ...(acceptors > 0 ? [counted(acceptors, "acceptor")] : []),
    ...(coordinators > 1 ? [counted(coordinators, "coordinator")] : []),
  ];
  const happenings = [
    counted(crashes, "crash", "crashes"),
    losses === null
      ? "any losses and copies"
      : `${counted(losses, "loss", "losses")}, ${counted(duplicates ?? 0, "copy", "copies")}`,
    ...(suspicions > 0 ? [counted(suspicions, "false suspicion")] : []),
    timers === null ? "any timers" : counted(timers, "timer"),
  ];
  return `${nodes.join(", ")}; ${happenings.join(", ")}; no ballot or election above ${rounds}`;
}

export function budgetsOf({ participants, acceptors, coordinators, rounds, oneShot, faults }: Model): Json {
  const any = (budget: number | null): Budget => budget ?? "any";
  return {
    participants,
    acceptors,
    coordinators,
    rounds,
    oneShot,
    crashes: faults.crashes,
    losses: any(faults.losses),
    duplicates: any(faults.duplicates),
    suspicions: faults.suspicions,
    timers: any(faults.timers),
  };
}
