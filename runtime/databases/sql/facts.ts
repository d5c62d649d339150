/** The one reader of callers' SQL. Libraries and servers decide by these facts, and never match the text itself. */

import { callsIn, type CallFacts } from "./calls.ts";
import { controlOf, type SavepointControl, type TransactionControl } from "./control.ts";
import { withNamesQuoted } from "./names.ts";
import { settingsIn, type WrittenSetting } from "./settings.ts";
import { tablesIn, type TableFacts } from "./tables.ts";
import { isSymbol, isWord, nameOf, statementsIn, type Dialect, type Token } from "./tokens.ts";

export interface StatementFacts extends TableFacts, CallFacts {
  /** The first word, in upper case; empty: there is none. */
  readonly verb: string;
  /** The first word of each statement in the text. */
  readonly verbs: readonly string[];
  /** Those of its statements that control the transaction. */
  readonly controls: readonly TransactionControl[];
  /** null: the text is not a single statement about a savepoint. */
  readonly savepoint: SavepointControl | null;
  /** Whether all its statements are queries that name no table to write. A function in a query may still write. */
  readonly isQuery: boolean;
  /** Whether it may change the id of the session's last INSERT. */
  readonly mayInsert: boolean;
  /** Whether it names one of MySQL's `@variables`. */
  readonly usesVariables: boolean;
  readonly settings: readonly WrittenSetting[];
  /** All its words and quoted names, in lower case. */
  readonly names: ReadonlySet<string>;
}

const QUERIES = new Set(["SELECT", "WITH", "TABLE", "VALUES", "SHOW"]);
const INSERTS = new Set(["INSERT", "REPLACE", "MERGE", "CALL"]);
/** The same few texts come again and again. So many characters of them are remembered, and always the latest text. */
const REMEMBERED_LENGTH = 262_144;
/** How many levels of code within strings are read. */
const DEEPEST_CODE = 8;
const memories = new Map<Dialect, { readonly known: Map<string, StatementFacts>; length: number }>();

export function factsOf(sql: string, dialect: Dialect): StatementFacts {
  let memory = memories.get(dialect);
  const known = memory?.known.get(sql);
  if (known !== undefined) return known;
  const facts = read(sql, dialect);
  if (memory === undefined || memory.length > REMEMBERED_LENGTH) {
    memory = { known: new Map(), length: 0 };
    memories.set(dialect, memory);
  }
  memory.known.set(sql, facts);
  memory.length += sql.length;
  return facts;
}

function read(sql: string, dialect: Dialect): StatementFacts {
  const statements = statementsIn(dialect.tokensOf(sql));
  const verbs = statements.map(verbOf);
  const controls = statements.flatMap((tokens) => controlOf(tokens, dialect) ?? []);
  const isPostgres = dialect.name === "postgres";
  const code = isPostgres ? statements.flatMap((tokens) => withEmbedded(tokens, dialect)) : statements;
  const run = code.map((tokens) => withNamesQuoted(tokens, dialect));
  const tokens = run.flat();
  const tables = tablesIn(run);
  const names = new Set(tokens.map(nameOf).filter((name) => name !== null));
  return {
    ...tables,
    ...callsIn(tokens),
    verb: verbs[0] ?? "",
    verbs,
    controls,
    savepoint: verbs.length === 1 && controls[0]?.kind === "savepoint" ? controls[0] : null,
    isQuery: tables.writes.length === 0 && verbs.every((verb) => QUERIES.has(verb)),
    mayInsert: verbs.some((verb) => INSERTS.has(verb)) || (tables.writes.length > 0 && names.has("insert")),
    usesVariables: dialect.name === "mysql" && tokens.some((token) => isSymbol(token, "@")),
    settings: isPostgres ? run.flatMap(settingsIn) : [],
    names,
  };
}

function verbOf(tokens: readonly Token[]): string {
  const first = tokens.find((token) => !isSymbol(token, "("));
  return first?.kind === "word" ? first.value : "";
}

/** The strings of DO and of PL/pgSQL's EXECUTE are code. @returns the statement, and those in such strings */
function withEmbedded(tokens: Token[], dialect: Dialect, depth = 0): Token[][] {
  if (depth === DEEPEST_CODE) return [tokens];
  const isCode = (at: number): boolean =>
    isWord(tokens[0], "DO") ||
    isWord(tokens[at - 1], "EXECUTE") ||
    (isWord(tokens[at - 3], "EXECUTE") && isWord(tokens[at - 2], "FORMAT"));
  const embedded = tokens
    .filter(({ kind }, at) => kind === "string" && isCode(at))
    .flatMap(({ value }) => statementsIn(dialect.tokensOf(value)));
  return [tokens, ...embedded.flatMap((each) => withEmbedded(each, dialect, depth + 1))];
}
