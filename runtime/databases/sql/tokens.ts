/** Splits SQL into tokens by the rules of each database, so that no word in a string or a comment counts. */

export interface Token {
  readonly kind: "word" | "quoted" | "string" | "number" | "blob" | "parameter" | "symbol";
  /** Words in upper case, quoted names and strings without their quotes, everything else as written. */
  readonly value: string;
  /** As written. */
  readonly text: string;
  readonly start: number;
}

/** The pattern of a kind of token, without capturing groups. A rule with `endOf` matches only the opening mark. */
export interface TokenRule {
  readonly kind: Token["kind"] | "space";
  readonly pattern: string;
  readonly endOf?: (sql: string, from: number, mark: string) => number;
}

export class Dialect {
  readonly name: "postgres" | "mysql" | "sqlite";
  private readonly rules: readonly TokenRule[];
  private readonly pattern: RegExp;

  /** @param rules the first one that matches counts, and the last one matches any character */
  constructor(name: Dialect["name"], rules: readonly TokenRule[]) {
    this.name = name;
    this.rules = rules;
    this.pattern = new RegExp(rules.map(({ pattern }) => `(${pattern})`).join("|"), "y");
  }

  /** Never throws: the database itself reports what it does not accept. */
  readonly tokensOf = (sql: string): Token[] => {
    const { pattern, rules } = this;
    const tokens: Token[] = [];
    pattern.lastIndex = 0;
    for (let match = pattern.exec(sql); match !== null; match = pattern.exec(sql)) {
      const { kind, endOf } = rules[match.indexOf(match[0], 1) - 1] as TokenRule;
      if (endOf !== undefined) pattern.lastIndex = endOf(sql, pattern.lastIndex, match[0]);
      if (kind === "space") continue;
      const text = sql.slice(match.index, pattern.lastIndex);
      tokens.push({ kind, value: valueOf(kind, text), text, start: match.index });
    }
    return tokens;
  };
}

function valueOf(kind: Token["kind"], text: string): string {
  if (kind === "word") return text.toUpperCase();
  if (kind === "blob") return text.slice(2, -1);
  return kind === "quoted" || kind === "string" ? unquoted(text) : text;
}

function unquoted(text: string): string {
  const quote = text[0] ?? "";
  if (quote === "e" || quote === "E") return unquoted(text.slice(1));
  const markLength = quote === "$" ? text.indexOf("$", 1) + 1 : 1;
  const inner = text.slice(markLength, -markLength);
  return quote === "[" || quote === "$" ? inner : inner.replaceAll(quote + quote, quote);
}

/** @returns the tokens of each statement that has any, without the semicolons between the statements */
export function statementsIn(tokens: readonly Token[]): Token[][] {
  const statements: Token[][] = [];
  let current: Token[] = [];
  // The body of a function in standard SQL has semicolons, and ends with END.
  let isInBody = false;
  for (const token of tokens) {
    const previous = current.at(-1);
    if (isSymbol(token, ";") && !isInBody) current = [];
    else if (current.push(token) === 1) statements.push(current);
    if (!isWord(current[0], "CREATE")) continue;
    if (isWord(token, "ATOMIC") && isWord(previous, "BEGIN")) isInBody = true;
    if (isWord(token, "END") && (isSymbol(previous, ";") || isWord(previous, "ATOMIC"))) isInBody = false;
  }
  return statements;
}

/**
 * Reads a list with commas, up to its closing parenthesis or the token that `isEnd` accepts outside of parentheses.
 *
 * @returns the tokens of each item, and the index of the token after the list
 */
export function listAt(
  tokens: readonly Token[],
  from: number,
  isEnd: (at: number) => boolean = () => false,
): { readonly items: Token[][]; readonly end: number } {
  const items: Token[][] = [];
  let item: Token[] = [];
  let depth = 0;
  let end = from;
  for (; end < tokens.length; end += 1) {
    const token = tokens[end] as Token;
    if (isSymbol(token, "(") || isSymbol(token, "[")) depth += 1;
    if (isSymbol(token, ")") || isSymbol(token, "]")) depth -= 1;
    if (depth < 0 || (depth === 0 && isEnd(end))) break;
    if (depth === 0 && isSymbol(token, ",")) item = [];
    else if (item.push(token) === 1) items.push(item);
  }
  return { items, end };
}

/** A name, quoted or not, in lower case. Null where the token is no name. */
export function nameOf(token: Token | undefined): string | null {
  if (token?.kind === "word") return token.text.toLowerCase();
  if (token?.kind === "quoted") return token.value.toLowerCase();
  return null;
}

export function isWord(token: Token | undefined, ...words: readonly string[]): boolean {
  return token?.kind === "word" && words.includes(token.value);
}

export function isSymbol(token: Token | undefined, symbol: string): boolean {
  return token?.kind === "symbol" && token.value === symbol;
}
