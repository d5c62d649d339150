/** The parts of a release agree with each other. */

import { readFileSync } from "node:fs";
import { expect, test } from "vitest";

const read = (file: string): string => readFileSync(new URL(`../../${file}`, import.meta.url), "utf8");
const { version, files } = JSON.parse(read("package.json")) as { version: string; files: string[] };

test("the Python package has the release's version, or pip would not upgrade it", () => {
  expect(/^version = "(.*)"/m.exec(read("python/pyproject.toml"))?.[1]).toBe(version);
});

test("the Python package has the project's licence, also in the packed file", () => {
  expect(read("python/LICENSE")).toBe(read("LICENSE"));
  expect(files).toContain("python/LICENSE");
});

test("the changelog begins with this release, and names the commit of each earlier one", () => {
  const [newest, ...earlier] = read("CHANGELOG.md").match(/(?<=^## ).*/gm) ?? [];
  expect(newest).toBe(version);
  expect(earlier.filter((heading) => !/, commit [0-9a-f]{7,}$/.test(heading))).toEqual([]);
});
