/** A copy of the command's sources, in which a test adds protocols as a user would in a clone. */

import { cpSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../../", import.meta.url));

export function copySources(directory: string): void {
  const { include } = JSON.parse(readFileSync(join(root, "tsconfig.json"), "utf8")) as { include: string[] };
  for (const path of [...include, "protocols", "package.json", "bin"])
    cpSync(join(root, path), join(directory, path), { recursive: true });
  symlinkSync(join(root, "node_modules"), join(directory, "node_modules"));
}

/** @param change gets the text of the copy's registry */
export function editRegistry(directory: string, change: (text: string) => string): void {
  const file = join(directory, "protocols/registry.ts");
  writeFileSync(file, change(readFileSync(file, "utf8")));
}
