/** The CPU time of processes and their descendants, as Linux reports it. */

import { globSync, readFileSync } from "node:fs";

export interface TimedProcess {
  /** Processes of one name are added up. */
  readonly name: string;
  readonly pid: number;
  /** The name under which its descendants count. Default: its own. */
  readonly descendants?: string;
}

/** The unit in which the kernel counts CPU time, on every Linux that Node runs on. */
const MS_PER_TICK = 10;

/** User and system time in milliseconds, by name. It is empty on other systems. */
export function cpuMsOf(watched: readonly TimedProcess[]): Map<string, number> {
  const all = globSync("/proc/[0-9]*").flatMap(statOf);
  const children = Map.groupBy(all, ({ parent }) => parent);
  const belowMs = ({ pid, endedMs }: ProcessStat): number =>
    (children.get(pid) ?? []).reduce((sum, child) => sum + child.ownMs + belowMs(child), endedMs);
  const sums = new Map<string, number>();
  for (const { name, pid, descendants = name } of watched) {
    const stat = all.find((each) => each.pid === pid);
    if (stat === undefined) continue;
    sums.set(name, (sums.get(name) ?? 0) + stat.ownMs);
    sums.set(descendants, (sums.get(descendants) ?? 0) + belowMs(stat));
  }
  return sums;
}

/** `endedMs` is the time of its children that have ended. */
type ProcessStat = Readonly<Record<"pid" | "parent" | "ownMs" | "endedMs", number>>;

function statOf(folder: string): ProcessStat[] {
  try {
    const text = readFileSync(`${folder}/stat`, "utf8");
    // The command's name is in parentheses, and may itself contain any characters.
    const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
    const msAt = (at: number): number => (Number(fields[at]) + Number(fields[at + 1])) * MS_PER_TICK;
    return [{ pid: Number.parseInt(text), parent: Number(fields[1]), ownMs: msAt(11), endedMs: msAt(13) }];
  } catch {
    // The process has ended since it was listed.
    return [];
  }
}
