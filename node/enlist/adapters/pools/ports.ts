/** What `enlist` needs from each kind of pool. */

import type { Lender } from "../../core/ports.ts";
import type { DecisionLender } from "../../routes/postgres/decisions.ts";
import type { Lending } from "./lending.ts";

export interface FoundPool extends Lender, DecisionLender {
  /** The object whose methods `intercept` replaces. */
  readonly owner: object;
  /** The package of the driver, or the ORM's name for its database. */
  readonly dialect: string;
  /** Makes the pool lend stand-ins to joined requests. */
  intercept(lending: Lending): void;
}

/** @param most a pool's setting, which may be a text from the environment. Pools take 0 for no limit */
export function sizeOf(most: unknown): number {
  return Number(most) > 0 ? Number(most) : Number.POSITIVE_INFINITY;
}
