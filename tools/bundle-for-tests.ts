/** Before the system tests, which start thousands of servers: joins the command's modules, as the package has them. */

import { existsSync, mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { joinModules } from "./join-modules.ts";

const root = fileURLToPath(new URL("../", import.meta.url));
const folder = join(root, "node_modules", ".cache", "command");
/** A file's name follows from its content, so that runs can share the folder, and V8's compile cache stays valid. */
const NAMES = "[name]-[hash].mjs";

export async function setup(): Promise<void> {
  const built = await joinModules(join(root, "cli", "main.ts"), folder, ["commander", "yaml", "zod"]);
  const { output } = await built.generate({ format: "esm", entryFileNames: NAMES, chunkFileNames: NAMES });
  await built.close();
  mkdirSync(folder, { recursive: true });
  for (const chunk of output) {
    const file = join(folder, chunk.fileName);
    if (chunk.type !== "chunk" || existsSync(file)) continue;
    writeFileSync(`${file}.${process.pid}`, chunk.code);
    renameSync(`${file}.${process.pid}`, file);
  }
  process.env["JOINED_COMMAND"] = join(folder, output[0].fileName);
}
