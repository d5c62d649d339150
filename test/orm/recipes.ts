/** The files of examples/recipes, for the test programs that include them. */

import { readdirSync, readFileSync } from "node:fs";

const folder = new URL("../../examples/recipes/", import.meta.url);

export function recipeWith(words: string): string | undefined {
  const all = readdirSync(folder).map((file) => readFileSync(new URL(file, folder), "utf8"));
  // GORM's test program has the same package and import.
  return all.find((text) => text.includes(words))?.replace('package main\n\nimport "gorm.io/gorm"\n', "");
}
