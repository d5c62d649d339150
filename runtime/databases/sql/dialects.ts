/** The lexical rules of PostgreSQL, of MariaDB and MySQL, and of SQLite. */

import { Dialect, type Token, type TokenRule } from "./tokens.ts";

const WORD: TokenRule = { kind: "word", pattern: String.raw`[A-Za-z_\u0080-\uffff][\w$\u0080-\uffff]*` };
const DIGITS: TokenRule = { kind: "number", pattern: String.raw`\d+` };
/** The servers take all other spaces of Unicode for letters. */
const SPACE = String.raw`[ \t\n\r\f\v]+`;
const BLOCK_COMMENT = String.raw`/\*[^]*?(?:\*/|$)`;

export const postgres = new Dialect("postgres", [
  { kind: "space", pattern: String.raw`${SPACE}|--[^\n\r]*` },
  { kind: "space", pattern: String.raw`/\*`, endOf: endOfNestedComment },
  quotedBy("[eE]'", "string", true),
  quotedBy("'", "string", false),
  quotedBy('"', "quoted", false),
  { kind: "string", pattern: String.raw`\$(?:[A-Za-z_\u0080-\uffff][\w\u0080-\uffff]*)?\$`, endOf: endOfDollarQuote },
  WORD,
  DIGITS,
  // The colon of a slice, as in list[1:n], follows a word or a number.
  { kind: "parameter", pattern: String.raw`\$\d+|\?|(?<!\w):[A-Za-z_]\w*` },
  { kind: "symbol", pattern: "::|[^]" },
]);

export const sqlite = new Dialect("sqlite", [
  { kind: "space", pattern: String.raw`\s+|--[^\n]*|${BLOCK_COMMENT}` },
  { kind: "blob", pattern: "[xX]'[0-9a-fA-F]*'" },
  { kind: "string", pattern: "'(?:[^']|'')*'" },
  { kind: "quoted", pattern: String.raw`"(?:[^"]|"")*"|\x60(?:[^\x60]|\x60\x60)*\x60|\[[^\]]*\]` },
  {
    kind: "number",
    pattern: String.raw`0[xX][0-9a-fA-F_]+|(?:\d[\d_]*(?:\.[\d_]*)?|\.\d[\d_]*)(?:[eE][+-]?\d[\d_]*)?`,
  },
  { kind: "parameter", pattern: String.raw`\?\d*|[:@$#][\w$\u0080-\uffff]+(?:::[\w$]+)*(?:\([^)\s]*\)?)?` },
  WORD,
  // A bracket that is never closed takes the rest, or each further one would search it again.
  { kind: "symbol", pattern: String.raw`\[[^]*|\|\||->>?|<[=<>]|>[=>]|==|!=|[^]` },
]);

const mysqlByMode = new Map<string, Dialect>();

/** @param sqlMode the session's, which says where a string ends */
export function mysql(sqlMode = ""): Dialect {
  const dialect = mysqlByMode.get(sqlMode) ?? new Dialect("mysql", mysqlRules(sqlMode));
  mysqlByMode.set(sqlMode, dialect);
  return dialect;
}

function mysqlRules(sqlMode: string): TokenRule[] {
  const hasEscapes = !sqlMode.includes("NO_BACKSLASH_ESCAPES");
  return [
    // The server runs what stands in a comment that begins with an exclamation mark.
    { kind: "symbol", pattern: String.raw`/\*M?!` },
    { kind: "space", pattern: String.raw`${SPACE}|(?:--(?=[\0- \x7f]|$)|#)[^\n]*|${BLOCK_COMMENT}` },
    quotedBy("'", "string", hasEscapes),
    sqlMode.includes("ANSI_QUOTES") ? quotedBy('"', "quoted", false) : quotedBy('"', "string", hasEscapes),
    quotedBy("`", "quoted", false),
    ...(sqlMode.includes("MSSQL") ? [{ kind: "quoted", pattern: String.raw`\[[^\]]*\]?` } as const] : []),
    WORD,
    // A name may begin with digits, unless they begin a number such as 0x1F or 1e5, or follow a decimal point.
    { kind: "word", pattern: String.raw`(?<![.!])(?!0[xb]|\d+[eE][\d+-])\d+${WORD.pattern}` },
    DIGITS,
    { kind: "parameter", pattern: String.raw`\?|:[A-Za-z_]\w*` },
    { kind: "symbol", pattern: "[^]" },
  ];
}

const likelyDialects = new Map<string, Dialect>();
const REMEMBERED = { texts: 1_024, length: 4_096 } as const;

/** For a text that some database has run: PostgreSQL's dialect, unless PostgreSQL can't have accepted the text. */
export function likelyDialectOf(sql: string): Dialect {
  const dialect = likelyDialects.get(sql) ?? guessDialect(sql);
  if (likelyDialects.size >= REMEMBERED.texts) likelyDialects.clear();
  if (sql.length <= REMEMBERED.length) likelyDialects.set(sql, dialect);
  return dialect;
}

function guessDialect(sql: string): Dialect {
  // A string or a comment that is left open swallows this semicolon.
  const tokens = postgres.tokensOf(`${sql}\n;`);
  const isForeign = tokens[0]?.text === "#" || tokens.some(({ text }) => text === "`" || text === "\\");
  return isForeign || tokens.at(-1)?.text !== ";" ? mysql() : postgres;
}

/** A loop finds the end, since a regular expression would run out of stack in a value of many megabytes. */
function quotedBy(pattern: string, kind: Token["kind"], hasEscapes: boolean): TokenRule {
  const quote = pattern.slice(-1);
  const endOf = (sql: string, from: number): number => {
    for (let at = from; at < sql.length; at += 1) {
      const isEscape = sql[at] === quote ? sql[at + 1] === quote : hasEscapes && sql[at] === "\\";
      if (isEscape) at += 1;
      else if (sql[at] === quote) return at + 1;
    }
    return sql.length;
  };
  return { kind, pattern, endOf };
}

function endOfDollarQuote(sql: string, from: number, mark: string): number {
  const at = sql.indexOf(mark, from);
  return at < 0 ? sql.length : at + mark.length;
}

function endOfNestedComment(sql: string, from: number): number {
  let depth = 1;
  for (const { 0: mark, index } of sql.slice(from).matchAll(/\/\*|\*\//g)) {
    depth += mark === "/*" ? 1 : -1;
    if (depth === 0) return from + index + mark.length;
  }
  return sql.length;
}
