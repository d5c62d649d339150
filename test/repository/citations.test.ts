/** What a comment names is there: sections of the protocol reference (§A.7-2), and files. */
import { globSync, readFileSync } from "node:fs";
import { basename, dirname, join, posix } from "node:path";
import { expect, test } from "vitest";

const root = new URL("../../", import.meta.url);
const read = (file: string): string => readFileSync(new URL(file, root), "utf8");
const files = globSync("{*,*/**/*,.ci/*}.{ts,cjs,md,proto,tla,json}", {
  cwd: root,
  exclude: ["**/node_modules/**", "dist/**", "proto/gen/**"],
}).map((file) => file.replaceAll("\\", "/"));
const sources = files.filter((file) => /\.(ts|proto)$/.test(file));

const COMMENT = /\/\*[\s\S]*?\*\/|(?<=^|\s)\/\/.*$/gm;
const commentsOf = (file: string): string =>
  (read(file).match(COMMENT) ?? []).join("\n").replace(/\n\s*(\*|\/\/)/g, " ");

/** `A.7` and `A.7-2`, by the headings of the reference and the numbered items below them. */
function sectionsOf(reference: string): ReadonlySet<string> {
  const sections = new Set<string>();
  let section = "";
  for (const line of reference.split("\n")) {
    const heading = /^#+ ([0-9A-I](?:\.\d+)?)[. ]/.exec(line)?.[1];
    if (heading !== undefined) section = heading;
    sections.add(section);
    for (const [, item = ""] of line.matchAll(/(?:^|[ *])([mS]?\d+′?)(?:\. | –| )/g))
      sections.add(`${section}-${item}`);
  }
  return sections;
}

test("every section that is cited exists in docs/internals/protocols.md", () => {
  const sections = sectionsOf(read("docs/internals/protocols.md"));
  const missing: string[] = [];
  let cited = 0;
  for (const file of [...sources, "docs/internals/protocols.md"]) {
    // Sections of papers have bare numbers: §5, §7.5.
    for (const [, section = ""] of read(file).matchAll(/§((?:0\.\d|[A-I](?:\.\d+)?)(?:-[mS]?\d+)?)/g)) {
      cited += 1;
      if (!sections.has(section)) missing.push(`${file}: §${section}`);
    }
  }
  expect(cited).toBeGreaterThan(200);
  expect(missing).toEqual([]);
});

test("every file that a comment names exists", () => {
  const missing: string[] = [];
  let named = 0;
  for (const file of sources) {
    for (const [name] of commentsOf(file).matchAll(/(?<![\w./:@-])[\w.-][\w./-]*\.(?:ts|md|proto|tla|cjs)\b/g)) {
      named += 1;
      const beside = posix.normalize(join(dirname(file), name));
      const isThere = files.some((each) => each === beside || each === name || each.endsWith(`/${name}`));
      if (!isThere && basename(name) !== "NAME.md") missing.push(`${file}: ${name}`);
    }
  }
  expect(named).toBeGreaterThan(100);
  expect(missing).toEqual([]);
});

test("the functions that docs/internals/architecture.md names are in the files beside them", () => {
  const page = read("docs/internals/architecture.md");
  const missing: string[] = [];
  let named = 0;
  for (const [text, list = "", file = ""] of page.matchAll(
    /((?:`[\w.]+`(?:, then | and |, )?)+) in `([\w/.-]+\.ts)`/g,
  )) {
    const source = files.find((each) => each === file);
    for (const [, name = ""] of list.matchAll(/`(?:\w+\.)?(\w+)`/g)) {
      named += 1;
      if (source === undefined || !new RegExp(`\\b${name}\\b[(<:]|function ${name}\\b`).test(read(source)))
        missing.push(text);
    }
  }
  expect(named).toBeGreaterThan(15);
  expect(missing).toEqual([]);
});
