/** Prints as JSON which files of this checkout simulations run, by V8's coverage: those of which any function is called. */

import { Session } from "node:inspector/promises";
import { protocolNames } from "../../../lab/index.ts";

const root = new URL("../../../", import.meta.url).href;
const session = new Session();
session.connect();
await session.post("Profiler.enable");
await session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: false });
const { runSchedule } = await import("../../../lab/simulate/run.ts");
const { drawSchedule } = await import("../../../lab/simulate/schedule/schedule.ts");
for (const protocol of [...protocolNames, "mixed"] as const)
  for (let seed = 1; seed <= 400; seed += 1) {
    const schedule = drawSchedule(protocol, seed);
    // What people do is rare, and has files of its own.
    if (seed > 25 && (schedule.acts.length === 0 || schedule.transactions.length > 10)) continue;
    await runSchedule(schedule, seed === 1 ? { trace: () => undefined } : {});
  }
for (let seed = 1; seed <= 25; seed += 1)
  await runSchedule(drawSchedule("2pc", seed, { storage: "external-databases" }));
for (const workload of ["tickets", "convoys"] as const)
  for (let seed = 1; seed <= 25; seed += 1) await runSchedule(drawSchedule("2pc", seed, { workload }));
const { result } = await session.post("Profiler.takePreciseCoverage");
const files = result.filter(
  ({ url, functions }) =>
    url.startsWith(root) &&
    // What begins where the file begins is the file itself, which runs when it is loaded.
    functions.some(({ ranges: [whole] }) => whole !== undefined && whole.startOffset > 0 && whole.count > 0),
);
process.stdout.write(JSON.stringify(files.map(({ url }) => url.slice(root.length))));
