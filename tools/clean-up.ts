/** Ends processes and deletes folders, so that nothing is left of work that is stopped in the middle. */

import { existsSync, rmSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

const GRACE_MS = 10_000;

/** Ends a process group. Its servers may shut down first, because a killed PostgreSQL leaves its shared memory behind. */
export async function endGroup(leader: number | undefined): Promise<void> {
  if (leader === undefined) return;
  // After SIGTERM alone PostgreSQL waits for its clients, and MariaDB ignores SIGINT.
  for (const signal of ["SIGINT", "SIGTERM", "SIGCONT"] as const) signalGroup(leader, signal);
  const deadline = performance.now() + GRACE_MS;
  while (signalGroup(leader, 0) && performance.now() < deadline) await sleep(20);
  signalGroup(leader, "SIGKILL");
}

/** @returns whether the group still has a process */
function signalGroup(leader: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(-leader, signal);
  } catch (error) {
    // macOS answers EPERM for a group of zombies.
    if (!["ESRCH", "EPERM"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
    return false;
  }
}

/** One call of rmSync can return early, if a server that is still ending deletes a file first. */
export function removeFolder(folder: string): void {
  while (existsSync(folder)) rmSync(folder, { recursive: true, force: true, maxRetries: 20, retryDelay: 200 });
}
