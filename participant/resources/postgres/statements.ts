/** Callers' statements for PostgreSQL. */

import { postgres } from "../../../runtime/databases/sql/index.ts";
import { isList, type ParameterValue, type SqlOperation } from "../../../runtime/base/values/index.ts";
import { savepointIn } from "../sql-common/savepoints.ts";
import type { CallerStatement, ServerRefusal } from "../sql-common/server.ts";
import { lockFor, noLock } from "../sql-common/locks.ts";
import { edited, endingWith, outlines, placesOf } from "../sql-common/text.ts";
import { Refusal } from "../../sql/refusal.ts";
import { isWire, layoutIn } from "./wire.ts";

/** These would end the branch, outlast it in the session, or need a stream. The server runs one statement of a text only. */
const REFUSED =
  /^(?: [(;])* (ABORT|BEGIN|COMMIT|COPY|DEALLOCATE|DECLARE|DISCARD|END|EXECUTE|LISTEN|PREPARE|RELEASE|RESET|ROLLBACK|SAVEPOINT|START|SET(?! LOCAL | CONSTRAINTS )) /;
/** The protocol counts parameters in 16 bits. */
const MOST_VALUES = 65_535;
const MOST_UNLOCKABLE = 1_000;

const outlineOf = outlines(postgres);

export class Translator {
  /** Under row security a lock silently drops the rows that the role may not update, so none is added unasked to these. */
  guardedTables: readonly string[] = [];
  /** By SELECT with FOR UPDATE: why the server takes none of this form. So it is tried only once. */
  private readonly unlockable = new Map<string, ServerRefusal>();

  /** @param sharesLocks whether a SELECT that asks for no lock gets FOR SHARE */
  translate(operation: SqlOperation, sharesLocks = false): CallerStatement {
    const { statement: sql, parameters, forUpdate = false, isLockOptional = false, native } = operation;
    const outline = outlineOf(sql);
    const { pieces, verb, all } = outline;
    if (verb === "" || sql.includes("\0"))
      throw new Refusal("STATEMENT_FAILED", "The statement is empty, or has a NUL character.");
    const isReadOnly = isWire(operation) && layoutIn(isList(parameters) ? parameters : []).readOnly;
    const isControl = REFUSED.test(all);
    // A savepoint that is only described does not exist, and one that is read-only would leave the branch so.
    const savepoint = isControl && native !== "prepare" && !isReadOnly ? savepointIn(sql, postgres) : null;
    if (savepoint === null && isControl)
      throw new Refusal(
        "STATEMENT_REFUSED",
        `${verb} is not allowed in a branch: the participant begins and ends the transaction, and other transactions use the same session.${verb === "SET" ? " Use SET LOCAL." : ""}`,
      );
    // Beside $1, or without values, a question mark is an operator of jsonb.
    const isNative = isList(parameters) && (native !== undefined || parameters.length === 0 || all.includes(" $"));
    const places = isNative ? [] : placesOf(parameters, pieces);
    const values = isNative ? parameters : places.map(({ value }) => value);
    if (values.length > MOST_VALUES)
      throw new Refusal("LIMIT_EXCEEDED", `A statement has at most ${MOST_VALUES} parameters.`);
    const edits = places.map(({ start, end }, at) => ({ start, end, text: ` $${at + 1} ` }));
    const changesSession = /advisory_lock|setseed/i.test(sql) || (verb === "DO" && /HOLD|LISTEN|PREPARE/i.test(sql));
    const ending = (clause: string, isUnlocked = false): CallerStatement => {
      const text = edited(sql, clause === "" ? edits : [...edits, endingWith(clause, sql, outline)]);
      // A plan that is kept converts its parameters to the old type of a column after ALTER TABLE, and so stores wrong values.
      return withNumbersInstead({ text, values, isReused: false, verb, changesSession, savepoint, isUnlocked, native });
    };
    if (!forUpdate && !sharesLocks) return ending("");
    const lock = lockFor(outline, true);
    if (lock === "impossible" && forUpdate && !isLockOptional) throw noLock();
    if (lock !== "add") return ending("", lock === "impossible");
    if ((!forUpdate || isLockOptional) && this.namesGuardedTable(sql)) return ending("", true);
    if (!forUpdate) return ending("FOR SHARE");
    const locking = ending("FOR UPDATE");
    const withoutLock = (failure: ServerRefusal): CallerStatement | null => {
      if (!mayRunUnlocked(failure, isLockOptional, all)) return null;
      return sharesLocks ? ending("FOR SHARE") : ending("", true);
    };
    const known = this.unlockable.get(locking.text);
    return (known && withoutLock(known)) ?? this.orElse(locking, withoutLock);
  }

  private namesGuardedTable(sql: string): boolean {
    const text = this.guardedTables.length === 0 ? "" : sql.toLowerCase();
    return this.guardedTables.some((name) => text.includes(name));
  }

  private orElse(locking: CallerStatement, other: NonNullable<CallerStatement["instead"]>): CallerStatement {
    const instead: CallerStatement["instead"] = (failure) => {
      if (this.unlockable.size >= MOST_UNLOCKABLE) this.unlockable.clear();
      if (isOfForm(failure)) this.unlockable.set(locking.text, failure);
      const withNumbers = locking.instead?.(failure);
      return withNumbers ? this.orElse(withNumbers, other) : other(failure);
    };
    return { ...locking, instead };
  }
}

/** The server locks no rows of a statement of this form. Its message has the words of SQL in every language. */
function isOfForm({ code, message }: ServerRefusal): boolean {
  return code === "0A000" && message.includes("FOR UPDATE");
}

/** A lock that is required is done without only for aggregates and outer joins, as docs/use/databases.md says. */
function mayRunUnlocked(failure: ServerRefusal, isOptional: boolean, words: string): boolean {
  // A view that can't be locked, or no right to lock.
  if (isOptional) return isOfForm(failure) || failure.code === "42809" || failure.code === "42501";
  return isOfForm(failure) && !/DISTINCT|UNION/.test(failure.message) && !words.includes(" OVER ");
}

/** Programs may store booleans in columns of numbers, as in SQLite. The server refuses the words there, and gets 1 and 0. */
function withNumbersInstead(given: CallerStatement): CallerStatement {
  if (!given.values.some((value) => typeof value === "boolean")) return given;
  const numberOf = (value: ParameterValue): ParameterValue => (typeof value === "boolean" ? BigInt(value) : value);
  const instead: CallerStatement["instead"] = ({ code, message }) =>
    code === "22P02" && /\W(true|false)\W/.test(message) ? { ...given, values: given.values.map(numberOf) } : null;
  return { ...given, instead };
}
