/** Express and Kysely are not dependencies of nemcon, so the part `sqlite-orm` looks for them from the working directory. */

import { createRequire } from "node:module";
import { resolve } from "node:path";

export const requireInProject: NodeJS.Require = createRequire(resolve("package.json"));

export function hasOrmPackages(): boolean {
  try {
    for (const name of ["express", "kysely"]) requireInProject.resolve(name);
    return true;
  } catch {
    return false;
  }
}
