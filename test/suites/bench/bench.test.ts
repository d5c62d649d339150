/** `nemcon bench` on real processes: the figures that scripts read, and its end after Ctrl-C. */

import { chmodSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { freshDirectory, start } from "../../cli/nemcon.ts";
import { isMissing } from "../../support/database-servers.ts";
import { isAlive } from "../../support/processes/dev.ts";
import { SMALLEST, smoke } from "./smoke.ts";

const withPostgres = test.skipIf(isMissing("postgres"));

withPostgres("in production, each figure divides the README's code by the fair limit", async () => {
  const { figures, measurements } = await smoke("--shop", "--production", "--only", "hot,latency");
  const of = (situation: string, way: string) =>
    measurements.find((each) => each.situation === situation && each.way === way)!;
  expect(figures).toMatchObject([
    { name: "production-hot", rounds: [of("hot", "readme").perSecond / of("hot", "fair").perSecond] },
    {
      name: "production-latency",
      rounds: [of("latency", "readme").latencyMs.p50 / of("latency", "fair").latencyMs.p50],
    },
  ]);
  expect(Object.keys(of("hot", "readme").cpuMsPerCommit)).toEqual(["orders", "stock", "nemcon", "databases"]);
});

withPostgres("each way of TPC-C keeps its data consistent, and each figure divides the rates of its ways", async () => {
  const { figures, measurements } = await smoke("--tpcc", "--only", "functions,statements");
  const rateOf = (way: string) => measurements.find((each) => each.way === way)!.perSecond;
  const target = expect.any(Number);
  expect(figures).toMatchObject([
    { name: "tpcc-statements", rounds: [rateOf("statements") / rateOf("postgres")], target },
    { name: "tpcc-functions", rounds: [rateOf("functions") / rateOf("plain")], target },
  ]);
});

test("a run can end with a profile of each process, and write its report to a file", async () => {
  const page = join(freshDirectory(), "page.md");
  const { profiles } = await smoke("--only", "sqlite-submit-grpc", "--profile", "--write", page);
  expect(profiles.map(({ process }) => process)).toEqual(["nemcon-client", "nemcon-serve"]);
  expect(readFileSync(page, "utf8")).toContain("| sqlite-submit-grpc | ");
});

/** As Linux lists them. */
function childrenOf(parent: number): number[] {
  return readFileSync(`/proc/${parent}/task/${parent}/children`, "utf8").match(/\d+/g)?.map(Number) ?? [];
}

withPostgres("Ctrl-C ends every process and leaves nothing behind", async () => {
  const directory = freshDirectory();
  chmodSync(directory, 0o755);
  const { child, finished } = start([
    ...SMALLEST,
    "--seconds",
    "600",
    "--directory",
    directory,
    "--only",
    "postgres-submit-grpc",
  ]);
  onTestFinished(() => void child.kill("SIGKILL"));
  let progress = "";
  child.stderr.on("data", (text) => (progress += text));
  await expect.poll(() => progress).toContain("round 1");
  const pids = childrenOf(child.pid!);
  expect(pids.length).toBeGreaterThan(4);
  child.kill("SIGINT");
  expect(await finished).toMatchObject({ code: 2, stdout: "", stderr: expect.stringContaining("Stopped") });
  expect(pids.filter(isAlive)).toEqual([]);
  expect(readdirSync(directory)).toEqual([]);
});
