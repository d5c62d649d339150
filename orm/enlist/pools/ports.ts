/** What `enlist` needs from each kind of pool. */

import type { DecisionLender } from "../postgres/decisions.ts";
import type { Lending } from "./lending.ts";

export interface FoundPool extends DecisionLender {
  /** The object whose methods `intercept` replaces. */
  readonly owner: object;
  /** The package of the driver, or the ORM's name for its database. */
  readonly dialect: string;
  /** Makes the pool lend stand-ins to joined requests. */
  intercept(lending: Lending): void;
}
