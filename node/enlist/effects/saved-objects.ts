/**
 * An ORM's object believes that its changes are saved, also after its run of `transact` has aborted, so the next run would
 * send nothing for it. It gets its earlier values back. That also undoes a change from before the transaction, which the
 * work does not make again. So a rerun that saves the object has to save the same fields.
 */

import type { SavedObject } from "../core/effect-ports.ts";
import type { EffectScope } from "../core/scope-ports.ts";

/** @param earlier what the aborted runs have saved @throws NemconError INVALID_REQUEST */
export function checkSavedAgain(earlier: readonly SavedObject[], scope: EffectScope): void {
  const again = Map.groupBy(scope.savedObjects, ({ object }) => object);
  for (const { object, model, fields } of earlier) {
    const saves = again.get(object) ?? [];
    const lost = fields.find((field) => !saves.some((each) => each.fields.includes(field)));
    if (lost !== undefined && saves[0]?.isRewound === true)
      throw scope.refuse(
        `The work has run again, and has not saved ${model}.${lost} again. That object is older than the transaction. Load it and change it within the work.`,
      );
  }
}
