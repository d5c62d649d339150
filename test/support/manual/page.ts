/** A page of the manual, whose examples a test takes one by one. The test fails if it leaves one out. */

import { readFileSync } from "node:fs";
import { expect, onTestFinished } from "vitest";

const root = new URL("../../../", import.meta.url);

const BLOCK = /^```(\w*)\n([^]*?)^```$/gm;

/** The headings of a page, with the anchors that GitHub gives them. A comment in a block is no heading. */
export function headingsOf(page: string): { anchor: string; level: number; offset: number }[] {
  const prose = page.replaceAll(BLOCK, (block) => " ".repeat(block.length));
  return Array.from(prose.matchAll(/^(#+) (.*)$/gm), ({ 1: marks = "", 2: title = "", index }) => ({
    anchor: title
      .toLowerCase()
      .replaceAll(/[^\w -]/g, "")
      .replaceAll(" ", "-"),
    level: marks.length,
    offset: index,
  }));
}

/** A whole page, or for `PAGE#one#other` the sections with these anchors, each with its subsections. */
export function textOf(path: string): string {
  const [file = "", ...anchors] = path.split("#");
  const page = readFileSync(new URL(file, root), "utf8");
  if (anchors.length === 0) return page;
  const headings = headingsOf(page);
  const sections = anchors.map((anchor) => {
    const start = headings.find((each) => each.anchor === anchor);
    if (start === undefined) throw new Error(`${file} has no section ${anchor}.`);
    const end = headings.find(({ offset, level }) => offset > start.offset && level <= start.level);
    return page.slice(start.offset, end?.offset);
  });
  return sections.join("");
}

/** The blocks of a page, or of its sections, that are commands, programs, or files that those read. */
export function examplesOf(path: string): string[] {
  const blocks = textOf(path).matchAll(BLOCK);
  return [...blocks].filter(([, kind]) => kind !== "text" && kind !== "json").map(([, , text = ""]) => text);
}

/** @returns a function that gives the first example with these words which was not taken yet */
export function pageOf(...paths: string[]): (words: string) => string {
  const path = paths.join(" with ");
  const left = paths.flatMap(examplesOf);
  onTestFinished(({ task }) => {
    if (task.result?.state !== "fail") expect(left, `examples of ${path} that did not run`).toEqual([]);
  });
  return (words) => {
    const at = left.findIndex((example) => example.includes(words));
    if (at < 0) throw new Error(`${path} has no further example with: ${words}`);
    return left.splice(at, 1).join("");
  };
}

/** A file after the changes of a `diff` block, whose hunks have no context and are separated by empty lines. */
export function withChanges(file: string, diff: string): string {
  let changed = file;
  for (const hunk of diff.trimEnd().split("\n\n")) {
    const linesWith = (sign: string): string =>
      hunk
        .split("\n")
        .filter((line) => line.startsWith(sign))
        .map((line) => `${line.slice(1)}\n`)
        .join("");
    if (!changed.includes(linesWith("-"))) throw new Error(`The file lacks these lines:\n${linesWith("-")}`);
    changed = changed.replace(linesWith("-"), () => linesWith("+"));
  }
  return changed;
}
