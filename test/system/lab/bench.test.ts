/** `nemcon bench`, a quick run on real processes: the shape of its report, and that it is honest. */

import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import type { BenchReport } from "../../../lab/bench/index.ts";
import type { PostgresResults } from "../../../lab/bench/postgres/figures.ts";
import { nemconAlone, start } from "../../cli/nemcon.ts";
import { isAlive } from "../dev.ts";
import { eventually } from "../processes.ts";
import { inCi } from "../../support/counts.ts";
import { withoutProgress } from "./progress.ts";

const directory = mkdtempSync(join(tmpdir(), "nemcon-bench-test-"));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const small = ["--quick", "--rows", "20000", "--directory", directory];

interface Report {
  readonly verdict: string;
  readonly machine: Readonly<Record<string, unknown>>;
  readonly figures: readonly {
    readonly name: string;
    readonly reached: boolean | null;
    readonly invalid: string;
    readonly rounds: readonly number[];
  }[];
  readonly measurements: readonly {
    readonly name: string;
    readonly system: string;
    readonly committed: number;
    readonly compared: number;
    readonly perSecond: number;
    readonly violations: readonly string[];
    readonly cpuMicros: { readonly total: number; readonly processes: Readonly<Record<string, number>> };
  }[];
  readonly storage: readonly { readonly forcedWrites: Readonly<Record<string, number>>; readonly perSecond: number }[];
  readonly limits: readonly Readonly<Record<string, unknown>>[];
}

test.runIf(inCi)(
  "a run with a planted slow baseline reports all that it measured, is valid, and calls that one ratio invalid",
  async () => {
    const page = join(directory, "page.md");
    const { code, stdout, stderr } = await nemconAlone([
      "bench",
      ...small,
      "--json",
      "--write",
      page,
      "--plant",
      "slow-baseline",
    ]);
    expect({ code, stderr: withoutProgress(stderr) }).toEqual({ code: 0, stderr: "" });
    const report = JSON.parse(stdout) as Report;
    expect(report.verdict).toBe("valid");
    expect(report.machine).toMatchObject({ cores: expect.any(Number), node: process.versions.node });

    expect(new Set(report.measurements.map(({ system }) => system))).toEqual(
      new Set([
        "2pc",
        "paxos-commit",
        "2pc-keyed",
        "2pc-messages",
        "2pc-watched",
        "fan-out",
        "2pc-unsynced",
        "2pc-unguarded",
        "2pc-traced",
        "2pc-tls",
        "2pc-fresh",
      ]),
    );
    for (const { name, committed, compared, perSecond, violations, cpuMicros } of report.measurements) {
      expect({ name, violations }).toEqual({ name, violations: [] });
      expect(committed).toBeGreaterThan(0);
      expect(compared).toBeGreaterThanOrEqual(committed);
      expect(perSecond).toBeGreaterThan(0);
      const sum = Object.values(cpuMicros.processes).reduce((all, micros) => all + micros, 0);
      expect(cpuMicros.total).toBeCloseTo(sum, 6);
    }
    expect(report.measurements.find(({ system }) => system === "2pc-fresh")).toMatchObject({
      committed: 1_000,
      compared: 1_000,
    });
    const processesOf = (system: string): string[] => {
      const measured = report.measurements.find((each) => each.system === system);
      return Object.keys(measured!.cpuMicros.processes).toSorted();
    };
    const servers = ["bank-a", "bank-b", "bank-c", "client", "coordinator"];
    expect(processesOf("2pc")).toEqual(servers);
    expect(processesOf("paxos-commit")).toEqual(["acceptor-1", "acceptor-2", "acceptor-3", ...servers]);
    const [streamed] = report.measurements;
    // A participant forces a yes and a commit, the coordinator a decision: group commit makes them fewer.
    const [{ forcedWrites } = { forcedWrites: {} }] = report.storage;
    for (const count of Object.values(forcedWrites)) {
      expect(count).toBeGreaterThan(0);
      expect(count).toBeLessThanOrEqual(2 * streamed!.compared);
    }
    expect(report.limits).toHaveLength(1);

    expect(report.figures.find(({ name }) => name === "paxos")).toMatchObject({
      reached: expect.any(Boolean),
      invalid: null,
    });

    const unary = report.figures.find(({ name }) => name === "unary");
    expect(unary).toMatchObject({ reached: null, invalid: expect.stringContaining("too slow to compare with") });
    expect(readFileSync(page, "utf8")).toContain("- unary: the plain client is too slow");
    expect(readdirSync(directory)).toEqual(["page.md"]);
  },
);

test("a committed write that is gone makes the run invalid, and no figure of it is reached", async () => {
  const { code, stdout } = await nemconAlone([
    "bench",
    ...small,
    "--only",
    "streamed",
    "--plant",
    "lost-write",
    "--json",
  ]);
  const { verdict, measurements, figures } = JSON.parse(stdout) as Report;
  expect({ code, verdict }).toEqual({ code: 1, verdict: "invalid" });
  const gone = [expect.stringMatching(/key \d+ of bank-a/)];
  expect(measurements.map(({ system, violations }) => [system, violations])).toEqual([["2pc", gone]]);
  expect(figures.map(({ reached }) => reached)).toEqual(figures.map(() => null));
});

/** A part for each kind of process. */
const EACH_KIND = "streamed,storage,fan-out,limits";
/** A coordinator, three participants, three servers of the fan-out, four that write alone, client, echo, limits. */
const PROCESSES = 14;

/** As Linux lists them. */
function childrenOf(parent: number): number[] {
  return readdirSync("/proc").flatMap((name) => {
    if (!/^\d+$/.test(name)) return [];
    try {
      const stat = readFileSync(`/proc/${name}/stat`, "utf8");
      const [, ppid] = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
      return Number(ppid) === parent ? [Number(name)] : [];
    } catch {
      return [];
    }
  });
}

test("Ctrl-C ends every process and leaves nothing behind", async () => {
  const { child, finished } = start(["bench", ...small, "--only", EACH_KIND]);
  onTestFinished(() => void child.kill("SIGKILL"));
  let pids: number[] = [];
  await eventually("all its processes run", async () => {
    pids = childrenOf(child.pid!);
    return pids.length >= PROCESSES || child.exitCode !== null;
  });
  child.kill("SIGINT");
  expect(await finished).toMatchObject({ code: 2, stdout: "", stderr: expect.stringContaining("Stopped") });
  expect(pids.filter(isAlive)).toEqual([]);
  expect(readdirSync(directory).filter((name) => name.startsWith("nemcon-bench-"))).toEqual([]);
});

test("a run that is stopped has shown its progress in a log, and reports what it has measured", async () => {
  const { child, finished } = start(
    "bench --databases postgres --only raw,local --rows 1000 --seconds 0.1 --rounds 999 --json".split(" "),
  );
  onTestFinished(() => void child.kill("SIGKILL"));
  let log = "";
  child.stderr?.on("data", (text) => (log += text));
  await expect.poll(() => log, { timeout: 300_000 }).toMatch(/^This takes about [^]* round 2 of 999: .* left/);
  child.kill("SIGTERM");
  const { code, stdout } = await finished;
  const { verdict, cutShort, measurements, rounds } = JSON.parse(stdout);
  expect([code, verdict, cutShort]).toEqual([2, "valid", expect.stringMatching(/^Stopped before the end:/)]);
  expect(rounds).toBe(measurements.at(-1).round);
  expect(measurements[0].committed).toBeGreaterThan(0);
});

test("with PostgreSQL it measures each way, and compares their answers with the databases", async () => {
  // Not in the test's own folder, which PostgreSQL's user can't enter.
  const { code, stdout, stderr } = await nemconAlone(["bench", "--databases", "postgres", "--quick", "--json"]);
  expect({ code, stderr: withoutProgress(stderr) }, stdout).toEqual({ code: 0, stderr: "" });
  const { verdict, figures, measurements } = JSON.parse(stdout) as Report;
  expect(verdict).toBe("valid");
  expect(figures.map(({ name }) => name)).toEqual(
    "raw-32 raw-128 local-128 paxos-32 keyed-32 alone alone-embedded interactive http tickets-1 tickets-32 enlisted enlisted-local forced-writes sidecar-mib sidecar-mib-loaded".split(
      " ",
    ),
  );
  // Four at the servers, and at least the decision.
  expect(figures.at(-3)?.rounds[0]).toBeGreaterThanOrEqual(5);
  expect(figures.at(-1)?.rounds[0]).toBeGreaterThan(40);
  expect(measurements).toHaveLength(52);
  expect(measurements.slice(0, 8)).toMatchObject(
    ["local", "raw", "single", "convoys", "services-local", "enlisted-local", "services-raw", "tickets"].map((way) => ({
      way,
    })),
  );
  for (const { committed, compared } of measurements)
    expect([committed > 0, compared >= committed]).toEqual([true, true]);
});

test("one snapshot stays open through all rounds, and tickets are profiled", async () => {
  const args = "bench --databases postgres --only tickets --rounds 3 --seconds 0.1 --rows 5000";
  const { code, stdout, stderr } = await nemconAlone([...args.split(" "), "--open-snapshot", "--profile", "--json"]);
  expect({ code, stderr: withoutProgress(stderr) }, stdout).toEqual({ code: 0, stderr: "" });
  const { snapshot, measurements, profiles } = JSON.parse(stdout) as BenchReport<PostgresResults>;
  expect(snapshot.map(({ round }) => round)).toEqual([1, 2, 3]);
  const earlier = measurements.filter(({ round }) => round < 3).reduce((sum, { compared }) => sum + compared, 0);
  expect(snapshot[2]?.transactions).toBeGreaterThanOrEqual(earlier);
  expect(profiles.map(({ process }) => process).join(" ")).toBe(
    "load coordinator bank-1 bank-1-service bank-2 bank-2-service",
  );
});
