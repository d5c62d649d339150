/** `nemcon simulate --workload takeovers`: replicas over a shared journal, which have a simulated world of their own. */

import { fromClone } from "../../lab/index.ts";
import { runTakeoverBatch, type TakeoverTally } from "../../lab/takeovers/index.ts";
import { exit } from "../../runtime/base/errors/index.ts";
import { counted, type Output } from "../output.ts";
import type { Shell } from "../shell.ts";

interface Asked {
  readonly seed: number;
  readonly schedules: number;
  readonly bug?: string;
}

export async function simulateTakeovers({ seed, schedules, bug }: Asked, shell: Shell): Promise<void> {
  const { output, signal } = shell;
  const planted =
    bug === undefined ? {} : (await fromClone(import("../../lab/bugs/takeovers.ts"))).takeoverBugNamed(bug).planted;
  const started = performance.now();
  const progress = (done: number): void => output.status(`${done} of ${counted(schedules, "schedule")}`);
  const tally = await runTakeoverBatch({ seed, schedules, planted, signal, progress });
  output.status("");
  const { broken, events, counts, hash } = tally;
  const seconds = (performance.now() - started) / 1000;
  const command = `nemcon simulate --workload takeovers --seed ${broken?.seed} --schedules 1${bug === undefined ? "" : ` --bug ${bug}`}`;
  const isWhole = tally.schedules === schedules;
  shell.exitCode = broken !== null ? exit.failed : isWhole ? exit.done : exit.unknown;
  if (!output.json) return tell(tally, { command, isWhole }, output);
  const violations = (broken === null ? [] : [broken]).map((each) => ({
    seed: each.seed,
    rules: each.violations.map(({ rule, what }) => ({ rule, what })),
    command,
    story: each.story,
  }));
  output.document({ seed, schedules: tally.schedules, events, seconds, faults: counts, violations, hash });
}

function tell(
  { schedules, events, counts, hash, broken }: TakeoverTally,
  { command, isWhole }: { readonly command: string; readonly isWhole: boolean },
  output: Output,
): void {
  output.answer(`takeovers: ${counted(schedules, "schedule")}, ${counted(events, "event")}, hash ${hash}`);
  const parts = Object.entries(counts).map(([what, count]) => `${what} ${count.toLocaleString("en-US")}`);
  output.note(`  ${parts.toSorted().join(", ")}`);
  if (broken === null)
    return output.answer(
      isWhole
        ? `${output.style("green", "VALID")}: no rule is broken`
        : `${output.style("yellow", "UNKNOWN")}: stopped early; no rule was broken until then`,
    );
  output.answer(["", ...broken.story, ""].join("\n"));
  for (const { rule, what } of broken.violations) output.answer(output.style("red", `broken: ${rule}: ${what}`));
  output.answer(`Run it again: ${command}`);
  output.answer(`${output.style("red", "INVALID")}: a takeover breaks "${broken.violations[0]?.rule}"`);
}
