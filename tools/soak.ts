/**
 * `npm run soak -- --minutes M`: runs what is too long for CI, with fresh seeds, until the time is over or a job fails.
 * The kinds of work in tools/soak/work.ts share the time, and the simulations go first.
 * `--seed N` begins where an earlier soak began. A failure prints its output, and the command that repeats it.
 */

import { randomInt } from "node:crypto";
import { setMaxListeners } from "node:events";
import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { runJob } from "./soak/job.ts";
import { kindsIn, Turns, type Turn } from "./soak/work.ts";

const root = fileURLToPath(new URL("../", import.meta.url));
const { values } = parseArgs({ options: { minutes: { type: "string", default: "10" }, seed: { type: "string" } } });
const minutes = Number(values.minutes);
const seed = Number(values.seed ?? randomInt(1, 1_000_000_000));
/** A timer waits for 24 days at most. */
const MOST_MINUTES = 30_000;
if (!(minutes > 0 && minutes <= MOST_MINUTES && Number.isSafeInteger(seed) && seed > 0)) {
  process.stderr.write("usage: npm run soak -- --minutes M [--seed N]\n");
  process.exit(64);
}

/** How many jobs run at a time. Most of them keep one processor busy, and some wait much. */
const AT_ONCE = Math.min(availableParallelism() + 1, 8);

const kinds = await kindsIn(root);
const turns = new Turns(kinds, seed);
const passed = new Map(kinds.map(({ name }) => [name, 0]));
const failures: string[] = [];
/** By a failure, or by a signal. */
const given = new AbortController();
const over = AbortSignal.any([given.signal, AbortSignal.timeout(Math.ceil(minutes * 60_000))]);
setMaxListeners(0, given.signal, over);
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => given.abort());

function say(text: string): void {
  process.stdout.write(`${text}\n`);
}

async function run(turn: Turn): Promise<void> {
  const { kind, job } = turn;
  const beganMs = performance.now();
  const { result, output } = await runJob(root, job, over);
  const ms = performance.now() - beganMs;
  say(`${result.padEnd(8)}${(ms / 1_000).toFixed(0).padStart(5)} s  ${kind.padEnd(15)}${job.command}`);
  if (result === "passed") passed.set(kind, (passed.get(kind) ?? 0) + 1);
  if (result === "failed") {
    failures.push(`${output}\nThis failed. To repeat it: ${job.command}`);
    given.abort();
  }
  turn.end(ms, result === "passed");
}

async function work(): Promise<void> {
  while (!over.aborted) await run(turns.next());
}

say(`A soak of ${minutes} minutes, --seed ${seed}`);
await Promise.all(Array.from({ length: AT_ONCE }, work));
const missed = turns.missed.map(({ command }) => `\n  ${command}`).join("");
say(missed === "" ? "Every long simulation has passed." : `The soak ended before these simulations passed:${missed}`);
for (const failure of failures) say(failure);
say(`Jobs that passed: ${Array.from(passed, ([kind, count]) => `${kind} ${count}`).join(", ")}`);
say(`${[...passed.values()].reduce((sum, count) => sum + count)} passed, ${failures.length} failed`);
process.exitCode = failures.length > 0 ? 1 : given.signal.aborted ? 130 : 0;
