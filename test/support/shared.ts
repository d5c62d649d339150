/** Servers that the tests of a file share. A worker of the mutation tests keeps them from one mutant to the next. */

import { symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll } from "vitest";

interface Closable {
  /** The folder that `close` deletes. */
  readonly directory?: string;
  close(): unknown;
}

/** That worker also loads this module anew. */
const KEY = Symbol.for("nemcon.test.shared");
const globals = globalThis as { [KEY]?: Map<string, Closable> };
const kept = "MUTATION_PORT" in process.env ? (globals[KEY] ??= new Map<string, Closable>()) : null;

/** @param name stands for the same thing in all files @returns what gives it to a test, or to a later `start` */
export function shared<T extends Closable>(name: string, start: () => Promise<T>): () => T {
  let value = kept?.get(name);
  beforeAll(async () => {
    value = kept?.get(name) ?? (await start());
    if (kept === null || kept.has(name)) return;
    kept.set(name, value);
    // The worker is killed, and tools/mutate/worker-process.ts deletes what these links name.
    if (value.directory !== undefined) symlinkSync(value.directory, join(tmpdir(), `kept-${name}`));
  });
  if (kept === null) afterAll(() => value?.close());
  return () => value as T;
}
