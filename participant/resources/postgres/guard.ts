/** The guard in a branch on PostgreSQL (runtime/databases/sql/guard.ts). */

import { WITHOUT_WAITING } from "../../../runtime/databases/sql/index.ts";
import { nativeReplyIn } from "../../../runtime/base/values/index.ts";
import { statement, type SqlServer } from "../sql-common/server.ts";

const BEFORE = { ...statement(WITHOUT_WAITING.before), isReused: true };
const AFTER = { ...statement(WITHOUT_WAITING.after), isReused: true };

export const guard: SqlServer["guard"] = (write, conflict) => ({
  atOnce: {
    statements: [BEFORE, write, AFTER],
    results: (all) => all.slice(1),
  },
  write,
  wouldWait: ({ code }) => WITHOUT_WAITING.sqlStates.includes(code),
  waiting: {
    statements: [write],
    results: (all) => {
      const head = all[0] && nativeReplyIn(all[0])?.head;
      // The count of a WITH is that of its last query, and not of the UPDATE in it.
      if (write.verb !== "WITH" && head?.database === "postgres" && head.tag.endsWith(" 0")) return all;
      throw conflict();
    },
  },
});
