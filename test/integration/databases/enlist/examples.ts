/** Runs the examples for joined requests and messages on Node as they are written. */

import assert from "node:assert/strict";
import { compileFunction } from "node:vm";
import { examplesOf } from "../../../system/manual/page.ts";
import type { Untyped } from "./servers.ts";

/** test/repository/manual.test.ts checks that a test takes each of these. */
export const sharedExamples = (): string[] =>
  [
    "docs/reference/joined-requests.md#work-after-the-decision#failures-with-a-status-below-500",
    "docs/reference/joined-requests.md#keeping-tickets-private",
    "node/enlist/README.md#clients-that-batch-calls#lazy-results#shutting-down#sentry",
    "examples/recipes/caches.md",
    "examples/recipes/locks.md#in-node",
    "docs/use/messaging.md#sending#consuming",
  ].flatMap(examplesOf);

/** @returns the example that has these words, without its import */
export function exampleWith(words: string): string {
  const example = sharedExamples().find((each) => each.includes(words));
  assert(example !== undefined, `The page has no example with: ${words}`);
  return example.replace(/^import .*/, "");
}

/** @param given the variables that it uses @param result an expression, which is evaluated after it */
export function runExample(words: string, given: Readonly<Record<string, unknown>>, result = ""): Promise<Untyped> {
  const body = `return (async () => { ${exampleWith(words)}; return ${result}; })()`;
  return compileFunction(body, Object.keys(given))(...Object.values(given));
}
