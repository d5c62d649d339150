/** One name, one type: whoever reads a name in one folder need not ask which of several is meant. */
import { globSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";

const root = fileURLToPath(new URL("../../", import.meta.url));
const folders = "{protocols,runtime,coordinator,participant,acceptor,node,cli,lab}";
/** The protocols' folders have the same files, and in them the same names. */
const repeated = new Set(["State", "CoordinatorStep", "ParticipantStep"]);

test("no two files export a type of the same name", () => {
  const files = new Map<string, string[]>();
  for (const file of globSync(`${folders}/**/*.ts`, {
    cwd: root,
    exclude: ["**/gen/**", "**/pages/**", "**/node_modules/**"],
  }))
    for (const [, name = ""] of readFileSync(`${root}/${file}`, "utf8").matchAll(
      /^export (?:interface|type|class|abstract class) (\w+)/gm,
    ))
      files.set(name, [...(files.get(name) ?? []), file]);
  const several = [...files].filter(([name, places]) => places.length > 1 && !repeated.has(name));
  expect(files.size).toBeGreaterThan(300);
  expect(several.map(([name, places]) => `${name}: ${places.join(", ")}`)).toEqual([]);
});
