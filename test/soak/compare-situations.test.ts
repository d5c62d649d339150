/** `nemcon compare` over PostgreSQL and enlisted services, under the larger faults, and when it is stopped. */

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, globSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, expect, onTestFinished, test } from "vitest";
import type { ComparedRun } from "../../lab/compare/index.ts";
import { UNLINKED_MS } from "../../participant/participant.ts";
import { commandFile } from "../../runtime/host/process/index.ts";
import { nemconAlone } from "../cli/nemcon.ts";

const root = mkdtempSync(join(tmpdir(), "nemcon-situations-"));
// Under root, PostgreSQL runs as another user.
chmodSync(root, 0o755);
afterAll(() => rmSync(root, { recursive: true, force: true }));

const long = { timeout: 600_000 };
const argumentsOf = (flags: string) => [...`compare --rate 8 --json ${flags}`.split(" "), "--report", root];

async function runsOf(flags: string) {
  const { verdict, runs } = JSON.parse((await nemconAlone(argumentsOf(flags))).stdout) as {
    verdict: string;
    runs: ComparedRun[];
  };
  expect(runs.filter(({ why }) => why !== "")).toEqual([]);
  expect(verdict).toBe("valid");
  return runs;
}

test("no protocol spares enlisted services the locks of an early loss or of a crashed database", long, async () => {
  const runs = await runsOf("--enlisted --rate 4 --seconds 4 --faults early-coordinator-loss,database-crash");
  expect(runs).toHaveLength(6);
  for (const { lockedMs } of runs.slice(0, 3)) expect(lockedMs.max).toBeGreaterThan(0.9 * UNLINKED_MS);
  for (const { lockedMs } of runs.slice(3)) expect(lockedMs.struck).toBeGreaterThan(4_000);
});

test(
  "Paxos Commit waits for a lost machine and for most acceptors, and the latency outlasts faults",
  long,
  async () => {
    const [machine, majority, mix, none] = await runsOf(
      "--protocols paxos-commit --participants 4 --latency 40 --seconds 2 --faults machine-loss,acceptor-majority-loss,mix,none",
    );
    expect(machine?.lockedMs.struck).toBeGreaterThan(2_000);
    expect(majority?.lockedMs.max).toBeGreaterThan(2_000);
    expect(mix?.lockedMs.max).toBeGreaterThan(1_000);
    expect(none?.latencyMs.p50).toBeGreaterThan(3 * 40);
  },
);

function crashDatabase(): void {
  const [file = ""] = globSync(join(root, "nemcon-postgres-*", "postmaster.pid"));
  process.kill(Number.parseInt(readFileSync(file, "utf8")), "SIGQUIT");
}

test.for<[string, (pid: number) => void]>([
  ["Ctrl-C to the process group", (pid) => process.kill(-pid, "SIGINT")],
  ["SIGTERM", (pid) => process.kill(pid, "SIGTERM")],
  ["an error in the middle", crashDatabase],
])("%s keeps the runs that have ended, and leaves nothing behind", long, async ([, stop]) => {
  const args = argumentsOf("--enlisted --protocols 2pc --faults none --seconds 1 --repeat 50");
  const child = spawn(process.execPath, [commandFile, ...args], {
    detached: true,
    env: { ...process.env, TMPDIR: root },
  });
  onTestFinished(() => void child.kill());
  let log = "";
  child.stderr.on("data", (data: Buffer) => (log += data.toString()));
  const ended = Promise.all([text(child.stdout), once(child, "close")]);
  await expect.poll(() => log, long).toMatch(/This takes about \d+ minutes.*Run 2 of 50/s);
  stop(child.pid ?? Number.NaN);
  const [stdout, [code]] = await ended;
  const { why, runs, report } = JSON.parse(stdout);
  expect({ code, why, first: runs[0] }).toMatchObject({
    code: 2,
    why: expect.stringMatching(/^Stopped/),
    first: { round: 1, violations: [] },
  });
  expect(readFileSync(report, "utf8")).toContain("Stopped");
  expect(globSync(join(root, "nemcon-{dev,postgres}-*"))).toEqual([]);
  expect(execFileSync("ps", ["-eo", "args"], { encoding: "utf8" })).not.toContain(root);
});
