/** The machine's living processes, for signals that go to only some of a command's processes. */

import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { constants } from "node:os";
import { basename } from "node:path";

export interface ProcessEntry {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  readonly isShell: boolean;
}

const SHELL = /^-?(a|ba|da|k|z)?sh$/;

/** Empty if the system does not list its processes. Linux is asked directly, since small images have no `ps`. */
export function listProcesses(): ProcessEntry[] {
  const lines = process.platform === "linux" ? linesOfProc() : linesOfPs();
  return lines.flatMap((line) => {
    const [pid, state, parent, group, program = ""] = line.trim().split(/\s+/);
    if (state === undefined || state.startsWith("Z")) return [];
    return [{ pid: Number(pid), parent: Number(parent), group: Number(group), isShell: SHELL.test(basename(program)) }];
  });
}

function linesOfPs(): string[] {
  const columns = ["pid=", "stat=", "ppid=", "pgid=", "args="].flatMap((column) => ["-o", column]);
  const { error, stdout } = spawnSync("ps", ["-A", ...columns], { encoding: "utf8" });
  return error === undefined ? stdout.split("\n") : [];
}

function linesOfProc(): string[] {
  const pids = orEmpty(() => readdirSync("/proc")).filter((name) => /^\d+$/.test(name));
  return pids.flatMap((pid) =>
    orEmpty(() => {
      const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
      // The name in parentheses may contain spaces.
      const stateParentGroup = stat.slice(stat.lastIndexOf(")") + 2).split(" ", 3);
      const program = readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0", 1);
      return [[pid, ...stateParentGroup, ...program].join(" ")];
    }),
  );
}

/** Whether a process has a handler for a signal. Only Linux tells that. */
export function catches({ pid }: ProcessEntry, signal: NodeJS.Signals): boolean {
  const [mask = "0"] = orEmpty(
    () => /^SigCgt:\s*(\w+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.slice(1) ?? [],
  );
  return (BigInt(`0x${mask}`) >> BigInt(constants.signals[signal] - 1)) % 2n === 1n;
}

/** A process may end while it is read, and /proc may not be mounted. */
function orEmpty(read: () => string[]): string[] {
  try {
    return read();
  } catch {
    return [];
  }
}

/** The roots, and recursively the children of each process that `isFollowed` accepts. */
export function withDescendants(
  roots: readonly ProcessEntry[],
  all: readonly ProcessEntry[],
  isFollowed: (entry: ProcessEntry) => boolean,
): ProcessEntry[] {
  const found = new Set(roots);
  for (const entry of found) {
    if (!isFollowed(entry)) continue;
    for (const other of all) if (other.parent === entry.pid) found.add(other);
  }
  return [...found];
}
