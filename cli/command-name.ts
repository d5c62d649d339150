/** How the user's shell runs this command, for suggestions. Never through npx, which fetches a name that it can't find. */

import { existsSync } from "node:fs";
import { delimiter, join, relative, sep } from "node:path";
import { fileURLToPath } from "node:url";

const BIN = join("node_modules", ".bin");
/** In a clone this file is in cli/, and in the package in dist/cli/. */
const launchers = ["../bin/nemcon.cjs", "../../bin/nemcon.cjs"];

export function commandName(folder = process.cwd(), path = process.env["PATH"] ?? ""): string {
  if (existsSync(join(folder, BIN, "nemcon"))) return join(BIN, "nemcon");
  // A package manager adds its folders of commands for its own scripts only.
  const ofShell = path.split(delimiter).filter((each) => !each.endsWith(BIN));
  if (ofShell.some((each) => existsSync(join(each, "nemcon")))) return "nemcon";
  const launcher = launchers.map((each) => fileURLToPath(new URL(each, import.meta.url))).find(existsSync) ?? "nemcon";
  const file = launcher.startsWith(folder + sep) ? relative(folder, launcher) : launcher;
  return /^[\w./@+-]+$/.test(file) ? file : `"${file}"`;
}
