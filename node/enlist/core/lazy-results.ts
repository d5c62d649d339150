/** Results whose code runs only when somebody consumes them, and then in the consumer's context. */

import { Readable } from "node:stream";
import { isGeneratorObject } from "node:util/types";

import { within } from "./context.ts";
import { invalid } from "../options.ts";
import type { TransactionScope } from "./scope-ports.ts";

/** @throws NemconError INVALID_REQUEST if the result's statements would commit alone */
export function checkResult<T>(scope: TransactionScope, result: T): T {
  if (isObservable(result))
    throw invalid(
      "The work has returned an Observable, which would run outside the transaction. Return lastValueFrom(observable).",
    );
  if (isGeneratorObject(result))
    throw invalid(
      "The work has returned a generator, which would run outside the transaction. Return Array.fromAsync(generator).",
    );
  bindStream(scope, result);
  return result;
}

/** A stream often only carries finished data, so it is not refused. Its statements follow the rules of its scope. */
export function bindStream(scope: TransactionScope, stream: unknown): void {
  if (!(stream instanceof Readable)) return;
  const read = stream.read.bind(stream);
  stream.read = (size): unknown => within(scope, (): unknown => read(size));
}

/** RxJS and its relatives recognise each other's observables by this key. */
function isObservable(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return false;
  const { observable } = Symbol as { readonly observable?: symbol };
  return "@@observable" in value || (observable !== undefined && observable in value);
}
