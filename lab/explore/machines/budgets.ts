/** Makes a model to explore from the options of a command line. */

import type { ProtocolName } from "../../../protocols/index.ts";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import { modelOf, type FaultBudgets, type Model } from "./model.ts";

/** How often something may happen; `any`: without limit. */
export type Budget = number | "any";

/** The options of a command line. Where one is absent, the defaults of `withinBudgets` and `modelOf` hold. */
export interface Budgets {
  readonly participants?: number;
  readonly acceptors?: number;
  readonly coordinators?: number;
  readonly rounds?: number;
  readonly crashes?: number;
  readonly losses?: Budget;
  readonly duplicates?: Budget;
  readonly suspicions?: number;
  readonly timers?: Budget;
  /** The participants did the work before the commit. */
  readonly enlisted?: true;
  /** The participants have external databases. */
  readonly external?: true;
  /** The participants have external databases, and any of the databases may be unable to prepare. */
  readonly lastResource?: true;
}

/**
 * The default number of timers where messages are counted: each message that a timer sends again is one more to
 * explore.
 */
export const COUNTED_TIMERS = 2;

/**
 * @param changes what command lines have no options for
 * @throws NemconError USAGE
 */
export function withinBudgets(protocol: ProtocolName, budgets: Budgets, changes: Partial<Model> = {}): Model {
  const { participants, acceptors, coordinators, rounds, enlisted, external, lastResource } = budgets;
  return modelOf(protocol, {
    ...changes,
    ...(participants !== undefined && { participants }),
    ...(acceptors !== undefined && { acceptors }),
    ...(coordinators !== undefined && { coordinators }),
    ...(rounds !== undefined && { rounds }),
    ...(enlisted === true && { oneShot: false }),
    ...(external === true && { isExternal: true }),
    ...(lastResource === true && { isExternal: true, votes: ["yes", "no", "read-only", "last"] }),
    faults: faultsOf(budgets),
  });
}

function faultsOf(budgets: Budgets): FaultBudgets {
  const { crashes = 1, suspicions = 0 } = budgets;
  const isCounted = budgets.losses !== undefined || budgets.duplicates !== undefined;
  const { losses = isCounted ? 0 : "any", duplicates = isCounted ? 0 : "any" } = budgets;
  if ((losses === "any") !== (duplicates === "any"))
    throw new NemconError(
      "USAGE",
      "--losses and --duplicates: where any number of messages may be lost, any may come twice.",
    );
  const { timers = losses === "any" ? "any" : COUNTED_TIMERS } = budgets;
  return {
    crashes,
    suspicions,
    losses: limitOf(losses),
    duplicates: limitOf(duplicates),
    timers: limitOf(timers),
  };
}

function limitOf(budget: Budget): number | null {
  return budget === "any" ? null : budget;
}
