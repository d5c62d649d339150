/** What large explorations find is kept and compared. */

import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, test } from "vitest";
import { protocols } from "../../protocols/index.ts";
import { difference, type Entry, type Found, optionsOf, readManifest } from "../../tools/explore/manifest.ts";
import { runOne } from "../../tools/explore/run.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const entries = readManifest(join(root, "tools/explore/explored.json"));

const small: Entry = {
  name: "small",
  protocol: "2pc",
  budgets: { participants: 1, crashes: 2, losses: "any", duplicates: "any", timers: "any" },
};
const found: Found = { distinct: 765, depth: 10, stopped: null, broken: [], minutes: 0.1, memoryMiB: 90 };

test("each entry has a name of its own and a protocol that there is", () => {
  expect(new Set(entries.map(({ name }) => name)).size).toBe(entries.length);
  for (const { protocol } of entries) expect(Object.keys(protocols)).toContain(protocol);
});

describe("a difference is", () => {
  const partly: Found = { ...found, stopped: "seconds" };
  test.each([
    ["another number of states", { ...found, distinct: 674 }, found, "expected 674 states, 10 deep"],
    ["another depth", { ...found, depth: 11 }, found, "expected 765 states, 11 deep"],
    ["a rule that is broken", found, { ...found, broken: ["agreement"] }, "broken: agreement"],
    ["the same where not everything was seen", partly, { ...partly, broken: ["agreement"] }, "broken: agreement"],
    ["one that is not any more", { ...found, broken: ["agreement"] }, found, "not broken any more: agreement"],
  ])("%s", (_what, before, now, words) => {
    expect(difference(before, now)).toBe(words);
  });

  test.each([
    ["how long it took", found, { ...found, minutes: 3, memoryMiB: 91 }],
    ["how far it came before it was stopped", partly, { ...partly, distinct: 5, depth: 2 }],
  ])("not %s", (_what, before, now) => {
    expect(difference(before, now)).toBe("");
  });
});

test("runs nemcon explore with the budgets of an entry", async () => {
  expect(optionsOf(small).join(" ")).toBe(
    "--protocol 2pc --participants 1 --crashes 2 --losses any --duplicates any --timers any",
  );
  expect(await runOne(small, { seconds: 60, memoryMiB: 4096 })).toMatchObject({
    distinct: 765,
    depth: 10,
    stopped: null,
    broken: [],
  });
});

test("refuses a name that is not there, and lists those that are", () => {
  const done = spawnSync(process.execPath, ["tools/explore-all.ts", "--only", "4pc"], { cwd: root, encoding: "utf8" });
  expect(done.status).toBe(64);
  expect(done.stderr).toContain("2pc-any-2");
});
