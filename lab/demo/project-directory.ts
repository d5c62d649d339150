/**
 * Where the data of a development cluster is if nobody says where: a folder for each project, outside of it. An application's
 * database remembers the servers that it has met, and refuses others under their names. So they have to be the same ones at
 * the next start.
 */

import { createHash } from "node:crypto";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";

/** Takes the folder of the current directory. null: there is no place for it, or another `nemcon dev` uses it. */
export function takeProjectDirectory(): string | null {
  const { HOME, LOCALAPPDATA, XDG_STATE_HOME } = process.env;
  const state = process.platform === "win32" ? LOCALAPPDATA : XDG_STATE_HOME || (HOME && join(HOME, ".local", "state"));
  if (!state) return null;
  const project = process.cwd();
  const hash = createHash("sha256").update(project).digest("hex").slice(0, 8);
  const directory = join(state, "nemcon", `${basename(project) || "root"}-${hash}`);
  // Beside the folder, which is empty before the first start.
  const lock = `${directory}.pid`;
  try {
    mkdirSync(directory, { recursive: true });
    if (isRunning(lock)) return null;
    writeFileSync(lock, String(process.pid));
  } catch {
    // Such as a home directory that can't be written.
    return null;
  }
  process.once("exit", () => rmSync(lock, { force: true }));
  return directory;
}

function isRunning(lock: string): boolean {
  try {
    return process.kill(Number(readFileSync(lock, "utf8")), 0);
  } catch {
    return false;
  }
}
