/** `nemcon bench --databases postgres` at its smallest, on real processes and PostgreSQL servers. */

import { expect, onTestFinished, test } from "vitest";
import type { BenchReport } from "../../../lab/bench/index.ts";
import type { PostgresResults } from "../../../lab/bench/postgres/figures.ts";
import { nemconAlone, start } from "../../cli/nemcon.ts";
import { withoutProgress } from "./progress.ts";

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
  const args = "bench --databases postgres --quick --seconds 0.1 --rows 10000 --json";
  const { code, stdout, stderr } = await nemconAlone(args.split(" "));
  expect({ code, stderr: withoutProgress(stderr) }, stdout).toEqual({ code: 0, stderr: "" });
  const { verdict, figures, measurements } = JSON.parse(stdout) as BenchReport<PostgresResults>;
  expect(verdict).toBe("valid");
  expect(figures.map(({ name }) => name)).toEqual(
    "raw-32 raw-128 local-128 paxos-32 keyed-32 alone alone-embedded interactive http tickets-1 tickets-32 enlisted-local forced-writes sidecar-mib sidecar-mib-loaded".split(
      " ",
    ),
  );
  // Four at the servers, and at least the decision.
  expect(figures.at(-3)?.rounds[0]).toBeGreaterThanOrEqual(5);
  expect(figures.at(-1)?.rounds[0]).toBeGreaterThan(40);
  expect(measurements).toHaveLength(50);
  expect(measurements.slice(0, 8)).toMatchObject(
    ["local", "raw", "single", "convoys", "services-local", "enlisted-local", "services-raw", "tickets"].map((way) => ({
      way,
    })),
  );
  for (const { committed, compared } of measurements)
    expect([committed > 0, compared >= committed]).toEqual([true, true]);
});

test("one snapshot stays open through all rounds, and tickets are profiled", async () => {
  const args = "bench --databases postgres --only tickets --rounds 2 --seconds 0.1 --rows 5000";
  const { code, stdout, stderr } = await nemconAlone([...args.split(" "), "--open-snapshot", "--profile", "--json"]);
  expect({ code, stderr: withoutProgress(stderr) }, stdout).toEqual({ code: 0, stderr: "" });
  const { snapshot, measurements, profiles } = JSON.parse(stdout) as BenchReport<PostgresResults>;
  expect(snapshot.map(({ round }) => round)).toEqual([1, 2]);
  const earlier = measurements.filter(({ round }) => round < 2).reduce((sum, { compared }) => sum + compared, 0);
  expect(snapshot[1]?.transactions).toBeGreaterThanOrEqual(earlier);
  expect(profiles.map(({ process }) => process).join(" ")).toBe(
    "load coordinator bank-1 bank-1-service bank-2 bank-2-service",
  );
});
