/** Each example of the manual has a test, and each file that a page names is there. */

import { existsSync, globSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { all as tested } from "../support/manual/sections.ts";
import { examplesOf } from "../support/manual/page.ts";

const root = new URL("../../", import.meta.url);
const read = (file: string): string => readFileSync(new URL(file, root), "utf8");
const PAGES = [
  "docs/**/*.md",
  "{node/client,node/enlist,python,lab/bench,examples/sagas,examples/transfer,deploy/chart}/README.md",
  "examples/recipes/*.md",
];
const pages = globSync(PAGES, { cwd: root }).map((page) => page.replaceAll("\\", "/"));

/** The examples that no test runs. */
const NOT_RUN = [
  // A test writes this page from the schema.
  "docs/reference/configuration.md",
  // These show the form of a case, and the command that runs the cases.
  "docs/internals/enlist.md#the-cases",
  // The reader does not run this statement, which shows what the guard does.
  "docs/reference/joined-requests.md#the-guard",
  // The tests of Prisma on MySQL write these lines themselves, with further options.
  "node/enlist/README.md#prisma-and-the-package-mariadb",
];

test("each example is in a section that a test takes", () => {
  const withExamples = pages.filter((page) => examplesOf(page).length > 0);
  expect(withExamples.length).toBeGreaterThan(10);
  const left = withExamples.flatMap((page) => {
    const covered = [...tested, ...NOT_RUN].filter((path) => path.split("#")[0] === page).flatMap(examplesOf);
    return examplesOf(page).flatMap((example) => (covered.includes(example) ? [] : [{ page, example }]));
  });
  expect(left).toEqual([]);
});

test("each section that is listed has an example", () => {
  expect([...tested, ...NOT_RUN].filter((path) => examplesOf(path).length === 0)).toEqual([]);
});

test("each file or folder of the repository that a page names is there", () => {
  const folders = globSync("*/", { cwd: root }).filter((name) => !/^(node_modules|dist|data)\b/.test(name));
  const named = [...pages, "README.md", "CONTRIBUTING.md", "protocols/spec/README.md"].flatMap((page) =>
    [...read(page).matchAll(/`([\w-]+)(\/[\w./-]*(?:\/|\.\w+))`/g)]
      .filter(([, folder = ""]) => folders.includes(folder))
      .map(([, folder, rest]) => ({ page, path: `${folder}${rest}` })),
  );
  expect(named.length).toBeGreaterThan(100);
  expect(named.filter(({ path }) => !existsSync(new URL(path, root)))).toEqual([]);
});

test("no shell block has a comment, which an interactive zsh would pass on as arguments", () => {
  const lines = [...pages, ...globSync("{*,protocols/spec/*,examples/*/*}.md", { cwd: root })].flatMap((page) =>
    [...read(page).matchAll(/```(?:sh|bash|shell)\n([^]*?)```/g)].flatMap(([, block = ""]) =>
      block.split("\n").map((line) => ({ page, line })),
    ),
  );
  expect(lines.length).toBeGreaterThan(100);
  expect(lines.filter(({ line }) => /(^|\s)#/.test(line))).toEqual([]);
});
