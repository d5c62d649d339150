/** What `nemcon simulate` prints for people. */

import type { BrokenSchedule, Replayed, Tally } from "../../lab/index.ts";
import { type Output, counted } from "../output.ts";

interface Asked {
  readonly faults?: string;
  readonly workload?: string;
  readonly storage?: string;
  readonly bug?: string;
}

/** The command that runs a broken schedule again. */
export function commandFor({ protocol, seed }: BrokenSchedule, { faults, workload, storage, bug }: Asked): string {
  const words = ["nemcon", "simulate", "--protocol", protocol, "--seed", String(seed), "--schedules", "1"];
  if (faults !== undefined) words.push("--faults", faults);
  if (workload !== undefined) words.push("--workload", workload);
  if (storage !== undefined) words.push("--storage", storage);
  if (bug !== undefined) words.push("--bug", bug);
  return words.join(" ");
}

/** Prints which faults were injected, and how often. */
export function tellFaults({ faults }: Tally): string {
  const parts = Object.entries(faults).filter(([, count]) => count > 0);
  if (parts.length === 0) return "  no faults";
  return `  ${parts.map(([name, count]) => `${name} ${count.toLocaleString("en-US")}`).join(", ")}`;
}

/** Prints a broken schedule after it was shrunk: its steps, what happens, and which rule that breaks. */
export function tellReplay(
  broken: BrokenSchedule,
  options: Asked,
  { schedule, diagram, violations, runs }: Replayed,
  output: Output,
): void {
  output.answer("");
  for (const { rule, what } of violations) output.answer(output.style("red", `broken: ${rule}: ${what}`));
  output.answer("");
  output.answer(`The shortest schedule that still breaks it, found in ${counted(runs, "run")}:`);
  for (const line of schedule) output.answer(`  ${line}`);
  output.answer("");
  output.answer(diagram);
  output.answer(`Run it again: ${commandFor(broken, options)}`);
}
