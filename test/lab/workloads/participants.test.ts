/** A workload's file decides what its participants are called. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { workloadParticipants } from "../../../lab/index.ts";

const directory = mkdtempSync(join(tmpdir(), "nemcon-names-"));
afterAll(() => rmSync(directory, { recursive: true }));

function participantsOn(targets: string, count: number | null): string {
  const file = join(directory, "own.sql");
  const parts = targets.split(" ").map((name) => `-- nemcon: on ${name}\nSELECT 1;\n`);
  writeFileSync(file, `-- nemcon: transaction buy\n${parts.join("")}`);
  return workloadParticipants(file, count).join(" ");
}

test.each([
  ["orders stock orders", null, "orders stock"],
  ["orders stock", 3, "orders stock bank-a"],
  ["orders any", null, "orders bank-a"],
  ["bank-b any", null, "bank-a bank-b bank-c"],
  ["all", 2, "bank-a bank-b"],
])("parts on %s, with the count %s, run on %s", (targets, count, names) => {
  expect(participantsOn(targets, count)).toBe(names);
});

test.each([
  ["a b c", "names 3 participants"],
  ["coordinator-1", "can't be called"],
])("parts on %s are refused for two participants", (targets, why) => {
  expect(() => participantsOn(targets, 2)).toThrow(why);
});
