/** The command and the library of a release, built from this repository's history. */

import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync } from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import type { connect } from "../../../node/client/index.ts";

const repository = fileURLToPath(new URL("../../../", import.meta.url));

export interface Release {
  /** The file of the command `nemcon`. */
  readonly command: string;
  /** Typed as today's, of which an earlier one has a part. */
  readonly connect: typeof connect;
  /** The URL of the source of an entry of the package, such as `./orm`. */
  sourceOf(entry: string): string;
}

/** Checks a commit out and installs its packages, once on a machine. @param commit null: the files of this clone */
export async function releaseOf(commit: string | null): Promise<Release> {
  const root = commit === null ? repository : checkOut(commit);
  const { exports } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  const sourceOf = (entry: string): string =>
    pathToFileURL(join(root, exports[entry].default.replace("dist/", "").replace(/js$/, "ts"))).href;
  const library = (await import(sourceOf("."))) as Pick<Release, "connect">;
  return { command: join(root, "cli", "main.ts"), connect: library.connect, sourceOf };
}

function checkOut(commit: string): string {
  // Not in node_modules/.cache: Node runs no TypeScript under node_modules.
  const cache = join(tmpdir(), `nemcon-releases-${userInfo().uid}`);
  const root = join(cache, commit);
  if (existsSync(join(root, "cli", "main.ts"))) return root;
  mkdirSync(cache, { recursive: true, mode: 0o700 });
  const fresh = mkdtempSync(`${root}-`);
  const archive = execFileSync("git", ["archive", commit], { cwd: repository, maxBuffer: Infinity });
  execFileSync("tar", ["-x"], { cwd: fresh, input: archive });
  execFileSync(process.execPath, ["tools/ensure.cjs"], { cwd: fresh, stdio: ["ignore", "ignore", "inherit"] });
  // Another process may have been faster.
  if (!existsSync(root)) renameSync(fresh, root);
  return root;
}
