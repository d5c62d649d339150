/** Each example of the manual has a test, and each file that a page names is there. */

import { existsSync, globSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { sharedExamples } from "../integration/databases/enlist/examples.ts";
import { examplesOf } from "../system/manual/page.ts";

const root = new URL("../../", import.meta.url);
const read = (file: string): string => readFileSync(new URL(file, root), "utf8");
const PAGES = [
  "docs/**/*.md",
  "{node/client,node/enlist,python,lab/bench,examples/sagas,examples/transfer,deploy/chart}/README.md",
  "examples/recipes/*.md",
];
const pages = globSync(PAGES, { cwd: root }).map((page) => page.replaceAll("\\", "/"));

test("a test reads the page or the section of each example", () => {
  const tests = globSync(["test/**/*.test.ts", "test/machines/*.ts", "test/integration/databases/enlist/examples.ts"], {
    cwd: root,
  })
    .map(read)
    .join("\n");
  const withExamples = pages.filter((page) => examplesOf(page).length > 0);
  expect(withExamples.length).toBeGreaterThan(10);
  for (const page of withExamples) {
    const name = page.replace(/^docs\//, "");
    const paths = new Set(tests.match(new RegExp(`${name}(#[\\w-]+)*(?=")`, "g")));
    const covered = [...paths].flatMap((path) => examplesOf(path.replace(name, page)));
    expect(
      examplesOf(page).filter((example) => !covered.includes(example)),
      page,
    ).toEqual([]);
  }
});

test("the tests of enlist run each example of the pages that they share", () => {
  const tests = globSync("test/integration/databases/enlist/**/*.test.ts", { cwd: root }).map(read).join("\n");
  const taken = [...tests.matchAll(/(?:runExample|exampleWith)\("([^"]+)"/g)].map(([, words = ""]) => words);
  const examples = sharedExamples();
  expect(new Set(taken.map((words) => examples.find((each) => each.includes(words))))).toEqual(new Set(examples));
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
