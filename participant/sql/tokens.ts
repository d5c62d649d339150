/** SQL as tokens, by SQLite's own rules: what a statement says without asking SQLite to run it. */

import { isSymbol, isWord, sqlite, type Token } from "../../runtime/sql/index.ts";

export { isSymbol, isWord, nameOf, type Token } from "../../runtime/sql/index.ts";
export const { tokensOf } = sqlite;

/** How deep each token lies in parentheses and CASE … END; an opening one lies outside, a closing one too. */
export function depthsOf(tokens: readonly Token[]): number[] {
  let depth = 0;
  return tokens.map((token) => {
    if (isSymbol(token, ")") || isWord(token, "END")) depth -= 1;
    const here = depth;
    if (isSymbol(token, "(") || isWord(token, "CASE")) depth += 1;
    return here;
  });
}

/** A name for use in SQL. */
export function quoteName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}
