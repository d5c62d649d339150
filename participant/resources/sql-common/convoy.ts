/** The statements of several transactions in one branch (coordinator/convoys/convoys.ts). After a no vote each runs by itself. */

import { Refusal } from "../../sql/refusal.ts";
import type { BranchFailure } from "../external/resource.ts";
import type { CallerStatement, ServerWork, SqlServer } from "./server.ts";

/** Other statements can change what the following ones mean, such as SET CONSTRAINTS, or a procedure's variables. */
const VERBS = new Set(["SELECT", "INSERT", "UPDATE", "DELETE", "MERGE", "REPLACE", "WITH", "VALUES"]);

export const SLOW_CONVOY: BranchFailure = { reason: "TIMEOUT", detail: "The convoy took too long." };

/** How much longer than `times.convoyMs` a convoy may run for each member, in milliseconds. */
export const MEMBER_MS = 2;

export function plainWork(statements: readonly CallerStatement[]): ServerWork {
  return { statements, results: (all) => all };
}

/** @param counts how many of the statements are each member's @throws Refusal */
export function convoyWork(
  { convoy }: SqlServer,
  given: readonly CallerStatement[],
  counts: readonly number[],
): ServerWork {
  const unfit = given.find(({ verb, changesSession }) => changesSession || !VERBS.has(verb));
  if (unfit !== undefined) throw noConvoy(`a member's ${unfit.verb} could affect the other members`);
  const left = [...given];
  const statements = counts.flatMap((count, at) => {
    const own = left.splice(0, count).map((each, place) => (place === 0 ? { ...each, isFirstOfMember: true } : each));
    return [...(at === 0 ? [] : convoy.between(own)), ...own];
  });
  return {
    statements: [...statements, convoy.obstacle()],
    results: (all) => {
      const why = all[statements.length]?.rows[0]?.[0];
      if (why !== undefined) throw noConvoy(String(why));
      return all.filter((_, at) => "verb" in (statements[at] ?? {}));
    },
  };
}

function noConvoy(why: string): Refusal {
  return new Refusal("STATEMENT_REFUSED", `The convoy was refused: ${why}.`);
}
