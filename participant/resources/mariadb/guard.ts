/**
 * The guard in a branch on MariaDB or MySQL (runtime/sql/guard.ts). MySQL's UPDATE can't be kept from waiting, so a
 * query with the same tables and condition locks its rows first.
 */

import { assignmentsAt, isSymbol, isWord, type Dialect } from "../../../runtime/sql/index.ts";
import { nativeReplyIn } from "../../../runtime/values/index.ts";
import type { Refusal } from "../../sql/refusal.ts";
import type { CallerStatement, ServerGuard } from "../sql-common/server.ts";

/** The errors of NOWAIT, in MariaDB and in MySQL. */
const LOCKED = new Set([1205, 3572]);

/** @returns null: the statement has no condition that finds its rows, as an upsert has none */
export function guardOf(write: CallerStatement, dialect: Dialect, conflict: () => Refusal): ServerGuard | null {
  if (write.verb !== "UPDATE") return null;
  const query = lockingQueryFor(write.text, dialect);
  return {
    atOnce: { statements: [{ ...write, text: `${query} NOWAIT` }, write], results: (all) => all.slice(1) },
    wouldWait: ({ errorNumber = 0, statement }) => statement !== write && LOCKED.has(errorNumber),
    waiting: {
      statements: [{ ...write, text: query }, write],
      results: ([found, ...rest]) => {
        if (found && nativeReplyIn(found)?.rows.some(([kind]) => kind === "row")) throw conflict();
        return rest;
      },
    },
  };
}

/** The query has the UPDATE's parameters in their order, since the values of a prepared statement come in one block. */
function lockingQueryFor(update: string, dialect: Dialect): string {
  const tokens = dialect.tokensOf(update);
  const startOf = (at: number): number => tokens[at]?.start ?? update.length;
  const tables = tokens.findIndex((token) => !isWord(token, "UPDATE", "LOW_PRIORITY", "IGNORE"));
  const set = tokens.findIndex((token) => isWord(token, "SET"));
  const { items, end } = assignmentsAt(tokens, set + 1);
  const unused = items.flat().flatMap(({ kind }, at) => (kind === "parameter" ? `? AS nemcon_${at}` : []));
  const values = unused.length === 0 ? "" : `, (SELECT ${unused.join(", ")}) nemcon_values`;
  const condition = update.slice(startOf(end), startOf(tokens.findIndex((token) => isSymbol(token, ";"))));
  return `SELECT 1 FROM ${update.slice(startOf(tables), startOf(set))}${values} ${condition}\nFOR UPDATE`;
}
