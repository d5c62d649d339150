/** Finds the functions that statements call, and what those do to a session. */

import { isSymbol, isWord, listAt, nameOf, type Token } from "./tokens.ts";

export interface AdvisoryCall {
  readonly action: "lock" | "unlock";
  /** Whether the lock outlasts the transaction. */
  readonly isOfSession: boolean;
  readonly isShared: boolean;
  /** The arguments as they are written, without spaces and comments. */
  readonly key: string;
}

export interface CallFacts {
  /** The functions that may write, in lower case: all but those that are known not to. */
  readonly calls: readonly string[];
  /** PostgreSQL's advisory locks. */
  readonly advisory: readonly AdvisoryCall[];
  /** The words with which it asks for the id of the session's last INSERT; null: it does not. */
  readonly asksLastId: string | null;
  /** The words with which it asks what the session's last statement did; null: it does not. */
  readonly asksLastResult: string | null;
}

/** What may stand before a parenthesis in a query that is sure not to write. */
const PURE =
  /^(select|from|join|lateral|on|using|where|having|by|and|or|not|in|exists|any|all|as|distinct|union|over|filter|when|then|else|values|count|sum|min|max|avg|coalesce|cast|lower|upper|now|notification_survey|current_setting|current_database|has_schema_privilege|format|unnest|nullif|least|greatest|length|round|extract|date_trunc|to_char|array_agg|string_agg|concat|row_number|jsonb?_(agg|array|arrayagg|object|build_array|build_object))$/;
const ADVISORY = /^pg_(?:try_)?advisory_(xact_)?(un)?lock(_shared)?(?:_all)?$/;
const LAST_ID = new Set(["last_insert_id", "last_insert_rowid", "lastval"]);
const LAST_RESULT = new Set(["row_count", "found_rows", "changes"]);
/** Only so many tokens tell two keys apart, so that nested calls are not read again and again. */
const KEY_TOKENS = 64;

export function callsIn(tokens: readonly Token[]): CallFacts {
  const calls = new Set<string>();
  const advisory: AdvisoryCall[] = [];
  const showsProblems = isWord(tokens[0], "SHOW") && isWord(tokens[1], "WARNINGS", "ERRORS");
  let asksLastResult = showsProblems ? `SHOW ${tokens[1]?.value}` : null;
  let asksLastId: string | null = null;
  for (const [at, token] of tokens.entries()) {
    const name = isSymbol(tokens[at + 1], "(") ? nameOf(token) : null;
    if (name === null || PURE.test(name)) continue;
    calls.add(name);
    if (isSymbol(tokens[at + 2], ")") && LAST_ID.has(name)) asksLastId = `${token.text}()`;
    if (isSymbol(tokens[at + 2], ")") && LAST_RESULT.has(name)) asksLastResult = `${token.text}()`;
    const [found, ofTransaction, undoing, shared] = ADVISORY.exec(name) ?? [];
    if (found === undefined) continue;
    const key = listAt(tokens.slice(at + 2, at + 2 + KEY_TOKENS), 0)
      .items.map((item) => item.map(({ text }) => text).join(""))
      .join();
    advisory.push({ action: undoing ? "unlock" : "lock", isOfSession: !ofTransaction, isShared: Boolean(shared), key });
  }
  return { calls: [...calls], advisory, asksLastId, asksLastResult };
}
