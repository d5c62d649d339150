/** What a text means for its connection's transaction, as far as all dialects agree. */

import type { StatementFacts } from "../../../runtime/sql/index.ts";
import { propertyOf } from "../../properties.ts";
import type { StatementMeaning } from "./ports.ts";

/** @param isReadOnly the access mode of a transaction whose text names none */
export function meaningOfFacts({ controls, verbs, isQuery }: StatementFacts, isReadOnly = false): StatementMeaning {
  const [control] = controls;
  if (control === undefined || verbs.length > 1) return { kind: isQuery ? "read" : "write" };
  if (control.kind === "other") return { kind: "refused", why: `${control.words} is refused in a joined request.` };
  return "isolation" in control ? { ...control, isReadOnly: control.isReadOnly ?? isReadOnly } : { kind: control.kind };
}

/** @param result as node-postgres or SQLite gives it. MySQL's packets are not read */
export function mayHaveChanged({ verbs, isQuery, calls }: StatementFacts, result: unknown): boolean {
  if (isQuery) return calls.some((name) => name !== "set_config" && !/^pg_(try_)?advisory_/.test(name));
  const hasNoRows = (propertyOf(result, "rowCount") ?? propertyOf(result, "changes")) === 0;
  return !verbs.every((verb) => /^(SET|RESET|LOCK)$/.test(verb) || (hasNoRows && /^(UPDATE|DELETE)$/.test(verb)));
}
