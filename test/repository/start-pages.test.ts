/** What all start pages have in common. Each stack's suite runs its page. */

import { globSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { examplesOf, headingsOf, textOf } from "../support/manual/page.ts";

const HEADINGS = [
  "install",
  "prepare-two-databases",
  "the-called-service",
  "the-caller",
  "start",
  "commit-then-abort",
  "before-production",
];
const installOf = (page: string) => examplesOf(page).find((each) => each.includes("npm pack"));

describe.for(globSync("docs/start/*.md", { cwd: new URL("../../", import.meta.url) }))("%s", (page) => {
  test("has the sections of every start page, in their order", () => {
    const sections = headingsOf(textOf(page)).filter(({ level }) => level === 2);
    expect(sections.map(({ anchor }) => anchor).filter((anchor) => HEADINGS.includes(anchor))).toEqual(HEADINGS);
  });

  // test/soak/install.test.ts runs the README's block.
  test("installs the command as the README does, with the driver of its database", () => {
    const driver = textOf(`${page}#prepare-two-databases`).includes("psql ") ? " pg@8" : "";
    expect(installOf(page)).toBe(`${installOf("README.md")?.trimEnd()}${driver}\nexport CLONE=$PWD\n`);
  });
});
