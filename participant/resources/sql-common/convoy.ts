/** The statements of several transactions in one branch (coordinator/convoys/convoys.ts). After a no vote each runs by itself. */

import { assert } from "../../../protocols/index.ts";
import { Refusal } from "../../sql/refusal.ts";
import type { BranchFailure } from "../external/resource.ts";
import { isCallers, type CallerStatement, type ServerStatement, type ServerWork, type SqlServer } from "./server.ts";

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
  const unfit = given.find(({ verb, changesSession, native }) => changesSession || native || !VERBS.has(verb));
  if (unfit !== undefined) throw noConvoy(`a member's ${unfit.verb} could affect the other members`);
  const left = [...given];
  const statements: ServerStatement[] = [];
  let previous: readonly CallerStatement[] | null = null;
  for (const own of counts.map((count) => left.splice(0, count))) {
    const [first, ...rest] = own;
    if (first === undefined) continue;
    if (previous !== null) statements.push(...convoy.between(previous, first));
    statements.push({ ...first, isFirstOfMember: true }, ...rest);
    previous = own;
  }
  assert(left.length === 0, "each statement of a convoy is a member's");
  statements.push(...convoy.obstacles());
  return {
    statements,
    beforeBegin: convoy.beforeBegin?.(),
    afterPrepare: convoy.lateObstacles,
    results: (all) => {
      const checks = [all[statements.length - 1], ...(convoy.lateObstacles === undefined ? [] : [all.at(-1)])];
      const obstacle = checks.flatMap((check) => check?.rows.flat())[0];
      if (obstacle !== undefined) throw noConvoy(String(obstacle));
      const results = all.slice(0, statements.length).filter((_, at) => isCallers(statements[at] as ServerStatement));
      assert(results.length === given.length, "a convoy has one result for each statement of its members");
      return results;
    },
  };
}

export function noConvoy(why: string): Refusal {
  return new Refusal("STATEMENT_REFUSED", `The convoy was refused: ${why}.`);
}
