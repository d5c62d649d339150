/** The changes of an interactive branch so far, put back on the work connection before its next statements. */

import { Refusal } from "../../../sql/refusal.ts";
import { counted, writeImages } from "../rows/images.ts";
import type { Changes } from "../rows/redo.ts";
import { BARE_PREFIX } from "../rows/rows.ts";
import { failureOf } from "../statements/failure.ts";
import type { WorkConnection } from "./connection.ts";

/** @throws Refusal where another program has changed the schema under the branch, or has taken one of its unique values */
export function replay(work: WorkConnection, changes: Changes): void {
  const { schema } = work;
  for (const [id, signature] of changes.signatures)
    if (schema.tables.get(id)?.signature !== signature || schema.tables.get(id)?.refusal !== null)
      throw new Refusal("RESOURCE_FAILED", `The table ${id} was migrated while the transaction was open. Begin again.`);
  if (changes.rows.length === 0) return;
  try {
    counted(work.bare, schema, () => writeImages(work.bare, schema, [changes]));
  } catch (error) {
    const { reason, detail } = failureOf(error);
    if (reason !== "CONSTRAINT") throw error;
    throw new Refusal(
      "CONFLICT",
      `Someone outside nemcon wrote to what the transaction has locked: ${detail.replaceAll(BARE_PREFIX, "")}. Begin again.`,
    );
  }
}
