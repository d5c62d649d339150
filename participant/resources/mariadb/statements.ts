/** Callers' statements for MariaDB and MySQL. */

import { mysql } from "../../../runtime/databases/sql/index.ts";
import type { SqlOperation } from "../../../runtime/base/values/index.ts";
import { savepointIn } from "../sql-common/savepoints.ts";
import { lockFor, noLock } from "../sql-common/locks.ts";
import type { CallerStatement } from "../sql-common/server.ts";
import { edited, endingWith, outlines, placesOf, type SqlEdit, type SqlOutline } from "../sql-common/text.ts";
import { Refusal } from "../../sql/refusal.ts";
import { geometryOf, isGeoJson, literalOf } from "./values.ts";

/** Other statements commit by themselves, could end the branch, or change the session. */
const VERBS = ["SELECT", "INSERT", "UPDATE", "DELETE", "REPLACE", "WITH", "VALUES", "CALL", "SHOW"];
/** An enlisted service runs transaction control itself, and asks only whether the server would prepare it. */
const DESCRIBED = new Set(["BEGIN", "START", "SET", "COMMIT", "ROLLBACK", "SAVEPOINT", "RELEASE"]);
/** The clause has no place in the statement, or the user has no right to lock. */
const NO_LOCK = new Set([1064, 1142, 1143, 1221]);
const NO_GEOMETRY = 1416;
/** Asks for the number that the session has last drawn from a sequence. The server reports that only within stored programs. */
const LAST_VALUE = /\blastval\s*\(|\bprevious\s+value\b|\.\s*currval\b/i;

/** @param losesSharedLocks the server frees them when it prepares the branch, so that exclusive ones are taken in their place */
export function translatorFor(sqlMode = ""): (operation: SqlOperation, losesSharedLocks?: boolean) => CallerStatement {
  const dialect = mysql(sqlMode);
  const outlineOf = outlines(dialect);
  const translate = (operation: SqlOperation, losesSharedLocks = false, hasGeometries = false): CallerStatement => {
    const { statement: sql, parameters, forUpdate = false, isLockOptional = false, native } = operation;
    const outline = outlineOf(sql);
    const { pieces, verb, all } = outline;
    const isDescribed = native === "prepare" && DESCRIBED.has(verb);
    const savepoint = isDescribed || VERBS.includes(verb) ? null : savepointIn(sql, dialect);
    if (savepoint === null && !isDescribed && !VERBS.includes(verb))
      throw new Refusal(
        "STATEMENT_REFUSED",
        `A statement of a branch begins with one of ${VERBS.join(", ")}, or is about a savepoint: MariaDB can't prepare others. Change tables outside of nemcon.`,
      );
    const quoting = all.includes(" /*") ? "hex" : sqlMode.includes("NO_BACKSLASH_ESCAPES") ? "quotes" : "backslashes";
    const places = native === undefined ? placesOf(parameters, pieces) : [];
    const edits = places.map(({ start, end, value }) => {
      // A value must not run into its neighbours, as in LIMIT? or ?'a'.
      const [before, after] = [sql[start - 1], sql[end]].map((letter = "") =>
        /[\w$.'"?:@]|[^\0-\x7f]/.test(letter) ? " " : "",
      );
      const literal = literalOf(value, quoting);
      return {
        start,
        end,
        text: `${before}${hasGeometries && isGeoJson(value) ? geometryOf(literal) : literal}${after}`,
      };
    });
    if (forUpdate || losesSharedLocks) edits.push(...exclusiveLocksIn(outline));
    const changesSession = / (@|GET_LOCK) /.test(all) || LAST_VALUE.test(sql);
    const plain = {
      text: edited(sql, edits),
      values: native === undefined ? [] : boundValuesOf(operation),
      native,
      isReused: false,
      verb,
      changesSession,
      looksBack: / ROW_COUNT \( \) |^ SHOW (WARNINGS|ERRORS) /.test(all),
      savepoint,
      isUnlocked: false,
    };
    // GeoJSON goes as text, which a column of JSON needs, until the server asks for a geometry.
    const instead: CallerStatement["instead"] = ({ errorNumber }) =>
      errorNumber === NO_GEOMETRY ? translate(operation, losesSharedLocks, true) : null;
    if (!forUpdate)
      return !hasGeometries && places.some(({ value }) => isGeoJson(value)) ? { ...plain, instead } : plain;
    const lock = lockOf(sql, outline);
    const unlocked = { ...plain, isUnlocked: true };
    if (lock === "impossible" && !isLockOptional) throw noLock();
    if (lock !== "add") return lock === "none" ? plain : unlocked;
    const locking = { ...plain, text: edited(sql, [...edits, endingWith("FOR UPDATE", sql, outline)]) };
    return isLockOptional
      ? { ...locking, instead: ({ errorNumber = 0 }) => (NO_LOCK.has(errorNumber) ? unlocked : null) }
      : locking;
  };
  return translate;
}

/** The driver of a native statement has already put its values into the text, or into the binary protocol. */
function boundValuesOf({ native, parameters }: SqlOperation): Uint8Array[] {
  const values = Object.values(parameters);
  if (values.length === (native === "execute" ? 1 : 0) && values.every((value) => value instanceof Uint8Array))
    return values;
  throw new Refusal("STATEMENT_FAILED", "A native execute has one parameter of bytes, and other commands have none.");
}

function lockOf(sql: string, outline: SqlOutline): ReturnType<typeof lockFor> {
  // Whether the server runs such a comment depends on its kind and version.
  if (/\/\*M?![^*]*\b(FOR\s+UPDATE|SHARE)\b/i.test(sql)) return "impossible";
  if (/ (LOCK IN SHARE MODE|FOR SHARE) /.test(outline.outer)) return "none";
  const lock = lockFor(outline, false);
  if (lock !== "add" || !/ (UNION|EXCEPT|INTERSECT) /.test(outline.outer)) return lock;
  // The clause would belong to the last part alone.
  return outline.all.includes(" FOR UPDATE ") ? "none" : "impossible";
}

/** FOR UPDATE in place of each clause that takes shared locks. */
function exclusiveLocksIn({ pieces, all }: SqlOutline): SqlEdit[] {
  if (!all.includes(" SHARE ")) return [];
  return pieces.flatMap(({ start }, at) =>
    ["LOCK IN SHARE MODE", "FOR SHARE"].flatMap((clause) => {
      const words = pieces.slice(at, at + clause.split(" ").length);
      const last = words.at(-1);
      const isClause = last !== undefined && words.map(({ text }) => text.toUpperCase()).join(" ") === clause;
      return isClause ? { start, end: last.start + last.text.length, text: "FOR UPDATE" } : [];
    }),
  );
}
