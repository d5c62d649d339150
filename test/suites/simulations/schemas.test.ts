/**
 * The shipped SQLite resource under bursts of transactions that often fail, on drawn schemas. Plain SQLite replays the
 * committed ones, and has to give the same results, rows, sequences and search indexes.
 *
 * Keys, collations, defaults, constraints, triggers and indexes are drawn. Transactions crowd around a few rows, some
 * share an idempotency key, and a third of them is meant to fail. Processes crash, disks fill, and other programs
 * write. The replay has the order of the commits and their automatic ids, and must also give the same results for
 * branches that abort later.
 */

import { expect, test } from "vitest";
import { byTier, firstSeed } from "../../support/counts.ts";
import { runOverSchemas } from "../../lab/simulate/schemas/run.ts";

const runs = Number(process.env["NEMCON_SCHEMAS_RUNS"] ?? byTier({ quick: 4, ci: 4, soak: 1_000 }));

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
  "same key",
  "used idempotency key",
  "full disk",
  "repeated write",
  "restart in doubt",
  "outside write",
  "lost to an outside write",
];

const COVERED_WITH_PARTS = [
  "committed",
  "aborted after a yes",
  "wound",
  "foreign key",
  "restart in doubt",
  "part",
  "part after a call",
  "part lost to a write",
  "part lost to a migration",
];

test.each([
  ["branches", runs, COVERED],
  ["branches and parts", Math.ceil(runs / 2), COVERED_WITH_PARTS],
])("among %s, no transaction sees or commits anything of one that aborts", async (kinds, count, covered) => {
  const events: string[] = [];
  for (let seed = firstSeed; seed < firstSeed + count; seed += 1) {
    const outcome = await runOverSchemas(seed, kinds.includes("parts"));
    const again = `Run it again: SEED=${seed} NEMCON_SCHEMAS_RUNS=1 npx vitest run test/lab/simulate/schemas`;
    expect(outcome.broken?.rule ?? null, `${outcome.broken?.story}\n${again}\n`).toBeNull();
    events.push(...outcome.events);
  }
  expect((runs >= 50 ? covered : ["committed"]).filter((event) => !events.includes(event))).toEqual([]);
  const times = (wanted: string): number => events.filter((event) => event === wanted).length;
  expect(times("part not put back")).toBeLessThanOrEqual(2 + times("part after a call") / 20);
});
