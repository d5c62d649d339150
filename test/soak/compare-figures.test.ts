/** What `nemcon compare` concludes follows from its raw data, and not from chance. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { findingsOf, resultsOf } from "../../lab/compare/index.ts";
import { nemconAlone } from "../cli/nemcon.ts";
import { expectTrueHeadlines, type Parsed } from "../lab/compare/recomputed.ts";

const root = mkdtempSync(join(tmpdir(), "nemcon-figures-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

async function compare(flags: string) {
  const directory = mkdtempSync(join(root, "run-"));
  const { stdout } = await nemconAlone([
    ...`compare --rate 8 --repeat 3 --json ${flags}`.split(" "),
    "--report",
    directory,
    "--directory",
    directory,
  ]);
  return { said: JSON.parse(stdout), directory };
}

test(
  "every headline is what the traces and the clients' history give, and a wrong one is noticed",
  { timeout: 900_000 },
  async () => {
    const { said, directory } = await compare("--seconds 3");
    expect(said.runs).toHaveLength(27);
    expectTrueHeadlines(said, directory);
    const costs = said.runs
      .slice(0, 3)
      .map(({ perCommit: { messages, messageDelays, forcedWrites } }: Parsed) => [
        messages,
        messageDelays,
        forcedWrites,
      ]);
    expect(costs).toEqual([
      [6, 3, 3],
      [10, 5, 6],
      [10, 4, 4],
    ]);
    said.results.at(-1).lockedAtStruckMs.median -= 1;
    expect(() => expectTrueHeadlines(said, directory)).toThrow("to match object");
  },
);

test("the same protocol, run twice, has no winner", { timeout: 900_000 }, async () => {
  const { said } = await compare("--protocols paxos-commit --seconds 2 --repeat 6");
  // The two take turns, so both meet the same machine. The field only tells them apart.
  const results = resultsOf(said.runs.map((run: Parsed) => ({ ...run, acceptors: run.round % 2 })));
  expect(results.map(({ counted }) => counted)).toEqual([3, 3, 3, 3, 3, 3]);
  expect(findingsOf(results, true)).toEqual([]);
});
