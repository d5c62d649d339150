/** A program that prints as JSON what the lab observes of the protocols in its arguments, without their names. */

import { compareDistances, countRegionTotals, timeoutsFrom } from "../../../lab/compare/index.ts";
import { runBatch, type Batch } from "../../../lab/simulate/batch.ts";
import { isProtocolName } from "../../../protocols/index.ts";

const [seed, schedules, ...names] = process.argv.slice(2);
const kinds: readonly Partial<Batch>[] = [
  {},
  { workload: "money" },
  { storage: "external-databases" },
  { storage: "external-databases", workload: "tickets" },
  { storage: "shared-journals", workload: "messages" },
];
const regions = {
  title: "three",
  names: ["a", "b", "c"],
  oneWayMs: [
    [0, 10, 20],
    [10, 0, 30],
    [20, 30, 0],
  ],
};

const observed = [];
for (const protocol of names.filter(isProtocolName)) {
  const simulated = [];
  for (const kind of kinds)
    simulated.push(await runBatch({ protocol, seed: Number(seed), schedules: Number(schedules), ...kind }));
  const distances = await compareDistances([protocol], regions, timeoutsFrom("short"), () => undefined);
  observed.push({ simulated, distances, totals: await countRegionTotals(distances) });
}
process.stdout.write(JSON.stringify(observed, (key, value: unknown) => (key === "protocol" ? undefined : value)));
