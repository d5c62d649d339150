/** The manual's figures are written between their marks, and only from runs that belong together. */

import { tmpdir } from "node:os";
import { expect, test } from "vitest";
import { thisMachine } from "../../lab/bench/report/machine.ts";
import { originOf, withBlocks } from "../figures/tables.ts";

test("only the text between the marks changes, and an unknown name is refused", () => {
  const page = (text: string) => `before\n<!-- figures: a -->\n\n${text}\n\n<!-- end -->\nafter`;
  expect(withBlocks(page("old") + page(""), { a: "$1" })).toBe(page("$1") + page("$1"));
  expect(() => withBlocks(page("old"), {})).toThrow("no figures named a");
  expect(withBlocks(page("old"), {}, true)).toBe(page("old"));
});

test("runs of two releases or machines, and broken runs, are refused", () => {
  const run = { nemcon: "1.0.0", machine: thisMachine(tmpdir()), verdict: "valid", cutShort: null } as const;
  expect(originOf([run, run])).toContain("nemcon 1.0.0");
  expect(() => originOf([run, { ...run, nemcon: "1.1.0" }])).toThrow("mixes");
  expect(() => originOf([run, { ...run, machine: { ...run.machine, cpu: "other" } }])).toThrow("mixes");
  expect(() => originOf([{ ...run, verdict: "invalid" }])).toThrow("invalid");
  expect(() => originOf([{ ...run, cutShort: "stopped" }])).toThrow("cut short");
});
