/** The Java files of examples/recipes, for the test programs that include them. */

import { readdirSync, readFileSync } from "node:fs";

const folder = new URL("../../examples/recipes/", import.meta.url);

/** A Java class loses its `public`, since the program's file has another name. */
export function recipeWith(words: string): string | undefined {
  const all = readdirSync(folder)
    .filter((file) => file.endsWith(".java"))
    .map((file) => readFileSync(new URL(file, folder), "utf8"));
  return all.find((text) => text.includes(words))?.replace(/^public class /m, "class ");
}
