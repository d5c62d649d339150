/** SQL as tokens, by SQLite's own rules: what a statement says without asking SQLite to run it. */

import { isSymbol, isWord, nameOf, sqlite, type Token } from "../../runtime/databases/sql/index.ts";

export { isSymbol, isWord, nameOf, type Token } from "../../runtime/databases/sql/index.ts";
export const { tokensOf } = sqlite;

/** How deep each token lies in parentheses; an opening one lies outside, a closing one too. */
export function depthsOf(tokens: readonly Token[]): number[] {
  let depth = 0;
  return tokens.map((token) => {
    if (isSymbol(token, ")")) depth -= 1;
    const here = depth;
    if (isSymbol(token, "(")) depth += 1;
    return here;
  });
}

/** A name for use in SQL. */
export function quoteName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

/** SQLite reads these words as values, even if a column has the same name. */
const LITERALS = ["NULL", "CURRENT_DATE", "CURRENT_TIME", "CURRENT_TIMESTAMP"];

/** The name that a token has within an expression, in lower case; null: the token is no name there. */
export function columnNameOf(token: Token | undefined): string | null {
  return isWord(token, ...LITERALS) ? null : nameOf(token);
}

/** What SQLite calls a rowid, unless a column has that name. */
export const ROWID_NAMES: ReadonlySet<string> = new Set(["rowid", "_rowid_", "oid"]);

/** A text for use in SQL. */
export function quoteText(text: string): string {
  return `'${text.replaceAll("'", "''")}'`;
}

/** Everything in the tokens that may be a name, in lower case. SQLite also takes a string for a name. */
export function namesIn(tokens: readonly Token[]): Set<string> {
  return new Set(
    tokens.flatMap((token) => nameOf(token) ?? (token.kind === "string" ? token.value.toLowerCase() : [])),
  );
}

/** The tokens as SQL again, without comments. */
export function sqlOf(tokens: readonly Token[]): string {
  return tokens.map((token) => token.text).join(" ");
}
