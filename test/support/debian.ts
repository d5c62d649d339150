/** Programs that some tests need: from the PATH, or else from Debian's package, unpacked beside the servers. */

import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { serversFolder } from "./conda.ts";
import { inCi } from "./counts.ts";

/**
 * @param file where the package has the program
 * @returns null: there is none, and a plain `npm test` goes on without it
 */
export function debianProgram(name: string, file: string): string | null {
  const cache = join(serversFolder, `debian-${name}`);
  const unpacked = join(cache, file);
  const inPath = (process.env["PATH"] ?? "").split(":").map((folder) => join(folder, basename(file)));
  const found = [...inPath, unpacked].find((each) => existsSync(each));
  if (found !== undefined) return found;
  if (!inCi) return null;
  mkdirSync(serversFolder, { recursive: true });
  // The folder appears whole, since other workers may do the same.
  const own = mkdtempSync(`${cache}-`);
  const download = () => execFileSync("apt-get", ["download", name], { cwd: own, stdio: "pipe" });
  try {
    download();
  } catch {
    // A new machine has no lists of packages.
    execFileSync("apt-get", ["update"], { stdio: "pipe" });
    download();
  }
  const [archive = ""] = readdirSync(own).filter((each) => each.endsWith(".deb"));
  execFileSync("dpkg", ["-x", archive, "."], { cwd: own });
  try {
    renameSync(own, cache);
  } catch (error) {
    rmSync(own, { recursive: true });
    if (!existsSync(unpacked)) throw error;
  }
  return unpacked;
}
