/** Which statements of several parties in one branch keep their meaning. A and B are holders, and C is the caller. */

import { expect, test } from "vitest";
import { CALLER, SharedBranch } from "../../../coordinator/transactions/tickets/shared-branch.ts";

/** @returns the step that aborts the transaction */
function refusedIn(steps: string): string | undefined {
  const branch = new SharedBranch();
  return steps.split(" | ").find((step) => {
    const operation = { kind: "sql", statement: step.slice(2), parameters: [], expectRows: null } as const;
    return branch.add(step.startsWith("C") ? CALLER : step.charAt(0), [operation]) !== null;
  });
}

test.for([
  "A SAVEPOINT s | B INSERT | A /* a /* b */ c */ rollback work to savepoint s;",
  "A SAVEPOINT s | B SAVEPOINT s | A # note\nROLLBACK TO s",
  "A SAVEPOINT s | B INSERT | A SAVEPOINT s | A RELEASE s | A ROLLBACK TO s",
  "A SAVEPOINT s | B INSERT | A SAVEPOINT t | A SAVEPOINT s | A ROLLBACK TO t | A ROLLBACK TO s",
  "A SET LOCAL search_path = a | C INSERT",
  "A SELECT set_config('app.tenant', '1', true) | B SELECT set_config('app.tenant', '2', true) | A INSERT",
  "A SET LOCAL ROLE a | C SET LOCAL ROLE c | A INSERT",
  "A SET LOCAL ROLE a | B SAVEPOINT s | B SET LOCAL ROLE b | B ROLLBACK TO s | B INSERT",
  "A INSERT | B INSERT | A SELECT 1 | A SELECT LAST_INSERT_ID()",
  "A UPDATE | B UPDATE | A SELECT changes()",
])("the last step aborts: %j", (steps) => expect(refusedIn(steps)).toBe(steps.split(" | ").at(-1)));

test.for([
  "B INSERT | A SAVEPOINT S | A INSERT | A ROLLBACK TO s /* why */ ; | A ROLLBACK TO s",
  "A SAVEPOINT s | B INSERT | A RELEASE s",
  "A SET LOCAL ROLE a | A INSERT | B SET LOCAL ROLE b | B INSERT | B SET LOCAL ROLE NONE | C INSERT",
  "A SET LOCAL ROLE a | B SET LOCAL ROLE a | A INSERT",
  "C SET LOCAL ROLE c | A SET LOCAL lock_timeout = 1 | B INSERT",
  "A INSERT | B SELECT 1 | A SELECT lastval()",
])("nothing aborts: %j", (steps) => expect(refusedIn(steps)).toBeUndefined());
