/**
 * Where a process spends its time: a CPU profile of V8, summed up by the folders and packages that the code belongs to.
 */

import { globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

export interface Profile {
  readonly process: string;
  /**
   * How long the main thread was busy from the start of the process to its end. Waiting for the disk counts, idle time
   * does not.
   */
  readonly busySeconds: number;
  /** Shares of `busySeconds`, the largest first. */
  readonly parts: readonly { readonly part: string; readonly share: number }[];
  readonly functions: readonly { readonly name: string; readonly share: number }[];
}

interface Frame {
  readonly functionName: string;
  readonly url: string;
  /** The first line is 0. */
  readonly lineNumber: number;
}

interface CpuProfile {
  readonly nodes: readonly { readonly id: number; readonly callFrame: Frame }[];
  /** The id of the node that was running, for each sample. */
  readonly samples: readonly number[];
  /** The time before each sample, in microseconds. */
  readonly timeDeltas: readonly number[];
}

const SAMPLE_US = 500;
/** Node names a profile CPU.DATE.TIME.PID.THREAD.NUMBER.cpuprofile. */
const MAIN_THREADS = "CPU.*.*.*.0.*.cpuprofile";
const IDLE = "(idle)";
const FUNCTIONS_SHOWN = 8;
const root = fileURLToPath(new URL("../../../", import.meta.url));

/** @returns options for Node's command line, so that the process writes its profile when it ends */
export function profiling(directory: string, process: string): string[] {
  // Its threads and child processes inherit these options. Under one name, their profiles would overwrite its own.
  return ["--cpu-prof", `--cpu-prof-dir=${join(directory, process)}`, `--cpu-prof-interval=${SAMPLE_US}`];
}

/** Reads the busiest profile of each process and its children, in the order of their names. */
export function readProfiles(directory: string): Profile[] {
  const all = globSync(`*/${MAIN_THREADS}`, { cwd: directory }).map((file) =>
    summedUp(dirname(file), JSON.parse(readFileSync(join(directory, file), "utf8")) as CpuProfile),
  );
  const busiestLast = all.toSorted((a, b) => a.busySeconds - b.busySeconds);
  return [...new Map(busiestLast.map((each) => [each.process, each])).values()].toSorted((a, b) =>
    a.process.localeCompare(b.process),
  );
}

export function summedUp(process: string, { nodes, samples, timeDeltas }: CpuProfile): Profile {
  const frames = new Map(nodes.map(({ id, callFrame }) => [id, callFrame]));
  const parts = new Map<string, number>();
  const functions = new Map<string, number>();
  let busyUs = 0;
  for (const [at, id] of samples.entries()) {
    const frame = frames.get(id);
    const us = timeDeltas[at] ?? 0;
    if (frame === undefined || frame.functionName === IDLE) continue;
    busyUs += us;
    add(parts, partOf(frame), us);
    add(functions, nameOf(frame), us);
  }
  const shares = (sums: ReadonlyMap<string, number>): [string, number][] =>
    [...sums].map(([name, us]): [string, number] => [name, us / busyUs]).toSorted(([, a], [, b]) => b - a);
  return {
    process,
    busySeconds: busyUs / 1_000_000,
    parts: shares(parts).map(([part, share]) => ({ part, share })),
    functions: shares(functions)
      .slice(0, FUNCTIONS_SHOWN)
      .map(([name, share]) => ({ name, share })),
  };
}

/** @returns the folder or the package of a function; or "Node and V8" */
function partOf({ functionName, url }: Frame): string {
  if (functionName === "(garbage collector)") return "garbage collection";
  const file = fileIn(url);
  if (file === null) return "Node and V8";
  const inPackage = file.split("node_modules/").at(-1) ?? "";
  if (file.includes("node_modules/")) return inPackage.split("/", inPackage.startsWith("@") ? 2 : 1).join("/");
  return file.slice(0, file.lastIndexOf("/"));
}

function nameOf({ functionName, url, lineNumber }: Frame): string {
  const file = fileIn(url);
  const name = functionName === "" ? "(nameless)" : functionName;
  return file === null ? name : `${name} ${file.split("node_modules/").at(-1) ?? file}:${lineNumber + 1}`;
}

/** @returns the path below the root of the repository; null: the code is in no file of it, and in no package */
function fileIn(url: string): string | null {
  if (!url.startsWith("file:") && !url.startsWith("/")) return null;
  const path = url.startsWith("file:") ? fileURLToPath(url) : url;
  if (path.startsWith(root)) return path.slice(root.length).replaceAll("\\", "/");
  return path.includes("node_modules/") ? path : null;
}

function add(sums: Map<string, number>, name: string, us: number): void {
  sums.set(name, (sums.get(name) ?? 0) + us);
}
