/**
 * The guard in a branch on MariaDB or MySQL (runtime/databases/sql/guard.ts). A query with an UPDATE's tables and condition finds
 * its rows: MySQL can't keep an UPDATE from waiting, and neither server need count a row that gets the value it has.
 */

import { lockingQueryFor, type Dialect } from "../../../runtime/databases/sql/index.ts";
import { nativeReplyIn } from "../../../runtime/base/values/index.ts";
import type { Refusal } from "../../sql/refusal.ts";
import type { CallerStatement, ServerGuard } from "../sql-common/server.ts";

/** The errors of NOWAIT, in MariaDB and in MySQL. */
const LOCKED = new Set([1205, 3572]);

/** @returns null: it is an upsert on MySQL, which has no condition that finds its rows */
export function guardOf(
  write: CallerStatement,
  dialect: Dialect,
  isMysql: boolean,
  conflict: () => Refusal,
): ServerGuard | null {
  const queries = write.verb === "UPDATE" ? [{ ...write, text: lockingQueryFor(write.text, dialect) }] : [];
  if (isMysql && queries.length === 0) return null;
  const atOnce = isMysql
    ? [...queries.map((query) => ({ ...query, text: `${query.text} NOWAIT` })), write]
    : [{ ...write, text: `SET STATEMENT innodb_lock_wait_timeout = 0 FOR ${write.text}` }];
  return {
    atOnce: { statements: atOnce, results: (all) => all.slice(-1) },
    write: atOnce.at(-1),
    wouldWait: ({ errorNumber = 0, statement }) => statement !== write && LOCKED.has(errorNumber),
    waiting: {
      statements: [...queries, write],
      results: ([found, ...rest]) => {
        const hasRow = found !== undefined && nativeReplyIn(found)?.rows.some(([kind]) => kind === "row") === true;
        if (hasRow || queries.length === 0) throw conflict();
        return rest;
      },
    },
  };
}
