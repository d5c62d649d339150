/** What a soak has to do: kinds of work, each with its jobs, and whose turn it is. */

import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { readManifest } from "../spec/manifest.ts";
import { soakOnly } from "../tiers.ts";

/** One run of Node, in the root of the repository. */
export interface Job {
  readonly args: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  /** The command that repeats it. */
  readonly command: string;
}

export interface Kind {
  readonly name: string;
  readonly jobs: readonly ((seed: number) => Job)[];
  /** Whether each of its jobs is due in every soak. Of the other kinds, a soak runs as many jobs as its time allows. */
  readonly isDue?: boolean;
}

/** The kind of a test file is the first one whose pattern it matches. */
const patterns = {
  "long-lived": /load\/long-lived\./,
  kills: /kill-at-|suites\/.*\/(transfers|old-copies|pipeline)\./,
  load: /suites\/bench\/|suites\/.*\/(flood|million|overload|sidecar|streams)\.|participant\/retention/,
  processes:
    /^test\/(suites(?!\/(simulations|sqlite)\/)|system|contract|released|cli|integration|repository|tools(?!\/spec))\//,
  models: /explore\/|ballots|tools\/spec/,
  statements: /^test\/(participant|suites\/sqlite)\//,
  units: /^test\/(coordinator|runtime)\//,
  schedules: /./,
} as const;

/** What a test file names if it does more in the soak, or takes a seed: itself, or by a helper. */
const DOES_MORE =
  /\b(inSoak|byTier|covering|coveredWith|inTurns|sampled|TIER|firstSeed|firstCases|describeContract|describeXa|testRaces|testDrawnPrograms|keyedOrders|killAtWrites|brokenOverDatabases)\b|env\["SEED"\]/;

function testFile(file: string, seed: number): Job {
  return {
    // Without --bail, a file that is stopped at the end of the soak would hide the tests that had failed until then.
    args: ["node_modules/vitest/vitest.mjs", "run", "--bail=1", file],
    environment: { TIER: "soak", SEED: String(seed) },
    command: `TIER=soak SEED=${seed} npx vitest run ${file}`,
  };
}

/** So few that every workload ends within half an hour on two processors. Later turns go on with other seeds. */
const SCHEDULES_PER_TURN = 150;

/**
 * Runs the workload under all safe protocols. A schedule that breaks a rule is shrunk and shown, with the command that
 * runs it again.
 */
function simulation(workload: string, seed: number): Job {
  const args = `simulate --workload ${workload} --seed ${seed} --schedules ${SCHEDULES_PER_TURN}`;
  return { args: ["cli/main.ts", ...args.split(" ")], environment: {}, command: `bin/nemcon.cjs ${args}` };
}

function configuration(name: string): Job {
  const args = ["--require", "--only", name];
  return { args: ["tools/spec.ts", ...args], environment: {}, command: `npm run spec -- ${args.join(" ")}` };
}

/** All that CI leaves out, or that does more in the soak. A new test file is found by what it imports. */
export async function kindsIn(root: string): Promise<Kind[]> {
  const { workloads } = (await import(pathToFileURL(join(root, "cli/commands/simulate.ts")).href)) as {
    readonly workloads: readonly string[];
  };
  const files = globSync("test/**/*.test.ts", { cwd: root, exclude: Object.keys(soakOnly) })
    .filter((file) => DOES_MORE.test(readFileSync(join(root, file), "utf8")))
    .toSorted();
  const kindOf = (file: string): string | undefined =>
    Object.entries(patterns).find(([, pattern]) => pattern.test(file))?.[0];
  const configurations = readManifest(join(root, "protocols", "spec", "expected.json")).filter(
    ({ sample }) => sample !== true,
  );
  return [
    ...Object.keys(patterns).map((name) => ({
      name,
      jobs: files.filter((file) => kindOf(file) === name).map((file) => (seed: number) => testFile(file, seed)),
      isDue: name === "schedules" || name === "long-lived",
    })),
    {
      name: "releases",
      jobs: Object.keys(soakOnly).map((file) => (seed: number) => testFile(file, seed)),
    },
    {
      name: "simulations",
      jobs: workloads.map((workload) => (seed: number) => simulation(workload, seed)),
      isDue: true,
    },
    { name: "specifications", jobs: configurations.map((entry) => () => configuration(entry.config)) },
  ];
}

export interface Turn {
  readonly kind: string;
  readonly job: Job;
  /** Notes how long the job has taken, and whether it has passed. */
  end(ms: number, hasPassed: boolean): void;
}

/**
 * Gives each kind a turn first, and then always the kind that has had the least time. The seed decides which kind is the
 * first, and with which job each kind begins. Until every job that is due has begun, the other kinds run only one job at
 * a time, since some of theirs take longer than a whole soak.
 */
export class Turns {
  private readonly kinds: { readonly kind: Kind; begun: number; running: number; ms: number }[];
  private readonly seed: number;
  private readonly owed: Set<(seed: number) => Job>;

  constructor(kinds: readonly Kind[], seed: number) {
    const first = seed % kinds.length;
    this.kinds = [...kinds.slice(first), ...kinds.slice(0, first)].map((kind) => ({
      kind,
      begun: 0,
      running: 0,
      ms: 0,
    }));
    this.seed = seed;
    this.owed = new Set(kinds.flatMap(({ isDue, jobs }) => (isDue === true ? jobs : [])));
  }

  /** The jobs that are due in every soak, and have not passed in this one. */
  get missed(): Job[] {
    return Array.from(this.owed, (make) => make(this.seed));
  }

  next(): Turn {
    const due = this.kinds.filter(({ kind, begun }) => kind.isDue === true && begun < kind.jobs.length);
    const isOtherRunning = this.kinds.some(({ kind, running }) => running > 0 && kind.isDue !== true);
    const candidates = due.length > 0 && isOtherRunning ? due : this.kinds;
    const [chosen] = candidates.toSorted((a, b) => a.running - b.running || a.ms - b.ms);
    if (chosen === undefined) throw new Error("there is no work");
    const { name, jobs } = chosen.kind;
    const make = jobs[(Math.floor(this.seed / this.kinds.length) + chosen.begun) % jobs.length];
    if (make === undefined) throw new Error(`there is no work of the kind ${name}`);
    // A job runs a few thousand seeds from its first one on.
    const job = make(this.seed + 10_000 * chosen.begun);
    chosen.begun += 1;
    chosen.running += 1;
    const end = (ms: number, hasPassed: boolean): void => {
      if (hasPassed) this.owed.delete(make);
      chosen.running -= 1;
      chosen.ms += ms;
    };
    return { kind: name, job, end };
  }
}
