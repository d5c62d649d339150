/** A rollback to a caller's savepoint must leave no message behind that was sent after that savepoint. */

import { expect, test } from "vitest";
import {
  savepointIn,
  savepointsAfter,
  type Savepoints,
} from "../../../../participant/resources/sql-common/savepoints.ts";
import { postgres } from "../../../../runtime/databases/sql/index.ts";

/** @param script statements, and `send` for a message @returns the names of the savepoints that remain */
function remainingAfter(script: string): string {
  let savepoints: Savepoints = [];
  let sent = 0;
  for (const step of script.split("; ")) {
    if (step === "send") sent += 1;
    else
      savepoints = savepointsAfter(savepoints, [savepointIn(step, postgres) ?? expect.unreachable()], {
        before: sent,
        after: sent,
      });
  }
  return savepoints.map(({ name }) => name).join();
}

test.for([
  ["SAVEPOINT a; SAVEPOINT b; SAVEPOINT c; RELEASE b", "a"],
  ["SAVEPOINT a; send; RELEASE a", ""],
  ["SAVEPOINT a; RELEASE unknown", "a"],
  ["SAVEPOINT a; SAVEPOINT b; ROLLBACK TO a", "a"],
  ["SAVEPOINT a; send; SAVEPOINT a; SAVEPOINT b; ROLLBACK TO a", "a,a"],
  ["SAVEPOINT a; SAVEPOINT b; ROLLBACK TO unknown", "a,b"],
  ["send; ROLLBACK TO unknown", ""],
  ["SAVEPOINT my_nemcon_1", "my_nemcon_1"],
] as const)("%s leaves the savepoints '%s'", ([script, names]) => {
  expect(remainingAfter(script)).toBe(names);
});

test.for([
  "SAVEPOINT a; send; SAVEPOINT b; ROLLBACK TO a",
  "SAVEPOINT a; send; SAVEPOINT a; RELEASE a; ROLLBACK TO a",
  // MariaDB takes these two for one name.
  "SAVEPOINT e; send; SAVEPOINT b; ROLLBACK TO é",
])("%s is refused", (script) => {
  expect(() => remainingAfter(script)).toThrow("would not undo");
});
