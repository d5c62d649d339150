/** Reads and adds the locking clauses in statements of MariaDB and MySQL. */

import { assignmentsAt } from "./assignments.ts";
import { withNamesQuoted } from "./names.ts";
import { isSymbol, isWord, nameOf, type Dialect, type Token } from "./tokens.ts";

/**
 * A query that locks the rows of an UPDATE. It has the UPDATE's parameters in their order, since the values of a prepared
 * statement come in one block.
 */
export function lockingQueryFor(update: string, dialect: Dialect): string {
  const tokens = withNamesQuoted(dialect.tokensOf(update), dialect);
  const startOf = (at: number): number => tokens[at]?.start ?? update.length;
  const tables = tokens.findIndex((token) => !isWord(token, "UPDATE", "LOW_PRIORITY", "IGNORE"));
  const set = tokens.findIndex((token) => isWord(token, "SET"));
  const { items, end } = assignmentsAt(tokens, set + 1);
  const unused = items.flat().flatMap(({ kind, text }, at) => (kind === "parameter" ? `${text} AS nemcon_${at}` : []));
  const values = unused.length === 0 ? "" : `, (SELECT ${unused.join(", ")}) nemcon_values`;
  const condition = update.slice(startOf(end), startOf(tokens.findIndex((token) => isSymbol(token, ";"))));
  return `SELECT 1 FROM ${update.slice(startOf(tables), startOf(set))}${values} ${condition}\nFOR UPDATE`;
}

interface QueryBlock {
  readsTable: boolean;
  isQuery: boolean;
  isLocking: boolean;
  /** The server refuses to lock its own tables. */
  isCatalog: boolean;
}

/**
 * Gives a shared lock to each query block that reads a table without one. A locking clause reaches only its own block.
 *
 * @returns null: it has a set operation, whose blocks have no place for the clause
 */
export function withSharedLocks(query: string, dialect: Dialect): string | null {
  const tokens = withNamesQuoted(dialect.tokensOf(query), dialect).filter((token) => !isSymbol(token, ";"));
  const open = [newBlock()];
  const ends: number[] = [];
  const close = (last: Token | undefined): void => {
    const block = open.pop();
    if (last && block?.isQuery && block.readsTable && !block.isLocking && !block.isCatalog)
      ends.push(last.start + last.text.length);
  };
  for (const [at, token] of tokens.entries()) {
    const block = open.at(-1) ?? newBlock();
    if (isSymbol(token, "(")) open.push(newBlock());
    else if (isSymbol(token, ")")) close(tokens[at - 1]);
    block.isQuery ||= isWord(token, "SELECT", "TABLE");
    block.readsTable ||= isWord(token, "FROM", "TABLE");
    block.isLocking ||= isWord(token, "UPDATE", "SHARE") && isWord(tokens[at - 1], "FOR", "IN");
    block.isCatalog ||= nameOf(token) === "information_schema";
  }
  close(tokens.at(-1));
  if (ends.length > 0 && tokens.some((token) => isWord(token, "UNION", "EXCEPT", "INTERSECT"))) return null;
  return [0, ...ends].map((from, at) => query.slice(from, ends[at])).join(" LOCK IN SHARE MODE");
}

function newBlock(): QueryBlock {
  return { readsTable: false, isQuery: false, isLocking: false, isCatalog: false };
}

/** A statement, or what stands in one pair of parentheses. */
interface Group {
  isQuery: boolean;
  /** Whether a comma or a JOIN leads to a further table. */
  isInTables: boolean;
  isJoin: boolean;
}

const AFTER_TABLES = ["WHERE", "GROUP", "HAVING", "WINDOW", "ORDER", "LIMIT", "INTO", "OF"];

/** Whether a query block reads several tables and has a locking clause with OF, which may leave some without a lock. */
export function locksJoinByName(query: string, dialect: Dialect): boolean {
  const tokens = withNamesQuoted(dialect.tokensOf(query), dialect);
  const around: Group[] = [];
  let group: Group = { isQuery: false, isInTables: false, isJoin: false };
  for (const [at, token] of tokens.entries()) {
    const before = tokens[at - 1];
    // An index hint has FOR JOIN, FOR ORDER BY or FOR GROUP BY.
    if (isWord(before, "FOR")) continue;
    if (isWord(token, "OF") && isWord(before, "UPDATE", "SHARE") && group.isJoin) return true;
    if (isSymbol(token, "(")) {
      const isTable = isJoiner(before) || isWord(before, "FROM") || (isSymbol(before, "(") && !group.isQuery);
      around.push(group);
      group = { isQuery: false, isInTables: group.isInTables && isTable, isJoin: false };
    } else if (isSymbol(token, ")")) {
      const inner = group;
      group = around.pop() ?? inner;
      const holdsTables = inner.isInTables && !inner.isQuery;
      // A locking clause after parentheses belongs to the query within them.
      const holdsWholeQuery = !group.isQuery && !group.isInTables;
      group.isJoin ||= inner.isJoin && (holdsTables || holdsWholeQuery);
    } else if (isWord(token, "SELECT")) group = { isQuery: true, isInTables: false, isJoin: false };
    else if (isWord(token, "FROM")) group.isInTables = group.isQuery;
    else if (isWord(token, ...AFTER_TABLES)) group.isInTables = false;
    else group.isJoin ||= group.isInTables && isJoiner(token);
  }
  return false;
}

function isJoiner(token: Token | undefined): boolean {
  return isSymbol(token, ",") || isWord(token, "JOIN", "STRAIGHT_JOIN");
}
