#!/usr/bin/env node
/**
 * The command `nemcon`. Turns on V8's compile cache, which halves the CPU time of a start, and only then loads the
 * rest: a module that is imported here statically is compiled without the cache.
 */

import { enableCompileCache } from "node:module";
import { join } from "node:path";

/**
 * The user's own cache folder. Node's default lies in the system's temporary folder, where another user could leave
 * code for this one to run.
 */
function cacheFolder(): string | null {
  const { HOME, LOCALAPPDATA, XDG_CACHE_HOME } = process.env;
  const folder = process.platform === "win32" ? LOCALAPPDATA : XDG_CACHE_HOME || (HOME && join(HOME, ".cache"));
  return folder ? join(folder, "nemcon") : null;
}

/**
 * Each replica of an application has a sidecar, so its memory counts more than its CPU time: the young generation keeps
 * its first size, and the old one is collected after a small growth. A size that the user names goes before. A proxy's
 * young generation may grow under load, since it would otherwise spend a fifth of its time on garbage.
 */
function keepHeapSmall(): void {
  if (/semi[-_]space/.test([...process.execArgv, process.env["NODE_OPTIONS"]].join())) return;
  const { setFlagsFromString } = process.getBuiltinModule("node:v8");
  if (!process.argv.some((word) => /^--atomic(=|$)/.test(word))) setFlagsFromString("--semi-space-growth-factor=1");
  setFlagsFromString("--heap-growing-percent=15");
}

// First: loading the modules grows the heap, and the compile cache is one for each set of flags.
if (process.argv[2] === "sidecar") keepHeapSmall();
const folder = cacheFolder();
// A folder that can't be written, or NODE_DISABLE_COMPILE_CACHE, leaves the cache off without an error.
if (folder !== null) enableCompileCache(folder);
await import("./command.ts");
