/**
 * An abort makes statements fail that never fail otherwise. If the service does not handle such an error, Node or the
 * service's own last listener would end the process. So for a moment after a failure, these errors are only warned of.
 */

import { propertyOf, type OrmMethod } from "../properties.ts";
import { warnOnce } from "../warnings.ts";
import { currentScope, withoutContext } from "./context.ts";

/** Long enough for an error to pass through an ORM. */
const EXPECTING_MS = 1_000;
/** The texts of the failures of that moment. A driver may rebuild an error, and a throw leaves its context. */
const expected = new Map<string, NodeJS.Timeout>();
let unwrap: (() => boolean) | null = null;

export function expectUnhandled(failure: unknown): void {
  // The service's own errors end the process as they always would.
  const text = /^(NemconError|TransactionAborted): (.+)/.exec(textOf(failure))?.[2] ?? "";
  if (expected.get(text)?.refresh() !== undefined) return;
  const forget = (): void => {
    expected.delete(text);
    if (expected.size === 0 && unwrap?.() === true) unwrap = null;
  };
  expected.set(
    text,
    withoutContext(() => setTimeout(forget, EXPECTING_MS).unref()),
  );
  unwrap ??= wrapEmit();
}

/** A listener could not keep an event from the other listeners. @returns what undoes it, unless others have wrapped it */
function wrapEmit(): () => boolean {
  const emitter = process as unknown as { emit: OrmMethod };
  const { emit } = emitter;
  const wrapper: OrmMethod = function (...event) {
    if (!isOfAbort(event)) return emit.apply(this, event);
    warnOnce(
      "NEMCON_UNAWAITED",
      `Work has failed with its transaction, and nobody has handled that: ${textOf(event[1])}`,
      "",
      currentScope()?.transactionId,
    );
    return true;
  };
  emitter.emit = wrapper;
  return () => emitter.emit === wrapper && Reflect.set(emitter, "emit", emit);
}

function isOfAbort([name, error, origin]: unknown[]): boolean {
  if (name === "unhandledRejection") return expected.size > 0 && Boolean(currentScope()?.failure);
  // What `join` or `transact` throws at the top of a module has another origin, and is the program's to handle.
  if (name !== "uncaughtException" || origin !== name) return false;
  return expected.keys().some((text) => text !== "" && textOf(error).includes(text));
}

function textOf(error: unknown): string {
  return `${String(propertyOf(error, "name"))}: ${String(propertyOf(error, "message"))}`;
}
