/** The package keeps each module and declaration that its entries reach, and no other. */

import { globSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { removeUnreachable, targetsOf } from "../../tools/reachable.ts";
import { freshDirectory } from "../cli/nemcon.ts";

/** @returns the files and folders that stay, if the first file is the entry */
function keptOf(files: Readonly<Record<string, string>>): string[] {
  const dist = freshDirectory();
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(dist, name)), { recursive: true });
    writeFileSync(join(dist, name), text);
  }
  removeUnreachable(dist, [join(dist, Object.keys(files)[0] ?? "")]);
  return globSync("**/*", { cwd: dist }).toSorted();
}

test.each([
  ["an import", 'import { a } from "./lib/a.js";'],
  ["a late import", 'await import("./lib/a.js");'],
  ["require", "require('./lib/a.js');"],
  ["a worker's URL", 'new URL(isSource ? "./lib/a.ts" : "./lib/a.js", import.meta.url);'],
  ["a name with a computed extension", "new URL(`lib/a.${extension}`, import.meta.url);"],
  ["a folder of pages", 'new URL("./lib/", import.meta.url);'],
])("%s keeps a module, and what that imports", (_how, entry) => {
  const files = { "index.js": entry, "lib/a.js": 'import "../b.js";', "b.js": 'import "./index.js";', "c.js": "" };
  expect(keptOf(files)).toEqual(["b.js", "index.js", "lib", "lib/a.js"]);
});

test("declarations keep declarations, and no modules", () => {
  const entry = 'export * from "./a.js"; export type B = import("./b").B;';
  const files = { "index.d.ts": entry, "a.d.ts": "", "a.js": "", "b.d.ts": "", "c.d.ts": "" };
  expect(keptOf(files)).toEqual(["a.d.ts", "b.d.ts", "index.d.ts"]);
});

test("files of other kinds stay, and folders that become empty go", () => {
  const files = { "index.js": "", "proto/a.proto": "", "unused/inner/a.js": "" };
  expect(keptOf(files)).toEqual(["index.js", "proto", "proto/a.proto"]);
});

test("the targets of every condition count", () => {
  const exports = { ".": { require: { types: "a" }, default: "b" }, "./c": "c" };
  expect(targetsOf([exports, { "*": { d: ["d"] } }])).toEqual(["a", "b", "c", "d"]);
});
