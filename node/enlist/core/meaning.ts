/** What a text means for its connection's transaction, as far as all dialects agree. */

import type { StatementFacts } from "../../../runtime/databases/sql/index.ts";
import type { DriverStatement, StatementMeaning } from "./ports.ts";

/** @param isReadOnly the access mode of a transaction whose text names none */
export function meaningOfFacts({ controls, verbs, isQuery }: StatementFacts, isReadOnly = false): StatementMeaning {
  const [control] = controls;
  if (control === undefined || verbs.length > 1) return { kind: isQuery ? "read" : "write" };
  if (control.kind === "other") return { kind: "refused", why: `${control.words} is refused in a joined request.` };
  return "isolation" in control ? { ...control, isReadOnly: control.isReadOnly ?? isReadOnly } : { kind: control.kind };
}

/** A query counts if it calls a function that is not known to only read. */
export function mayChangeData(statement: DriverStatement): boolean {
  const { isQuery, calls } = statement.facts;
  if (isQuery) return calls.some((name) => name !== "set_config" && !/^pg_(try_)?advisory_/.test(name));
  return writesByItsWords(statement);
}

/** Functions are not looked into. */
export function writesByItsWords({ meaning: { kind }, facts: { verbs, isQuery } }: DriverStatement): boolean {
  return (
    !isQuery && (kind === "write" || kind === "refused") && !verbs.every((verb) => /^(SET|RESET|LOCK)$/.test(verb))
  );
}
