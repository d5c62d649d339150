/**
 * Finds the keywords that a statement uses as names. Each database reserves other words, and accepts even those beside a
 * dot. The readers get such a word as a quoted name, so that none of them takes it for a clause.
 */

import { isSymbol, isWord, nameOf, type Dialect, type Token } from "./tokens.ts";

interface Place {
  /** The token at a distance from the word. Earlier names are quoted already. */
  readonly near: (distance: number) => Token | undefined;
  /** The statement's earlier keywords. */
  readonly earlier: ReadonlySet<string>;
  readonly dialect: Dialect["name"];
}

const BEFORE_CODE = ["BEGIN", "THEN", "ELSE", "LOOP"];
/** The most tokens from UPDATE to SET, as in UPDATE ONLY database.schema.table * AS alias SET. */
const LONGEST_TARGET = 10;

const inMysql = ({ dialect }: Place): boolean => dialect === "mysql";

/** Where each word is a keyword that the readers know, and that some database does not reserve. */
const UNRESERVED = new Map<string, (place: Place) => boolean>(
  Object.entries({
    DELAYED: inMysql,
    DELETE: ({ near, dialect }) => dialect !== "postgres" || (isWord(near(1), "FROM") && !isOperandAfter(near(-1))),
    DUPLICATE: ({ near }) => isWord(near(1), "KEY"),
    FETCH: ({ dialect }) => dialect !== "sqlite",
    HIGH_PRIORITY: inMysql,
    IGNORE: ({ near, dialect }) => dialect === "mysql" || isWord(near(-1), "OR"),
    INSERT: ({ near, dialect }) => dialect !== "postgres" || isWord(near(1), "INTO") || isWord(near(-1), "THEN"),
    LATERAL: ({ near, dialect }) => dialect === "postgres" || (isSymbol(near(1), "(") && !isWord(near(-1), "INTO")),
    LOW_PRIORITY: inMysql,
    MATCHED: ({ earlier }) => earlier.has("MERGE"),
    MERGE: ({ near }) => isWord(near(1), "INTO"),
    // Elsewhere it follows LIMIT, or no list of tables goes on behind it.
    OFFSET: ({ dialect }) => dialect === "postgres",
    ONLY: ({ dialect }) => dialect === "postgres",
    OVER: ({ near }) => isSymbol(near(-1), ")"),
    PERFORM: ({ near, earlier }) => isWord(near(-1), ...BEFORE_CODE) && !earlier.has("JOIN"),
    RETURNING: ({ near, dialect }) => dialect !== "mysql" || !isOperandAfter(near(-1)),
    SET: ({ near }) => !isOperandAfter(near(-1)) || (isWord(near(-1), "UPDATE") && isWord(near(-2), "DO", "THEN")),
    SHARE: ({ near }) => isWord(near(-1), "FOR", "IN") || isWord(near(-2), "FOR"),
    STRAIGHT_JOIN: inMysql,
    TRUNCATE: ({ near }) => isWord(near(-1), ...BEFORE_CODE),
    UPDATE: (place) => place.dialect !== "postgres" || isUpdate(place),
    VALUE: ({ near }) => isSymbol(near(1), "("),
    VALUES: ({ near, dialect }) => dialect !== "postgres" || (isSymbol(near(1), "(") && !isWord(near(-1), "INTO")),
    WINDOW: ({ near }) => isWord(near(2), "AS") && isSymbol(near(3), "("),
    WITH: ({ near }) =>
      !isOperandAfter(near(-1)) &&
      !isWord(near(1), "ORDINALITY") &&
      (isWord(near(1), "RECURSIVE") || isWord(near(2), "AS") || isSymbol(near(2), "(")),
  } satisfies Record<string, (place: Place) => boolean>),
);

export function withNamesQuoted(tokens: readonly Token[], { name: dialect }: Dialect): Token[] {
  const marked = [...tokens];
  const earlier = new Set<string>();
  for (const [at, token] of tokens.entries()) {
    if (isSymbol(token, ";")) earlier.clear();
    if (token.kind !== "word") continue;
    const isVerb = earlier.size === 0;
    if (isVerb || isKeyword(token.value, { near: (distance) => marked[at + distance], earlier, dialect }))
      earlier.add(token.value);
    else marked[at] = { ...token, kind: "quoted", value: token.text };
  }
  return marked;
}

function isKeyword(word: string, place: Place): boolean {
  const { near, earlier, dialect } = place;
  // The dots in 1. and .5 qualify nothing.
  if (isSymbol(near(-1), ".") && near(-2)?.kind !== "number") return false;
  if (isSymbol(near(1), ".") && near(2)?.kind !== "number") return false;
  if (isSymbol(near(-1), "@") && dialect === "mysql") return false;
  if (isWord(near(-1), "AS") && !["CREATE", "ALTER", "PREPARE"].some((verb) => earlier.has(verb))) return false;
  return UNRESERVED.get(word)?.(place) ?? true;
}

const BEFORE_OPERAND = "SELECT DISTINCT FROM JOIN INTO UPDATE ONLY TABLE TRUNCATE SET WHERE ON AND OR NOT".split(" ");

/** Whether a table or a value has to follow the token. */
function isOperandAfter(token: Token | undefined): boolean {
  return token?.kind === "symbol" ? ",=<+-|".includes(token.value) : isWord(token, ...BEFORE_OPERAND);
}

function isUpdate({ near }: Place): boolean {
  if (isWord(near(-1), "FOR") || (isWord(near(-1), "KEY") && isWord(near(-2), "NO"))) return true;
  if (isWord(near(1), "SET") && isWord(near(-1), "DO", "THEN")) return true;
  if (isOperandAfter(near(-1))) return false;
  for (let distance = 1; distance <= LONGEST_TARGET; distance += 1) {
    const token = near(distance);
    if (distance > 1 && isWord(token, "SET")) return true;
    // A percent sign stands for a table in the text of format().
    if (nameOf(token) === null && ![".", "*", "%"].some((symbol) => isSymbol(token, symbol))) return false;
  }
  return false;
}
