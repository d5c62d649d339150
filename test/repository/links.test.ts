/** Every link of a page leads somewhere, in the repository and in the package, which has only some of the files. */

import { execFileSync } from "node:child_process";
import { existsSync, globSync, readFileSync } from "node:fs";
import { join, normalize } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { inCi } from "../support/counts.ts";
import { headingsOf, textOf } from "../support/manual/page.ts";

const root = fileURLToPath(new URL("../../", import.meta.url));

const anchorsOf = (page: string): string[] => headingsOf(textOf(page)).map(({ anchor }) => anchor);

/** The links of these pages to files or headings that are not there, as `page: link`. */
function deadLinks(pages: readonly string[], isThere: (path: string) => boolean): string[] {
  const dead: string[] = [];
  for (const page of pages) {
    const text = readFileSync(join(root, page), "utf8").replaceAll(/^```[^]*?^```$/gm, "");
    for (const [, inText, inTag] of text.matchAll(/\]\(([^)\s]+)\)|(?:src|srcset|href)="([^"]+)"/g)) {
      const link = inText ?? inTag ?? "";
      const [path = "", anchor] = link.split("#");
      if (/^[a-z]+:/.test(path)) continue;
      const file = path === "" ? page : normalize(join(page, "..", path));
      if (!isThere(file) || (anchor !== undefined && !anchorsOf(file).includes(anchor))) dead.push(`${page}: ${link}`);
    }
  }
  return dead;
}

test("in the repository", () => {
  const pages = globSync("{*.md,{docs,examples,protocols}/**/*.md,{node/*,python,ruby,php,java,go,lab/bench}/*.md}", {
    cwd: root,
  });
  expect(pages.length).toBeGreaterThan(20);
  expect(deadLinks(pages, (path) => existsSync(join(root, path)))).toEqual([]);
});

test("in messages, comments and deployment files", () => {
  const search = ["grep", "-IohE", "docs/[a-z]+/[a-z-]+\\.md(#[a-z0-9_-]+)*", "--", ":!test/released"];
  const links = new Set(execFileSync("git", search, { cwd: root, encoding: "utf8" }).trim().split("\n"));
  expect(links.size).toBeGreaterThan(20);
  for (const link of links) expect.soft(() => textOf(link), link).not.toThrow();
});

test("the index leads to every page", () => {
  const index = textOf("docs/README.md");
  const pages = globSync("*/*.md", { cwd: join(root, "docs") });
  expect(pages.filter((page) => !index.includes(`](${page})`))).toEqual([]);
});

test.runIf(inCi)("in the package", () => {
  const options = ["pack", "--dry-run", "--json", "--ignore-scripts"];
  const [packed] = JSON.parse(execFileSync("npm", options, { cwd: root, encoding: "utf8", maxBuffer: 2 ** 24 })) as [
    { readonly files: readonly { readonly path: string }[] },
  ];
  const files = packed.files.map(({ path }) => path);
  const pages = files.filter((path) => path.endsWith(".md"));
  expect(pages.length).toBeGreaterThan(20);
  expect(deadLinks(pages, (path) => files.some((file) => file === path || file.startsWith(`${path}/`)))).toEqual([]);
});
