/** The name `nemcon` in package registries is somebody else's: nothing that users read may make them fetch it. */

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";

const root = new URL("../../", import.meta.url);
const fetchesName = /\b(?:npx|bunx|(?:npm|pnpm|yarn) (?:i|install|add|exec|dlx))(?: -[\w=-]+)* nemcon(?![\w./-])/;

test.each([
  ["npx nemcon dev", true],
  ["npm install --global nemcon", true],
  ["pnpm add nemcon@latest", true],
  ["npm install --global ./nemcon-*.tgz", false],
])("%s fetches the name: %s", (command, fetches) => {
  expect(fetchesName.test(command)).toBe(fetches);
});

test("no page, help text or message has such a command", () => {
  const files = execFileSync("git", ["grep", "-lI", "nemcon", "--", ":!test"], {
    cwd: root,
    encoding: "utf8",
  })
    .trim()
    .split("\n");
  expect(files).toContain("README.md");
  expect(files.filter((file) => fetchesName.test(readFileSync(new URL(file, root), "utf8")))).toEqual([]);
});
