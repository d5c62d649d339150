/** Runs a plan with restores in the simulator. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runSchedule, type RunOptions } from "../../../../lab/simulate/run.ts";
import { services, type RestoresPlan } from "./draw.ts";
import { Ledger } from "./ledger.ts";
import { ServiceStore } from "./nodes.ts";
import { Services } from "./services.ts";

const START_MS = Date.UTC(2030, 0);

export async function runRestores(plan: RestoresPlan, options: RunOptions = {}) {
  const folder = mkdtempSync(join(tmpdir(), "nemcon-restores-"));
  const nodes = [...services.map((each) => [each, each] as const), ...plan.successors];
  const stores = new Map(
    nodes.map(([node, service]) => [node, new ServiceStore(join(folder, node), node, service, plan.messageKeepMs)]),
  );
  const { now } = Date;
  let ledger: Ledger | undefined;
  try {
    const outcome = await runSchedule(plan.schedule, {
      ...options,
      store: (node) => stores.get(node) ?? null,
      application: (world, report) => {
        // A restore takes the new positions from the calendar.
        Date.now = () => START_MS + Math.floor(world.timeline.nowMs);
        ledger = new Ledger(plan, report);
        return new Services(world, plan, stores, ledger);
      },
    });
    return { ...outcome, met: ledger!.met };
  } finally {
    Date.now = now;
    for (const { sqlite } of stores.values()) sqlite.close();
    rmSync(folder, { recursive: true });
  }
}
