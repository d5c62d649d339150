/** Runs one job of a soak, so that nothing is left of it even if it is stopped in the middle. */

import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, closeSync, existsSync, mkdtempSync, openSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { endGroup, removeFolder } from "../clean-up.ts";
import type { Job } from "./work.ts";

export interface Ended {
  readonly result: "passed" | "failed" | "stopped";
  readonly output: string;
}

/** @param stop ends the job, and all processes that it has started */
export async function runJob(root: string, { args, environment }: Job, stop: AbortSignal): Promise<Ended> {
  const folder = mkdtempSync(join(tmpdir(), "soak-"));
  // PostgreSQL runs as another user, and pg_basebackup makes its own folder.
  chmodSync(folder, 0o1777);
  const log = join(folder, "output");
  const descriptor = openSync(log, "a");
  const child = spawn(process.execPath, args, {
    cwd: root,
    env: { ...process.env, ...environment, TMPDIR: folder },
    stdio: ["ignore", descriptor, descriptor],
    detached: true,
  });
  closeSync(descriptor);
  const kill = (): void => void child.kill("SIGKILL");
  stop.addEventListener("abort", kill);
  try {
    const [code] = (await once(child, "exit")) as [number | null];
    const result = code === 0 ? "passed" : code === null && stop.aborted ? "stopped" : "failed";
    return { result, output: readFileSync(log, "utf8") };
  } finally {
    stop.removeEventListener("abort", kill);
    await endGroup(child.pid);
    unmountBelow(folder);
    // Servers in other process groups end with their standard input, and may write until then.
    removeFolder(folder);
  }
}

/** Tests of a full disk mount a small one. */
function unmountBelow(folder: string): void {
  if (!existsSync("/proc/mounts")) return;
  for (const line of readFileSync("/proc/mounts", "utf8").split("\n")) {
    const [, place = ""] = line.split(" ");
    if (place.startsWith(`${folder}/`)) spawnSync("umount", ["--lazy", place]);
  }
}
