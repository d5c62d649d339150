/** What a text of PostgreSQL's SQL means for its connection's transaction. */

import { factsOf, postgres } from "../../../../runtime/databases/sql/index.ts";
import { meaningOfFacts } from "../../core/meaning.ts";
import type { StatementMeaning } from "../../core/ports.ts";

export function meaningOf(text: string): StatementMeaning {
  const facts = factsOf(text, postgres);
  if (facts.verbs.length < 2 || facts.controls.length === 0) return meaningOfFacts(facts);
  return {
    kind: "refused",
    why: "Transaction control among several statements in one text is refused in a joined request. Send each one alone.",
  };
}
