/** Every test belongs to a part of `.ci/run`, and a change makes the suites run that are about it. */

import { globSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { Inputs } from "../../tools/suites/inputs.ts";
import { suites } from "../../tools/suites/list.ts";
import { soakOnly } from "../../tools/tiers.ts";

const cwd = join(import.meta.dirname, "../..");
const names = suites.map(({ name }) => name);
const inputs = new Inputs(cwd);
const inputsOf = new Map(suites.map((suite) => [suite.name, inputs.of(suite)]));
const dueAfter = (file: string): string[] => names.filter((name) => inputsOf.get(name)!.includes(file));

test("each folder of test/suites is a suite, and each file of test/soak has its reason", () => {
  expect(readdirSync(join(cwd, "test/suites")).toSorted()).toEqual(names.toSorted());
  expect(globSync("test/soak/**/*.test.ts", { cwd }).toSorted()).toEqual(Object.keys(soakOnly).toSorted());
});

test("no test file is outside test/, where no part would find it", () => {
  expect(globSync("**/*.test.{ts,mts,js,mjs}", { cwd, exclude: ["test/**/*.ts", "**/node_modules", "dist"] })).toEqual(
    [],
  );
});

test("a suite uses no file of another suite", () => {
  for (const [name, files] of inputsOf)
    expect(
      files.filter((file) => file.startsWith("test/suites/") && file.split("/")[2] !== name),
      name,
    ).toEqual([]);
});

test("GitHub's workflow has a job for each part", () => {
  const { jobs } = parse(readFileSync(join(cwd, ".github/workflows/ci.yml"), "utf8"));
  expect(jobs.part.strategy.matrix.part).toEqual([
    "checks",
    "core",
    "installs",
    ...names.map((name) => `suite ${name}`),
  ]);
});

test.for([
  ["go/run.go", "go"],
  ["java/pom.xml", "java"],
  ["php/composer.json", "php-ruby"],
  ["python/pyproject.toml", "python"],
  ["ruby/nemcon-rails.gemspec", "php-ruby"],
] as const)("a change of %s runs its suite, and that of all stacks, and no other", ([file, suite]) => {
  expect(dueAfter(file)).toEqual([suite, "stacks"]);
});

test("a change of Node's package also runs the tests of the packed package", () => {
  expect(dueAfter("node/enlist/index.ts")).toEqual(["node", "stacks", "deployment"]);
});

test.for([
  "runtime/api/runs/verdict.ts",
  "participant/resources/postgres/ticket-functions.ts",
  "participant/resources/mariadb/ticket-script.ts",
  "test/contract/cases/4-locks.yaml",
])("a change of %s runs each package's suite", (file) => {
  expect(dueAfter(file)).toEqual(expect.arrayContaining(["go", "java", "node", "php-ruby", "python"]));
});

test("a page runs the suite that takes its examples", () => {
  expect(dueAfter("docs/start/go.md")).toEqual(["go"]);
});
