/** A bench that ends with its test. */

import { onTestFinished } from "vitest";
import type { SqliteSettings } from "../../../../participant/resources/sqlite/index.ts";
import { Bench } from "./bench.ts";

export function openBench(schema: string, settings: SqliteSettings = {}): Bench {
  const bench = new Bench(schema, "cheapest", "refused", settings);
  onTestFinished(() => bench.close());
  return bench;
}
