/** Writes the report of a comparison into a directory of its own, and a copy beside it that is always the latest. */

import { copyFileSync, mkdirSync, writeFileSync } from "node:fs";
import { arch, cpus, platform } from "node:os";
import { join, resolve } from "node:path";
import { version } from "../../runtime/host/process/index.ts";
import type { Comparison } from "./compare.ts";
import type { Moment } from "./faults.ts";
import { pageOf } from "./page.ts";
import type { Circumstances } from "./situation.ts";
import type { TotalCosts } from "./totals.ts";

export interface ReportContext {
  /** The command that repeats the comparison. */
  readonly command: string;
  readonly situation: Circumstances;
  readonly acceptors: readonly number[];
  readonly totals: readonly TotalCosts[];
  readonly caution: string | null;
  readonly workload: string | null;
  readonly moment: Moment | null;
}

export type WrittenReport =
  | { readonly file: string }
  /** It can't be written there. What was found is still worth an answer. */
  | { readonly file: null; readonly why: string };

const SHARED_JOURNAL = [
  "Shared journal",
  "one PostgreSQL without a standby, which no fault strikes, and no acceptors",
] as const;

export function writeReport(
  directory: string,
  { runs, drawings, cutShort }: Comparison,
  context: ReportContext,
): WrittenReport {
  const now = new Date();
  const page = pageOf({
    runs,
    drawings,
    cutShort,
    totals: context.totals,
    caution: context.caution,
    workload: context.workload,
    moment: context.moment,
    situation: context.situation,
    circumstances: [
      ["Command", context.command],
      ["When", now.toISOString().slice(0, 16).replace("T", " ")],
      ["Software", `nemcon ${version()}, Node ${process.versions.node}`],
      ["Machine", `${cpus()[0]?.model.trim() ?? "unknown processor"}, ${cpus().length} cores, ${platform()} ${arch()}`],
      [
        "Servers",
        `2 coordinators, a participant for each database, ${context.acceptors.join(", ")} acceptors, each a process with forced writes`,
      ],
      ...(runs.some(({ journal }) => journal === "shared") ? [SHARED_JOURNAL] : []),
      ["Latency", "is measured from each transaction's scheduled start, so it includes waiting during an outage"],
    ],
  });
  const own = join(directory, now.toISOString().slice(0, 19).replaceAll(":", "-"));
  const latest = join(directory, "latest");
  const file = resolve(own, "index.html");
  try {
    mkdirSync(own, { recursive: true });
    writeFileSync(file, page);
  } catch (cause) {
    return { file: null, why: cause instanceof Error ? cause.message : String(cause) };
  }
  try {
    mkdirSync(latest, { recursive: true });
    copyFileSync(file, join(latest, "index.html"));
  } catch {
    // The report itself is there.
  }
  return { file };
}
