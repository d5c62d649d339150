/** What a text of MySQL's SQL means for its connection's transaction. The participant refuses what it can't prepare. */

import { ISOLATIONS } from "../options.ts";
import type { StatementMeaning } from "../ports.ts";

/** Comments that the server does not run, and quoted names. */
const SKIPPED = String.raw`(?:--(?=\s|$)|#)[^\n]*|/\*(?!M?!)[^]*?\*/|\x60[^\x60]*\x60`;
const WITH_BACKSLASHES = new RegExp(String.raw`${SKIPPED}|'[^'\\]*(?:\\[^][^'\\]*)*'|"[^"\\]*(?:\\[^][^"\\]*)*"`, "g");
const WITHOUT_BACKSLASHES = new RegExp(`${SKIPPED}|'[^']*'|"[^"]*"`, "g");
const MODES = `(?:(?:ISOLATION LEVEL (?:${ISOLATIONS.join("|")})|READ ONLY|READ WRITE|WITH CONSISTENT SNAPSHOT) )*`;
const BEGIN = new RegExp(`^(?:BEGIN (?:WORK )?|(?:START|SET) TRANSACTION ${MODES})$`, "i");

/**
 * @param hasEscapes false: the session has NO_BACKSLASH_ESCAPES
 * @param isReadOnly the access mode of a transaction whose text names none
 */
export function mysqlMeaningOf(text: string, hasEscapes: boolean, isReadOnly = false): StatementMeaning {
  const bare = text.replaceAll(hasEscapes ? WITH_BACKSLASHES : WITHOUT_BACKSLASHES, " ");
  if (/;\s*[^\s;]/.test(bare))
    return refused("Several statements in one text (multipleStatements) are", "Send each one alone.");
  if (/\bGET_LOCK\s*\(/i.test(bare)) return refused("GET_LOCK is", "Lock a row with FOR UPDATE.");
  const words = `${bare} `
    .replaceAll(/[\s,;]+/g, " ")
    .trimStart()
    .slice(0, 200)
    .toUpperCase();
  if (/^(SAVEPOINT|RELEASE|ROLLBACK( WORK)? TO) /.test(words)) return { kind: "savepoint" };
  if (/^(COMMIT|ROLLBACK) (WORK )?(AND NO CHAIN )?(NO RELEASE )?$/.test(words))
    return { kind: words.startsWith("COMMIT") ? "commit" : "rollback" };
  if (BEGIN.test(words))
    return {
      kind: words.startsWith("SET") ? "characteristics" : "begin",
      isolation: ISOLATIONS.find((level) => words.includes(level.toUpperCase())) ?? null,
      isReadOnly: words.includes("READ ONLY") || (isReadOnly && !words.includes("READ WRITE")),
    };
  return { kind: /^((SELECT|WITH|VALUES|SHOW)\b|\()/.test(words) ? "read" : "write" };
}

/** @param what ends with its verb */
export function refused(what: string, remedy = ""): StatementMeaning {
  return { kind: "refused", why: `${what} refused on the branch route. ${remedy}`.trimEnd() };
}
