/**
 * Says in which branch of a Promise.all, allSettled or any the running code is. Where nemcon sees only statements, as with
 * a raw BEGIN, V8's async stack trace is the only sign of that. It is used to refuse an effect, and never to drop one.
 */

import { awaitWork } from "../core/context.ts";

export interface PromiseBranch {
  /** The code's index in each enclosing Promise.all of its request. It is empty outside any. */
  readonly path: string;
  /** Whether no function awaits the outermost one, as after another branch has thrown. */
  readonly isAbandoned: boolean;
}

const MOST_FRAMES = 100;

export function currentBranch(): PromiseBranch {
  const frames = callSites().filter((frame) => frame.isAsync());
  const start = frames.findIndex((frame) => frame.getFunctionName() === awaitWork.name);
  const indexes = (start < 0 ? frames : frames.slice(0, start)).map((frame) => frame.getPromiseIndex());
  return {
    path: indexes.filter((index) => index !== null).join(),
    isAbandoned: start < 0 && typeof indexes.at(-1) === "number",
  };
}

/** With frozen intrinsics the settings stay as they are, and there are no call sites. */
function callSites(): readonly NodeJS.CallSite[] {
  const prepare: unknown = Reflect.get(Error, "prepareStackTrace");
  const limit = Error.stackTraceLimit;
  Reflect.set(Error, "prepareStackTrace", (_: Error, sites: NodeJS.CallSite[]) => sites);
  Reflect.set(Error, "stackTraceLimit", MOST_FRAMES);
  try {
    const sites: unknown = new Error("Only its stack is read.").stack;
    return Array.isArray(sites) ? (sites as NodeJS.CallSite[]) : [];
  } finally {
    Reflect.set(Error, "prepareStackTrace", prepare);
    Reflect.set(Error, "stackTraceLimit", limit);
  }
}
