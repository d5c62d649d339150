/** CPU time and memory of processes, and CPU time of the whole machine, as Linux reports it; NaN on other systems. */

import { readFileSync } from "node:fs";

/** The unit in which the kernel counts CPU time, on every Linux that Node runs on. */
const MS_PER_TICK = 10;

/** User and system time of a process with all its threads, in milliseconds; NaN where it is unknown. */
export function processCpuMs(pid: number): number {
  const text = read(`/proc/${pid}/stat`);
  // The command's name is in parentheses, and may itself contain any characters.
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
  return (Number(fields[11]) + Number(fields[12])) * MS_PER_TICK;
}

/** The resident memory of a process, with its share of files, in MiB. */
export function processMiB(pid: number): number {
  return Number(/^VmRSS:\s*(\d+) kB$/m.exec(read(`/proc/${pid}/status`))?.[1]) / 1024;
}

/**
 * How long all processors together were busy, in milliseconds, including time that the hypervisor gave to others; NaN
 * where it is unknown.
 */
export function machineCpuMs(): number {
  const [, user, nice, system, , , irq, softirq, steal] = read("/proc/stat").split("\n", 1)[0]?.split(/\s+/) ?? [];
  const busy = [user, nice, system, irq, softirq, steal].map(Number);
  return busy.reduce((sum, ticks) => sum + ticks, 0) * MS_PER_TICK;
}

function read(file: string): string {
  try {
    return readFileSync(file, "utf8");
  } catch {
    return "";
  }
}
