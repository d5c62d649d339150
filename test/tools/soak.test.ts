/** A soak gives each kind of work its turn, begins where its seed says, and leaves nothing of a job that it stops. */

import { existsSync, globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { workloads } from "../../cli/commands/simulate.ts";
import { runJob } from "../../tools/soak/job.ts";
import { kindsIn, Turns, type Job } from "../../tools/soak/work.ts";
import { leftOut } from "../../tools/tiers.ts";
import { freshDirectory } from "../cli/nemcon.ts";
import { isAlive } from "../support/processes/dev.ts";

const root = fileURLToPath(new URL("../../", import.meta.url));
const kinds = await kindsIn(root);

test.each([
  ["kills", "test/suites/protocols/kill-at-write/3pc.test.ts"],
  ["long-lived", "test/suites/servers/load/long-lived.test.ts"],
  ["load", "test/suites/servers/load/million.test.ts"],
  ["processes", "test/suites/recovery/by-hand.test.ts"],
  ["models", "test/lab/explore/paxos-commit.test.ts"],
  ["statements", "test/suites/sqlite/differential.test.ts"],
  ["schedules", "test/suites/simulations/databases-money.test.ts"],
  ["releases", "test/soak/upgrade.test.ts"],
  ["simulations", "--workload messages"],
  ["simulations", "--workload takeovers"],
  ["specifications", "--only PaxosCommit-2-3-2"],
])("the kind %s has %s", (kind, words) => {
  const commands = kinds.find(({ name }) => name === kind)?.jobs.map((job) => job(1).command);
  expect(commands).toContainEqual(expect.stringContaining(words));
});

test("every test file runs in CI or in the soak", () => {
  const inCi = globSync("test/**/*.test.ts", { cwd: root, exclude: leftOut("ci", []) });
  const soaked = kinds.flatMap(({ jobs }) => jobs.flatMap((job) => job(1).args));
  const all = globSync("test/**/*.test.ts", { cwd: root });
  expect(all.filter((file) => !inCi.includes(file) && !soaked.includes(file))).toEqual([]);
});

/** The turns of one processor, if jobs take as long as `msOf` says. */
function turnsFrom(seed: number, count: number, msOf: (kind: string) => number = () => 1) {
  const turns = new Turns(kinds, seed);
  return Array.from({ length: count }, () => {
    const turn = turns.next();
    turn.end(msOf(turn.kind), true);
    return { kind: turn.kind, command: turn.job.command };
  });
}

test("each kind has a turn before any has its second, and a slow kind gets no more time than the others", () => {
  const turns = turnsFrom(5, 5 * kinds.length, (kind) => (kind === "kills" ? 100 : 1)).map(({ kind }) => kind);
  expect(new Set(turns.slice(0, kinds.length)).size).toBe(kinds.length);
  expect(turns.filter((kind) => kind === "kills")).toHaveLength(1);
});

test("every job is the first one of some soak", () => {
  const withoutSeed = (command: string): string => command.replace(/(SEED=|--seed )\d+/, "");
  const length = kinds.length * Math.max(...kinds.map(({ jobs }) => jobs.length));
  const firsts = Array.from({ length }, (_, seed) => withoutSeed(turnsFrom(seed, 1)[0]?.command ?? ""));
  expect(new Set(firsts)).toEqual(new Set(kinds.flatMap(({ jobs }) => jobs.map((job) => withoutSeed(job(1).command)))));
});

/** The commands that end within a soak of 30 minutes on two processors, which run three jobs at a time. */
function endedInHalfAnHour(seed: number, minutesOf: (kind: string) => number): string[] {
  const turns = new Turns(kinds, seed);
  const begin = (now: number) => {
    const turn = turns.next();
    const minutes = minutesOf(turn.kind);
    return { turn, minutes, endsAt: now + minutes };
  };
  const ended: string[] = [];
  for (let running = [begin(0), begin(0), begin(0)]; ;) {
    const [first, ...others] = running.toSorted((a, b) => a.endsAt - b.endsAt);
    if (first === undefined || first.endsAt > 30) return ended;
    first.turn.end(first.minutes * 60_000, true);
    ended.push(first.turn.job.command);
    running = [...others, begin(first.endsAt)];
  }
}

test.each([0.1, 5, 60])("every long simulation runs in each soak of 30 minutes, if other jobs take %d", (minutes) => {
  const files = globSync("test/{lab/simulate,conformance,suites/simulations}/*.test.ts", { cwd: root }).filter((file) =>
    /\b(inSoak|byTier|brokenOverDatabases)\b/.test(readFileSync(join(root, file), "utf8")),
  );
  expect(files).toContain("test/lab/simulate/tickets.test.ts");
  const simulations = [...files, "long-lived.test.ts", ...workloads.map((workload) => `--workload ${workload} `)];
  const minutesOfDue: Readonly<Record<string, number>> = { schedules: 2, simulations: 2, "long-lived": 8 };
  const minutesOf = (kind: string): number => minutesOfDue[kind] ?? minutes;
  for (let seed = 1; seed <= 200; seed += 1) {
    const ended = endedInHalfAnHour(seed, minutesOf).join("\n");
    expect(
      simulations.filter((each) => !ended.includes(each)),
      `seed ${seed}`,
    ).toEqual([]);
  }
});

test("a simulation is missed until it has passed once", () => {
  const turns = new Turns(
    kinds.filter(({ name }) => name === "simulations" || name === "kills"),
    0,
  );
  for (let count = 0; count < 4 * workloads.length; count += 1) {
    const turn = turns.next();
    turn.end(1, turn.kind === "simulations" && !turn.job.command.includes("convoys"));
  }
  expect(turns.missed.map(({ command }) => command)).toEqual([expect.stringContaining("--workload convoys")]);
});

const script = (source: string): Job => ({ args: ["--eval", source], environment: {}, command: "" });

test.each([
  [0, "passed"],
  [3, "failed"],
])("a job that ends with %i has %s, and its output is kept", async (code, result) => {
  const job = script(`console.log("out"); console.error("error"); process.exitCode = ${code};`);
  expect(await runJob(root, job, new AbortController().signal)).toEqual({ result, output: "out\nerror\n" });
});

test("a job that is stopped leaves no process and no temporary file", async () => {
  const file = join(freshDirectory(), "started");
  const job = script(`
    const { pid } = child_process.spawn("sleep", ["999"]);
    fs.writeFileSync(${JSON.stringify(file)}, JSON.stringify([pid, os.tmpdir()]));`);
  const stop = new AbortController();
  const ended = runJob(root, job, stop.signal);
  await expect.poll(() => readFileSync(file, "utf8")).toContain("]");
  const [pid, folder] = JSON.parse(readFileSync(file, "utf8")) as [number, string];
  stop.abort();
  expect((await ended).result).toBe("stopped");
  expect(existsSync(folder)).toBe(false);
  await expect.poll(() => isAlive(pid)).toBe(false);
});

test("a server of a stopped job can clean up before it ends", async () => {
  const memory = join(freshDirectory(), "shared-memory");
  const server = `trap 'trap "" INT TERM; sleep 0.2; rm "$0"; exit' INT; trap "" TERM; : > "$0"; while :; do sleep 0.05; done`;
  const job = script(`child_process.spawn("sh", ${JSON.stringify(["-c", server, memory])});`);
  const stop = new AbortController();
  const ended = runJob(root, job, stop.signal);
  await expect.poll(() => existsSync(memory)).toBe(true);
  stop.abort();
  await ended;
  expect(existsSync(memory)).toBe(false);
});
