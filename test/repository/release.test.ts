/** The parts of a release agree with each other. */

import { readFileSync } from "node:fs";
import { expect, test } from "vitest";

const read = (file: string): string => readFileSync(new URL(`../../${file}`, import.meta.url), "utf8");
const { version, files } = JSON.parse(read("package.json")) as { version: string; files: string[] };

test.for([
  ["python/pyproject.toml", /^version = "(.*)"/m],
  ["ruby/lib/nemcon/version.rb", /VERSION = "(.*)"/],
  ["php/composer.json", /"version": "(.*)"/],
  ["php/src/Nemcon.php", /VERSION = '(.*)'/],
  ["java/pom.xml", /<version>(.*)<\/version>/],
  ["java/src/main/java/invalid/nemcon/IncomingCall.java", /nemcon-spring-boot-starter\/(.*)"/],
  ["java/README.md", /<version>(.*)<\/version>/],
  ["deploy/chart/Chart.yaml", /^version: (.*)/m],
  ["deploy/chart/Chart.yaml", /^appVersion: (.*)/m],
  ["go/nemcon.go", /Version = "(.*)"/],
  ["go/nemcongrpc/go.mod", /nemcon v(.*)/],
  ["go/README.md", /nemcon@v(.*)/],
  ["docs/start/go.md", /nemcon@v(\S*)/],
] as const)("%s has the release's version, or its installer would not upgrade it", ([file, pattern]) => {
  expect(pattern.exec(read(file))?.[1]).toBe(version);
});

test.for(["python", "ruby", "php", "java", "go"])("%s has the project's licence, also in the packed file", (folder) => {
  expect(read(`${folder}/LICENSE`)).toBe(read("LICENSE"));
  expect(files.filter((each) => each === folder || each === `${folder}/LICENSE`)).toHaveLength(1);
});

test("the changelog begins with this release, and names the commit of each earlier one", () => {
  const [newest, ...earlier] = read("CHANGELOG.md").match(/(?<=^## ).*/gm) ?? [];
  expect(newest).toBe(version);
  expect(earlier.filter((heading) => !/, commit [0-9a-f]{7,}$/.test(heading))).toEqual([]);
});
