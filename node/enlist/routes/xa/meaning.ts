/** What a text of MySQL's SQL means in a part (docs/internals/packages.md#what-a-handler-may-send). */

import type { StatementFacts, Token } from "../../../../runtime/databases/sql/index.ts";
import { meaningOfFacts } from "../../core/meaning.ts";
import type { StatementMeaning } from "../../core/ports.ts";

const VERBS = /^(SELECT|WITH|VALUES|TABLE|INSERT|REPLACE|UPDATE|DELETE|CALL|DO|SHOW|DESCRIBE|DESC|EXPLAIN)$/;
const SESSION_LOCKS: ReadonlySet<string> = new Set(["get_lock", "release_lock", "release_all_locks"]);

export function xaMeaningOf(facts: StatementFacts, tokens: () => readonly Token[]): StatementMeaning {
  if (facts.verbs.length > 1) return refused("A text with several statements", "Send each one alone.");
  const lock = facts.calls.find((name) => SESSION_LOCKS.has(name));
  if (lock !== undefined) return refused(lock.toUpperCase(), "Lock a row with FOR UPDATE.");
  const meaning = meaningOfFacts(facts);
  if (meaning.kind === "characteristics" && meaning.isReadOnly)
    return refused("SET TRANSACTION READ ONLY", "Send START TRANSACTION READ ONLY.");
  if (facts.controls.length > 0 || VERBS.test(facts.verb)) return meaning;
  const verb = tokens().find(({ kind }) => kind === "word")?.value ?? "An empty text";
  return refused(facts.verb === "" ? `${verb} in a comment` : verb, "Send it in a request without a ticket.");
}

function refused(what: string, remedy: string): StatementMeaning {
  return { kind: "refused", why: `${what} is refused in a joined request on MySQL. ${remedy}` };
}
