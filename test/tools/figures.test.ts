/** The manual's figures are written between their marks, and only from a whole and valid run. */

import { tmpdir } from "node:os";
import { expect, test } from "vitest";
import { figuresOf } from "../../lab/bench/harness/figures.ts";
import { thisMachine } from "../../lab/bench/harness/machine.ts";
import { casesNamed } from "../../lab/bench/index.ts";
import { benchBlocks, HEADLINE, withBlocks, type BenchRun } from "../figures/tables.ts";
import { measurementOf } from "../lab/bench/measured.ts";

const measurements = [
  measurementOf({ case: "production-random", way: "readme", perSecond: 100 }),
  measurementOf({ case: "production-random", way: "fair", perSecond: 400 }),
];
const figures = figuresOf(casesNamed("production-random"), measurements, false);
const run: BenchRun = {
  nemcon: "1.0.0",
  machine: thisMachine(tmpdir()),
  verdict: "valid",
  cutShort: null,
  figures,
  measurements,
};

test("only the text between the marks of the given blocks changes", () => {
  const page = (text: string) => `before\n<!-- figures: a -->\n\n${text}\n\n<!-- end -->\nafter`;
  expect(withBlocks(page("old") + page(""), { a: "$1" })).toBe(page("$1") + page("$1"));
  expect(withBlocks(page("old"), { b: "new" })).toBe(page("old"));
});

test("each row of the headline is one case", () => {
  for (const name of Object.keys(HEADLINE)) expect(casesNamed(name), name).toHaveLength(1);
});

test("the headline has a row for each measured case, and names its release", () => {
  const { headline } = benchBlocks(run);
  expect(headline.match(/^\|.*/gm)!.slice(2)).toEqual([expect.stringContaining("| 100/s | 400/s manually | 0.25 (")]);
  expect(headline).toContain("nemcon 1.0.0");
});

test("a broken run is refused", () => {
  expect(() => benchBlocks({ ...run, verdict: "invalid" })).toThrow("invalid");
  expect(() => benchBlocks({ ...run, cutShort: "stopped" })).toThrow("cut short");
});
