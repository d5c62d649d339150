/** Runs the examples for joined requests and messages on Node as they are written. */

import assert from "node:assert/strict";
import { compileFunction } from "node:vm";
import { examplesOf } from "../../../support/manual/page.ts";
import type { Untyped } from "../../../support/enlist/servers.ts";

/** @returns the only example of a section, without its import */
export function exampleOf(section: string): string {
  const [example, ...more] = examplesOf(section);
  assert(example !== undefined && more.length === 0, `${section} must have one example.`);
  return example.replace(/^import .*/, "");
}

/** @param given the variables that it uses @param result an expression, which is evaluated after it */
export function runExample(section: string, given: Readonly<Record<string, unknown>>, result = ""): Promise<Untyped> {
  const body = `return (async () => { ${exampleOf(section)}; return ${result}; })()`;
  return compileFunction(body, Object.keys(given))(...Object.values(given));
}
