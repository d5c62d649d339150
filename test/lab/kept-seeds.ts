/**
 * Seeds whose schedules show a planted bug, kept in test/lab/seeds/, so that a test runs one schedule instead of the
 * thousands before it. A change of the simulator or of the engine gives a seed another schedule: `npm run seeds` then
 * searches again for those that show nothing any more.
 */

import { readFileSync, writeFileSync } from "node:fs";
import { expect } from "vitest";

const isSearching = process.env["HUNT"] === "seeds";
const MOST_SEEDS = 20_000;

/**
 * @param file the name of a file in test/lab/seeds/, of which one test file is the only user
 * @param shows runs the schedule of a seed, and says whether the bug showed
 * @returns the seed, with which it has shown
 */
export async function keptSeed(file: string, name: string, shows: (seed: number) => Promise<boolean>): Promise<number> {
  const place = new URL(`seeds/${file}.json`, import.meta.url);
  const seeds = JSON.parse(readFileSync(place, "utf8")) as Readonly<Record<string, number>>;
  const kept = seeds[name];
  if (kept !== undefined && (await shows(kept))) return kept;
  if (!isSearching)
    return expect.fail(`No kept seed shows "${name}". If the simulator or the engine has changed, run: npm run seeds`);
  for (let seed = 1; seed <= MOST_SEEDS; seed += 1) {
    if (!(await shows(seed))) continue;
    writeFileSync(place, `${JSON.stringify({ ...seeds, [name]: seed }, null, 2)}\n`);
    return seed;
  }
  return expect.fail(`${MOST_SEEDS} schedules do not show "${name}".`);
}
