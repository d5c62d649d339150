/**
 * Keeps joined work from ending its database transaction. PostgreSQL can't refuse a ROLLBACK, and after one, or after a
 * refused COMMIT, each further write would commit by itself. So such a statement is never sent.
 */

import { NemconError } from "../runtime/errors/index.ts";
import { factsOf, postgres } from "../runtime/sql/index.ts";

const NO_WRITES = new Set(["", "SELECT", "WITH", "TABLE", "VALUES", "SHOW", "SET", "SAVEPOINT", "RELEASE", "ROLLBACK"]);

/** The verb of a statement in the text that would end the transaction; null: there is none. */
export function endingIn(sql: string): string | null {
  for (const control of factsOf(sql, postgres).controls) {
    if (control.kind === "commit" || control.kind === "rollback") return control.verb;
    if (control.kind === "other" && control.ending !== null) return control.ending;
  }
  return null;
}

export type OrmMethod = (this: unknown, ...given: unknown[]) => unknown;

/** A property that the ORM's types don't promise; undefined: it is missing. */
export function propertyOf(object: unknown, name: string): unknown {
  return (object as Readonly<Record<string, unknown>> | null | undefined)?.[name];
}

/** The SQL of a string, a template, or a query object. */
function textOf(query: unknown): string {
  if (Array.isArray(query)) return query.join("?");
  return [query, propertyOf(query, "text"), propertyOf(query, "sql")].find((each) => typeof each === "string") ?? "";
}

export class EndingGuard {
  /** The first refusal. The join fails with it, even if the work has caught it. */
  refusal: NemconError | null = null;
  /** Whether the work has sent anything but queries. */
  hasWritten = false;
  private isOver = false;
  private readonly restorers: (() => void)[] = [];

  /** @returns the error with which the query is refused; null: it may be sent */
  check(query: unknown): NemconError | null {
    const text = textOf(query);
    this.hasWritten ||= !NO_WRITES.has(factsOf(text, postgres).verb);
    const verb = this.isOver ? null : endingIn(text);
    if (verb === null) return null;
    return (this.refusal ??= new NemconError(
      "INVALID_REQUEST",
      `${verb} is refused: this work has joined its caller's transaction with a ticket, and is rolled back. Throw to roll back, or use a savepoint.`,
    ));
  }

  /** @param send takes a query first, and returns a promise or takes a callback last */
  checking(send: OrmMethod, applies = (): boolean => true): OrmMethod {
    const check = (query: unknown): NemconError | null => (applies() ? this.check(query) : null);
    return function (...given) {
      const refusal = check(given[0]);
      if (refusal === null) return send.apply(this, given);
      const [rejected, last] = [Promise.reject(refusal), given.at(-1)];
      // Code that does not wait for its ROLLBACK must not end the process.
      rejected.catch((error: unknown) => typeof last === "function" && (last as OrmMethod)(error));
      return rejected;
    };
  }

  /** Checks the queries of a method until `close`. */
  watch(object: unknown, name: string, applies?: () => boolean): void {
    this.replace(object, name, (send) => this.checking(send, applies));
  }

  /** Replaces a method until `close`, if the object has it. */
  replace(object: unknown, name: string, wrap: (original: OrmMethod) => OrmMethod): void {
    const original = propertyOf(object, name);
    if (typeof original !== "function") return;
    const target = object as Record<string, unknown>;
    const [wasOwn, wrapper] = [Object.hasOwn(target, name), wrap(original as OrmMethod)];
    target[name] = wrapper;
    this.restorers.push(() => {
      if (target[name] !== wrapper) return;
      if (wasOwn) target[name] = original;
      else Reflect.deleteProperty(target, name);
    });
  }

  close(): void {
    this.isOver = true;
    for (const restore of this.restorers.splice(0).toReversed()) restore();
  }
}

/** Wraps a method that opens a nested transaction, so that its function gets a guarded object too. */
export function nesting(open: OrmMethod, guarded: (db: unknown) => unknown): OrmMethod {
  return function (body, ...rest) {
    return open.call(
      this,
      typeof body === "function" ? (db: unknown) => (body as OrmMethod)(guarded(db)) : body,
      ...rest,
    );
  };
}
