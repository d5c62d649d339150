/**
 * The shipped SQLite resource under bursts of transactions that often fail, on drawn schemas. Plain SQLite replays the
 * committed ones, and has to give the same results, rows, sequences and search indexes.
 */

import { expect, test } from "vitest";
import { byTier, firstSeed } from "../../../support/counts.ts";
import { runOverSchemas } from "./run.ts";

const runs = Number(process.env["NEMCON_SCHEMAS_RUNS"] ?? byTier({ quick: 4, ci: 100, soak: 1_000 }));

/** What the runs have to meet, or they prove less than this file says. */
const COVERED = [
  "committed",
  "aborted after a yes",
  "crowded turn",
  "lock wait",
  "wound",
  "foreign key",
  "check",
  "expectation",
  "full disk",
  "repeated write",
  "restart in doubt",
  "outside write",
  "lost to an outside write",
];

test("no transaction sees or commits anything of one that aborts", { timeout: 3_600_000 }, async () => {
  const events = new Set<string>();
  for (let seed = firstSeed; seed < firstSeed + runs; seed += 1) {
    const outcome = await runOverSchemas(seed);
    const again = `Run it again: SEED=${seed} NEMCON_SCHEMAS_RUNS=1 npx vitest run test/lab/simulate/schemas`;
    expect(outcome.broken?.rule ?? null, `${outcome.broken?.story}\n${again}\n`).toBeNull();
    for (const event of outcome.events) events.add(event);
  }
  expect((runs >= 50 ? COVERED : ["committed"]).filter((event) => !events.has(event))).toEqual([]);
});
