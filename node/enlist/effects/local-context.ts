/** Says within which of the service's own (local) transactions the running code is. */

import { AsyncLocalStorage } from "node:async_hooks";

import { propertyOf, type OrmMethod } from "../properties.ts";
import { currentContext, type WorkContext } from "../core/context.ts";

/** A local transaction, as the code within it sees it. */
export interface LocalMark {
  state: "unused" | "open" | "ended" | "undone";
  /** Whether its code runs in a callback, so that code without this mark is other work. */
  hasCallback: boolean;
}

interface LocalContext {
  /** Marks do not count in another context, such as that of `service.outside`. */
  readonly context: WorkContext;
  readonly enclosing: readonly LocalMark[];
  /** Present in the ORM's own code, which begins the transaction for a callback. */
  readonly starting?: LocalMark;
}

const storage = new AsyncLocalStorage<LocalContext | undefined>();

function current(): LocalContext | undefined {
  const local = storage.getStore();
  return local?.context === currentContext() ? local : undefined;
}

export function enclosingMarks(): readonly LocalMark[] {
  return current()?.enclosing ?? [];
}

/** A timer that each transaction sets for the next one would otherwise collect marks for ever. */
function lastingMarks(): LocalMark[] {
  return enclosingMarks().filter(({ state }) => state === "open" || state === "undone");
}

export function startingMark(): LocalMark | null {
  return current()?.starting ?? null;
}

/** For a BEGIN without a callback. The mark reaches the function that sends it, and its synchronous callers. */
export function markSender(): LocalMark {
  const mark: LocalMark = { state: "unused", hasCallback: false };
  storage.enterWith({ context: currentContext(), enclosing: [...lastingMarks(), mark] });
  return mark;
}

/** @returns the job, with the marks of the running code */
export function keepingMarks<Given extends unknown[], T>(job: (...given: Given) => T): (...given: Given) => T {
  const local = storage.getStore();
  return (...given) => storage.run(local, job, ...given);
}

/** Calls an ORM's method for transactions, and marks the callback among its arguments. */
export function callMarking(method: OrmMethod, receiver: unknown, given: unknown[]): unknown {
  const at = given.findIndex((each) => typeof each === "function");
  if (at < 0) return Reflect.apply(method, receiver, given);
  const context = currentContext();
  const enclosing = lastingMarks();
  const mark: LocalMark = { state: "unused", hasCallback: false };
  const callback = (...values: unknown[]): unknown => {
    mark.hasCallback = true;
    const result = storage.run({ context, enclosing: [...enclosing, mark] }, given[at] as OrmMethod, ...values);
    // Knex has a callback of its own that only hands the transaction out.
    mark.hasCallback = propertyOf(result, "then") !== undefined;
    return result;
  };
  return storage.run({ context, enclosing, starting: mark }, () =>
    Reflect.apply(method, receiver, given.with(at, callback)),
  );
}

/** @param owner has the ORM's method `transaction` */
export function markCallbacks(owner: unknown): void {
  const orm = owner as { transaction: OrmMethod };
  const own = Object.hasOwn(orm, "transaction") ? orm.transaction : null;
  orm.transaction = function (...given) {
    // Instrumentation may patch the ORM's class later.
    return callMarking(own ?? (Reflect.getPrototypeOf(orm) as typeof orm).transaction, this, given);
  };
}
