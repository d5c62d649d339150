/**
 * `nemcon serve --restore --dry-run`. A restore asks running coordinators, and a start changes a journal. So the
 * coordinators run on temporary copies here. No participant runs, since it would end branches in its database.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { serveCoordinator } from "../../coordinator/index.ts";
import { carryOut, planRestore, waitingOf, type CopyReport } from "../recovery/index.ts";
import { silentLog } from "../../runtime/base/telemetry/logs/index.ts";
import type { RunningPort } from "../../runtime/server/index.ts";
import { copyJournal, type JournalTargets } from "./journal-copy.ts";
import type { LocalPlan } from "./local-restore.ts";
import { StoreRestore, UNLISTED, type StoreRestoreOptions } from "./store-restore.ts";

export type PreviewReport = CopyReport & ReturnType<typeof waitingOf>;

/** @param local null: the journals are in a store @returns a report on each journal that would be restored */
export async function previewRestore(local: LocalPlan | null, options: StoreRestoreOptions): Promise<PreviewReport[]> {
  const { served, decision, reason, waitingMessages, signal } = options;
  const request = { isAtGiven: true, cluster: served.coordinator.cluster, decision, isDryRun: true };
  const scratch = mkdtempSync(join(tmpdir(), "nemcon-dry-run-"));
  const running: RunningPort[] = [];
  const reports: PreviewReport[] = [];
  try {
    const { coordinators, participants } =
      local === null ? await new StoreRestore(options).copyJournals(scratch) : copyCoordinator(local, scratch);
    for (const { node, target } of coordinators) {
      if (local === null || local.causes.has(node)) {
        const plan = await planRestore(
          { ...request, node, target, at: "", stopped: local?.participants ?? [] },
          signal,
        );
        carryOut(plan, reason);
        reports.push(plan.report);
      }
      const config = { ...served.coordinator, ...UNLISTED, node, directory: target, journal: "" };
      running.push(await serveCoordinator(config, { log: silentLog() }));
    }
    const at = running.map(({ address }) => address).join();
    const plans = await Promise.all(participants.map((each) => planRestore({ ...request, ...each, at }, signal)));
    return [...reports, ...plans.map((plan) => ({ ...plan.report, ...waitingOf(plan, waitingMessages) }))];
  } finally {
    await Promise.all(running.map((each) => each.close()));
    rmSync(scratch, { recursive: true, force: true });
  }
}

/** The participants' files are only read, so they stay where they are. */
function copyCoordinator({ coordinator, participants, causes }: LocalPlan, scratch: string): JournalTargets {
  const target = copyJournal(coordinator.file, join(scratch, coordinator.service));
  const stale = participants.filter(({ service }) => causes.has(service));
  return {
    coordinators: [{ node: coordinator.service, target }],
    participants: stale.map(({ service, file }) => ({ node: service, target: file })),
  };
}
