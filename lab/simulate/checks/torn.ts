/**
 * Checks, after one node has run on an older copy of its directory, that no transaction is committed at one participant
 * and not at another.
 */

import type { TransactionId } from "../../../protocols/index.ts";
import type { Disk } from "../world/disk.ts";
import type { ScheduleViolation } from "./judges.ts";
import type { SchedulePlan } from "../schedule/plan.ts";
import type { World } from "../world/world.ts";

/** @param plans the transactions that began before that */
export function tornIn(world: World, plans: Iterable<SchedulePlan>): ScheduleViolation[] {
  const isRefused = world.copy?.wasRefused === true;
  const violations: ScheduleViolation[] = [];
  for (const { id, work } of plans) {
    const writers = [...work].filter(([, items]) => items.some((item) => item.startsWith("add"))).map(([node]) => node);
    const done = writers.filter((node) => world.host(node).latest.image.applied.has(id));
    // If a refusal has ended the run, branches that are still in doubt wait for the latest directory.
    const undone = writers.filter(
      (node) => !done.includes(node) && (!isRefused || hasAborted(world.host(node).latest, id)),
    );
    if (done.length > 0 && undone.length > 0)
      violations.push({
        rule: "agreement",
        what: `${id} is committed at ${done.join(", ")} and not at ${undone.join(", ")}`,
      });
  }
  return violations;
}

function hasAborted(disk: Disk, id: TransactionId): boolean {
  return [...disk.durable()].some(
    (entry) => entry.kind === "closed" && entry.transaction === id && entry.outcome.outcome === "aborted",
  );
}
