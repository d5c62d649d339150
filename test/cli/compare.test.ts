/** `nemcon compare`: its verdict and exit code, what distance costs, and arguments that make no sense. */

import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeEach, expect, test, vi } from "vitest";
import type { Comparison } from "../../lab/compare/compare.ts";
import type { CompareOptions } from "../../lab/compare/plan.ts";
import { timeoutsFrom } from "../../lab/compare/timeouts.ts";
import { distanceTable, verdictOf } from "../../cli/compare/tell.ts";
import type { ComparedRun, RunVerdict } from "../../lab/compare/index.ts";
import { comparedRun } from "../lab/compare/runs.ts";
import { nemcon } from "./nemcon.ts";

const directory = mkdtempSync(join(tmpdir(), "nemcon-regions-"));
afterAll(() => rmSync(directory, { recursive: true }));

function regionsFile(name: string, content: unknown): string {
  const file = join(directory, name);
  writeFileSync(file, JSON.stringify(content));
  return file;
}

test.each<[safe: readonly RunVerdict[], unsafe: readonly RunVerdict[], verdict: RunVerdict]>([
  [["valid"], ["invalid"], "valid"],
  [["valid", "unknown"], [], "unknown"],
  [["unknown", "invalid"], ["valid"], "invalid"],
])("protocols that must not lose changes: %j; those that may: %j; the comparison: %s", (safe, unsafe, verdict) => {
  const runs = [
    ...safe.map((each) => ({ expected: "valid", verdict: each })),
    ...unsafe.map((each) => ({ expected: "invalid", verdict: each })),
  ];
  expect(verdictOf({ runs: runs as ComparedRun[], cutShort: null })).toBe(verdict);
});

/** Stands for the cluster. */
const compare = vi.hoisted(() => vi.fn<(options: CompareOptions) => Promise<Comparison>>());
vi.mock("../../lab/compare/compare.ts", () => ({ compare }));

/** No PostgreSQL is installed. */
vi.mock("../../lab/bench/databases/postgres-server.ts", () => ({ postgresPrograms: () => null }));

function finds(found: Parameters<typeof comparedRun>[0], cutShort: string | null = null): void {
  const runs = [{ ...comparedRun(found), perCommit: null, costs: null }];
  compare.mockResolvedValue({ runs, drawings: [], cutShort, directories: [] });
}

beforeEach(() => void compare.mockReset());

test.each<[verdict: RunVerdict, why: string, code: number]>([
  ["valid", "", 0],
  ["invalid", "row 1 is missing", 1],
  ["unknown", "no branch was in doubt when the fault struck", 2],
])("a comparison that is %s says why, also by its exit code", async (verdict, why, expected) => {
  finds({ verdict, why });
  const { code, stdout } = await nemcon(["compare", "--report", directory]);
  expect(code).toBe(expected);
  expect(stdout).toContain(why);
});

test("a comparison that was stopped early has no verdict, unless databases disagree by then", async () => {
  finds({}, "The disk is full.");
  const stopped = await nemcon(["compare", "--report", directory]);
  expect(stopped).toMatchObject({ code: 2, stderr: expect.stringMatching(/The disk is full\.\n$/) });
  finds({ verdict: "invalid" }, "The disk is full.");
  expect(await nemcon(["compare", "--report", directory])).toMatchObject({ code: 1 });
});

test("the table has outcomes, p50 and p99, and the longest lock", async () => {
  const latencyMs = { p50: 12, p90: 40, p99: 900, max: 1_300 };
  finds({ committed: 100, aborted: 20, unknown: 3, latencyMs, lockedMs: { max: 7_000, struck: null, others: null } });
  const { stdout } = await nemcon(["compare", "--report", directory]);
  expect(stdout).toMatch(/committed +aborted +unknown +p50 +p99 +rows locked for\n/);
  expect(stdout).toMatch(/2pc +agree +100 +20 +3 +12\sms +900\sms +7\.0\ss\n/);
});

test("the options reach the cluster, and the report has the command that repeats the comparison", async () => {
  finds({});
  const asked =
    "compare --protocols paxos-commit --faults pause --at voted --seconds 7 --rate 30 --acceptors 1,5 --workload kv --repeat 3 --seed 42";
  const { stdout } = await nemcon([...asked.split(" "), "--report", directory, "--json"]);
  expect(compare.mock.lastCall?.[0]).toEqual({
    protocols: ["paxos-commit"],
    faults: ["pause"],
    moment: "voted",
    outageMs: 7_000,
    perSecond: 30,
    acceptors: [1, 5],
    workload: "kv",
    repeat: 3,
    timeouts: timeoutsFrom("short"),
    databases: "sqlite",
    isEnlisted: false,
    participants: null,
    latencyMs: 0,
    seed: 42,
    directory: null,
  });
  const { report } = JSON.parse(stdout) as { readonly report: string };
  expect(readFileSync(report, "utf8")).toContain(`nemcon ${asked}<`);
});

test.each([
  [
    "--timeouts shipped --databases postgres --participants 4 --latency 5",
    /4 of PostgreSQL.*as shipped.*in 4 databases.*takes 5 ms/,
  ],
  ["--enlisted", /2 of PostgreSQL.*shorter than shipped.*an enlisted service/],
])("the first screen and the report's command say that %s ran", async (flags, said) => {
  finds({});
  const { stdout } = await nemcon(["compare", ...flags.split(" "), "--report", directory, "--json"]);
  const { report, situation } = JSON.parse(stdout) as { report: string; situation: unknown };
  expect(JSON.stringify(situation)).toMatch(said);
  expect(readFileSync(report, "utf8")).toContain(`--acceptors 3 ${flags} --seed 1<`);
});

test("a fault that needs the right to mount is left out of all, and refused before the start where it is named", async () => {
  const environment = { PATH: directory };
  finds({});
  const all = await nemcon(["compare", "--faults", "all", "--report", directory], { environment });
  expect(all.stderr).toMatch(/full-disk is left out.*\n.*database-crash is left out/);
  expect(compare.mock.lastCall?.[0].faults).not.toContain("full-disk");
  const real = await vi.importActual<{ compare: typeof compare }>("../../lab/compare/compare.ts");
  compare.mockImplementation(real.compare);
  const kept = join(directory, "unmounted");
  const named = await nemcon(["compare", "--faults", "none,full-disk", "--directory", kept], { environment });
  expect(named).toMatchObject({ code: 64, stderr: expect.stringContaining("right to mount") });
  expect(existsSync(kept)).toBe(false);
});

test("what is named twice is run once: the report has one place for it", async () => {
  finds({});
  const twice = ["--protocols", "2pc,paxos-commit,2pc", "--faults", "pause,pause", "--acceptors", "3,3"];
  await nemcon(["compare", ...twice, "--report", directory]);
  expect(compare.mock.lastCall?.[0]).toMatchObject({
    protocols: ["2pc", "paxos-commit"],
    faults: ["pause"],
    acceptors: [3],
  });
});

test("2pc with a shared journal runs only where it is named, and has a name of its own in table, page and JSON", async () => {
  finds({ journal: "shared" });
  const { stdout } = await nemcon(["compare", "--protocols", "all", "--report", directory]);
  expect(compare.mock.lastCall?.[0].protocols).not.toContain("2pc-shared");
  expect(stdout).toMatch(/2pc-shared +agree/);
  const named = await nemcon(["compare", "--protocols", "2pc-shared", "--report", directory, "--json"]);
  expect(compare.mock.lastCall?.[0].protocols).toEqual(["2pc-shared"]);
  const { runs, report } = JSON.parse(named.stdout) as { runs: unknown; report: string };
  expect(runs).toMatchObject([{ protocol: "2pc", journal: "shared" }]);
  expect(readFileSync(report, "utf8")).toContain("Two-phase commit with a shared journal");
});

test.each([
  [["--simulated"], "real processes only"],
  [["--faults", "slow-disk,full-disk"], "no journal on a coordinator's disk"],
  [["--acceptors", "3"], "has no acceptors"],
])("2pc with a shared journal is refused with %j", async (args, why) => {
  const { code, stderr } = await nemcon(["compare", "--protocols", "2pc-shared", ...args]);
  expect({ code, stderr }).toEqual({ code: 64, stderr: expect.stringContaining(why) });
});

test("without PostgreSQL, 2pc with a shared journal is refused before any other protocol has run", async () => {
  const real = await vi.importActual<{ compare: typeof compare }>("../../lab/compare/compare.ts");
  compare.mockImplementation(real.compare);
  const kept = join(directory, "kept");
  const { code, stderr } = await nemcon(["compare", "--protocols", "2pc,2pc-shared", "--directory", kept]);
  expect(code).not.toBe(0);
  expect(stderr).toContain("apt install postgresql");
  expect(existsSync(kept)).toBe(false);
});

interface Simulated {
  readonly simulated: readonly {
    readonly protocol: string;
    readonly commitMs: { readonly p50: number };
    readonly regionLossMs: number | null;
  }[];
}

/** Every region is as far from each other one. */
const evenly = (regions: number, ms: number) => ({
  regions: Array.from({ length: regions }, (_, index) => `region ${index + 1}`),
  oneWayMs: Array.from({ length: regions }, (_, from) =>
    Array.from({ length: regions }, (_, to) => (from === to ? 0 : ms)),
  ),
});

test("between distant regions two-phase commit is quick, and blocked when the coordinator's region is lost", async () => {
  const file = regionsFile("three.json", evenly(3, 50));
  const { code, stdout } = await nemcon(["compare", "--simulated", "--regions", file, "--json"]);
  const { simulated } = JSON.parse(stdout) as Simulated;
  const by = Object.fromEntries(simulated.map((run) => [run.protocol, run]));
  expect(code).toBe(0);
  // A round trip for the votes of two-phase commit, and two for three-phase commit.
  expect(by["2pc"]?.commitMs.p50).toBeGreaterThanOrEqual(100);
  expect(by["2pc"]?.commitMs.p50).toBeLessThan(130);
  expect(by["3pc"]?.commitMs.p50).toBeGreaterThanOrEqual(200);
  expect(by["2pc"]?.regionLossMs).toBeNull();
  expect(by["3pc"]?.regionLossMs).toBeLessThan(3_000);
  expect(by["paxos-commit"]?.regionLossMs).toBeLessThan(1_000);
});

test("databases that hear the decision from the acceptors do so when the coordinator's region is lost", async () => {
  const file = regionsFile("fast.json", evenly(3, 50));
  const { stdout } = await nemcon([
    "compare",
    "--simulated",
    "--protocols",
    "paxos-commit-fast",
    "--regions",
    file,
    "--json",
  ]);
  const { simulated } = JSON.parse(stdout) as Simulated;
  expect(simulated[0]?.regionLossMs).toBeLessThan(1_000);
});

test("the timeouts of a file decide how long a lost region keeps the others in doubt", async () => {
  const regions = regionsFile("timed.json", evenly(3, 50));
  const timeouts = regionsFile("slow.json", {
    times: { decisionMs: 30_000, retryCapMs: 30_000 },
    links: { pingMs: 20_000 },
  });
  const { stdout } = await nemcon([
    "compare",
    "--simulated",
    "--protocols",
    "paxos-commit",
    "--regions",
    regions,
    "--timeouts",
    timeouts,
    "--json",
  ]);
  expect((JSON.parse(stdout) as Simulated).simulated[0]?.regionLossMs).toBeGreaterThan(20_000);
});

test("who compares more regions than coordinators accept branches by default is told which limit to raise", () => {
  const run = { protocol: "2pc", regions: "mine", commitMs: { p50: 200, max: 210 }, regionLossMs: null } as const;
  expect(distanceTable([{ ...run, participants: 65 }])).toMatch(/65 branches.*64, unless `limits.participants`/);
  expect(distanceTable([{ ...run, participants: 64 }])).not.toMatch(/branches/);
});

test.each([
  [["--protocols", "4pc"], /No protocol is called "4pc"/],
  [["--protocols", "paxos"], /did you mean paxos-commit\?/],
  [["--protocols", "2pc", "--acceptors", "1"], /2pc has no acceptors/],
  [["--simulated", "--rate", "5"], /--rate would change nothing/],
  [["--faults", "flood"], /No fault is called "flood"; there is none, coordinator-loss/],
  [["--acceptors", "2"], /1, 3 or 5 acceptors, and not "2"/],
  [["--simulated", "--enlisted"], /--enlisted would change nothing/],
  [["--enlisted", "--databases", "sqlite"], /leave out --databases sqlite/],
  [["--enlisted", "--participants", "3"], /leave out --participants/],
  [["--enlisted", "--workload", "kv"], /--workload runs on SQLite only/],
  [["--faults", "database-crash"], /needs --databases postgres/],
  [["--faults", "early-coordinator-loss", "--at", "voted"], /always strikes before the vote/],
  [["--enlisted", "--protocols", "2pc-presumed-commit"], /does not run on PostgreSQL/],
  [["--regions", "x.json"], /needs --simulated/],
  [["--simulated", "--regions", "missing.json"], /missing.json can't be read/],
  [
    ["--simulated", "--regions", regionsFile("many.json", { regions: Array(301).fill("a"), oneWayMs: [] })],
    /301 regions, and at most 300/,
  ],
  [["--simulated", "--regions", regionsFile("far.json", evenly(2, 501))], /501 ms apart, and at most 500 ms/],
  [["--simulated", "--regions", regionsFile("half.json", { regions: ["a", "b"], oneWayMs: [[0, 1]] })], /a row of/],
])("%j is refused, with what to write instead", async (args, message) => {
  const { code, stderr } = await nemcon(["compare", ...args]);
  expect({ code, stderr }).toEqual({ code: 64, stderr: expect.stringMatching(message) });
});
