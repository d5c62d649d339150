/** A page of the manual, whose examples a test takes one by one. The test fails if it leaves one out. */

import { readFileSync } from "node:fs";
import { expect, onTestFinished } from "vitest";

const root = new URL("../../../", import.meta.url);

/** The blocks of a page that are commands, programs, or files that those read. */
export function examplesOf(path: string): string[] {
  const blocks = readFileSync(new URL(path, root), "utf8").matchAll(/^```(\w*)\n([^]*?)^```$/gm);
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

/** The README's example of a subcommand, with the installed command in place of the clone's. */
export function readmeCommand(subcommand: string): string {
  const example = examplesOf("README.md").find((each) => each.startsWith(`bin/nemcon.cjs ${subcommand} `));
  if (example === undefined) throw new Error(`README.md has no example of ${subcommand}.`);
  return example.replace("bin/nemcon.cjs", "nemcon");
}
