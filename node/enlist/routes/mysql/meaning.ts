/** What a text of MySQL's SQL means for its connection's transaction. The participant refuses what it can't prepare. */

import type { StatementFacts } from "../../../../runtime/databases/sql/index.ts";
import { meaningOfFacts } from "../../core/meaning.ts";
import type { StatementMeaning } from "../../core/ports.ts";

/** @param isReadOnly the access mode of a transaction whose text names none */
export function mysqlMeaningOf(facts: StatementFacts, isReadOnly = false): StatementMeaning {
  if (facts.verbs.length > 1)
    return refused("Several statements in one text (multipleStatements) are", "Send each one alone.");
  if (facts.calls.includes("get_lock")) return refused("GET_LOCK is", "Lock a row with FOR UPDATE.");
  return meaningOfFacts(facts, isReadOnly);
}

/** @param what ends with its verb */
export function refused(what: string, remedy = ""): StatementMeaning {
  return { kind: "refused", why: `${what} refused on the branch route. ${remedy}`.trimEnd() };
}
