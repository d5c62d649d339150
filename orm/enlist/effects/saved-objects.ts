/**
 * An ORM's object believes that its changes are saved, also after its run of `transact` has aborted. If it was loaded before
 * that run, the next one would send nothing for it. So a rerun has to save the same fields again, or reload the object.
 */

import type { TransactionScope } from "../core/scope-ports.ts";
import type { SavedObject } from "../core/effect-ports.ts";

/** @param earlier what the aborted runs have saved @throws NemconError INVALID_REQUEST */
export function checkSavedAgain(earlier: readonly SavedObject[], scope: TransactionScope): void {
  const again = Map.groupBy(scope.savedObjects, ({ object }) => object);
  for (const { object, model, fields, isReloaded } of earlier) {
    const lost = fields.find((field) => again.get(object)?.some((each) => each.fields.includes(field)) !== true);
    if (lost !== undefined && !isReloaded())
      throw scope.refuse(
        `The work has run again, and has not saved ${model}.${lost} again. That object was loaded before the transaction, and still has the value of the aborted run. Load or reload it within the work.`,
      );
  }
}
