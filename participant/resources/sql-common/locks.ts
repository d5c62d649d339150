/** Whether FOR UPDATE at the end of a statement locks what the statement reads. Views and functions can't be looked into. */

import { Refusal } from "../../sql/refusal.ts";
import type { SqlOutline } from "./text.ts";

type Place = "with" | "columns" | "from" | "condition";

/** What stands in one pair of parentheses. */
interface Group {
  /** Where it stands in the query around it. */
  readonly place: Place;
  /** Its words outside of further parentheses, with a space before and after each. */
  words: string;
  /** The clause of its latest word. */
  clause: Place;
}

const clauses: Readonly<Record<string, Place>> = {
  SELECT: "columns",
  FROM: "from",
  UNION: "from",
  WHERE: "condition",
  GROUP: "condition",
  HAVING: "condition",
  ORDER: "condition",
  LIMIT: "condition",
};
const QUERY = /^ (SELECT|WITH|TABLE) /;
const OWN_LOCK = / FOR (NO KEY )?UPDATE /;

/**
 * What `forUpdate` means for a statement. add: FOR UPDATE at its end. none: it changes rows, or has that clause.
 * impossible: the server would take the clause, and leave rows without a lock.
 *
 * @param reachesFrom whether the clause at the end also locks what a subquery in FROM reads
 */
export function lockFor({ verb, all, outer }: SqlOutline, reachesFrom: boolean): "add" | "none" | "impossible" {
  if (!QUERY.test(` ${verb} `) || OWN_LOCK.test(outer) || changesRows(outer)) return "none";
  const isMissed: Record<Place, boolean> = {
    // Whoever locks one WITH query has chosen which.
    with: !OWN_LOCK.test(all),
    columns: !readsTables(outer),
    from: !reachesFrom,
    condition: false,
  };
  const unlocked = subqueriesIn(all).filter(({ words }) => !OWN_LOCK.test(words) && !changesRows(words));
  return unlocked.some(({ place, words }) => isMissed[place] && readsTables(words)) ? "impossible" : "add";
}

function readsTables(words: string): boolean {
  return / FROM (?!DUAL )| TABLE /.test(words);
}

function changesRows(words: string): boolean {
  const [, verb = "SELECT"] = / (SELECT|INSERT|UPDATE|DELETE|MERGE) /.exec(words) ?? [];
  return verb !== "SELECT";
}

function subqueriesIn(all: string): Group[] {
  const [around, groups]: [Group[], Group[]] = [[], []];
  let group: Group = { place: "from", words: " ", clause: "from" };
  for (const word of all.trim().split(" "))
    if (word === ")") group = around.pop() ?? group;
    else if (word === "(") {
      const isTested = group.clause === "from" && /^(IN|EXISTS|ANY|ALL) $/.test(lastWordOf(group));
      const place = group.place === "condition" || isTested ? "condition" : group.clause;
      around.push(group);
      groups.push((group = { place, words: " ", clause: place }));
    } else {
      group.words += `${word} `;
      // Functions have such words too, as in EXTRACT(YEAR FROM day).
      if (Object.hasOwn(clauses, word) && QUERY.test(group.words)) group.clause = clauses[word] ?? group.clause;
      if (group.words === " WITH ") group.clause = "with";
    }
  return groups.filter(({ words }) => QUERY.test(words));
}

function lastWordOf({ words }: Group): string {
  return words.slice(words.lastIndexOf(" ", words.length - 2) + 1);
}

export function noLock(): Refusal {
  return new Refusal(
    "STATEMENT_REFUSED",
    "forUpdate would not lock the rows that this statement reads in a WITH query, a subquery or a UNION. Write FOR UPDATE into each part that is to lock, or leave forUpdate out.",
  );
}
