/** The sources whose surface is read: this repository, or a checkout of a release with its packages installed. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

export const thisCheckout = fileURLToPath(new URL("../../", import.meta.url));

/** Imports a module of a checkout. The caller says what it exports. */
export async function moduleOf<Exports>(checkout: string, file: string): Promise<Exports> {
  return (await import(pathToFileURL(join(checkout, file)).href)) as Exports;
}

/** As `moduleOf`, for a module that not every release has. */
export function optionalModuleOf<Exports>(checkout: string, file: string): Promise<Exports | null> {
  return existsSync(join(checkout, file)) ? moduleOf(checkout, file) : Promise.resolve(null);
}
