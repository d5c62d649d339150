/** Loads the planted bugs (docs/internals/lab.md) where they are wanted: they come with the repository, not with the package. */

import type * as Bugs from "./bugs/index.ts";
import { NemconError } from "../runtime/base/errors/index.ts";

/** @throws NemconError USAGE in the published package */
export function loadBugs(): Promise<typeof Bugs> {
  return fromClone(import("./bugs/index.ts"));
}

/** @param loading the import of a file in lab/bugs/ @throws NemconError USAGE in the published package */
export async function fromClone<Module>(loading: Promise<Module>): Promise<Module> {
  try {
    return await loading;
  } catch (error) {
    if (!(error instanceof Error) || !("code" in error) || error.code !== "ERR_MODULE_NOT_FOUND") throw error;
    throw new NemconError(
      "USAGE",
      "The published package has no planted bugs: run the command in a clone of nemcon's repository.",
    );
  }
}
