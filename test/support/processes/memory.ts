/** How much memory a process has. */

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";

/** Resident, in MiB. */
export function memoryMib(pid: number): number {
  const kib =
    process.platform === "linux"
      ? /VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]
      : execFileSync("ps", ["-o", "rss=", "-p", String(pid)], { encoding: "utf8" });
  return Math.round(Number(kib) / 102.4) / 10;
}

/** What this process keeps in its heap and its buffers. It must run with `--expose-gc`. */
export function liveBytes(): number {
  // The memory of dead buffers is freed beside the program, and the second collection waits for that.
  globalThis.gc!();
  globalThis.gc!();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}
