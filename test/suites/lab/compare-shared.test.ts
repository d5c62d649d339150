/** `nemcon compare` with replicas over PostgreSQL, on real processes. */

import { chmodSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { ComparedRun, Contender } from "../../../lab/compare/index.ts";
import { nemconAlone } from "../../cli/nemcon.ts";
import { inSoak } from "../../support/counts.ts";
import { isMissing } from "../../support/database-servers.ts";

/** Many leases long, so that a takeover ends within it on a busy machine, too. */
const OUTAGE_MS = 15_000;

async function compare(protocols: string, faults: string) {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-compare-test-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  // As root, PostgreSQL runs as another user.
  chmodSync(directory, 0o755);
  const { code, stdout, stderr } = await nemconAlone([
    ...`compare --protocols ${protocols} --faults ${faults} --seconds ${OUTAGE_MS / 1_000} --rate 8 --json`.split(" "),
    `--report=${join(directory, "report")}`,
    `--directory=${directory}`,
  ]);
  const { runs, report } = JSON.parse(stdout) as { runs: (ComparedRun & Contender)[]; report: string };
  // Where the machine is too slow for the load, the comparison says so instead of a verdict.
  const doubted = runs.filter(({ verdict }) => verdict !== "valid");
  expect(doubted.filter(({ why }) => !why.startsWith("this machine is too slow"))).toEqual([]);
  expect(code, stderr).toBe(doubted.length === 0 ? 0 : 2);
  expect(readdirSync(directory).filter((name) => name.includes("postgres"))).toEqual([]);
  const waits = runs.map(({ fault, protocol, journal, inDoubtMs }) => [
    `${fault} ${protocol} ${journal}`,
    inDoubtMs.max >= OUTAGE_MS ? "for the outage's end" : "for another coordinator",
  ]);
  return { waits: Object.fromEntries(waits) as unknown, page: readFileSync(report, "utf8") };
}

test.skipIf(isMissing("postgres"))("only plain 2pc waits for a lost coordinator's return", async () => {
  const { waits, page } = await compare(`2pc,2pc-shared${inSoak ? ",paxos-commit" : ""}`, "coordinator-loss");
  expect(waits).toEqual({
    "coordinator-loss 2pc local": "for the outage's end",
    "coordinator-loss 2pc shared": "for another coordinator",
    // test/suites/protocols/takeover.test.ts has this rule in CI.
    ...(inSoak && { "coordinator-loss paxos-commit local": "for another coordinator" }),
  });
  expect(page).toContain("Two-phase commit with a shared journal");
});

test.skipIf(isMissing("postgres"))(
  "a replica that is cut off or paused is replaced, and the judges follow",
  async () => {
    const { waits } = await compare("2pc-shared", "partition,pause");
    expect(waits).toEqual({
      "partition 2pc shared": "for another coordinator",
      "pause 2pc shared": "for another coordinator",
    });
  },
);
