/** Creates a journal's directory durably, readable only by its owner, and finds the real paths of its files. */

import { closeSync, existsSync, fsyncSync, mkdirSync, openSync, realpathSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";

import { messageOf, journalRefusedError } from "./errors.ts";

/** @throws NemconError DIRECTORY_UNWRITABLE */
export function makeDirectory(directory: string): void {
  const wanted = resolve(directory);
  try {
    for (const folder of missing(wanted)) {
      try {
        mkdirSync(folder, { mode: 0o700 });
      } catch (error) {
        // Another server has made it at the same moment.
        if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
      }
      syncDirectory(dirname(folder));
    }
    // Fails here if a file with that name exists instead of a directory.
    mkdirSync(wanted, { recursive: true });
  } catch (cause) {
    throw journalRefusedError(
      "DIRECTORY_UNWRITABLE",
      directory,
      `could not make this directory: ${messageOf(cause)}. Give this user the right to write there, remove any file of the same name, or name another directory.`,
      cause,
    );
  }
}

/** Folders that don't exist, outermost first. They are made one by one: under /proc a recursive mkdir never ends. */
function missing(wanted: string): string[] {
  const folders: string[] = [];
  for (let folder = wanted; !existsSync(folder); folder = dirname(folder)) folders.unshift(folder);
  return folders;
}

/** The real path of a file that may not exist yet: two paths to one journal must not lead to two locks or witnesses. */
export function realFile(file: string): string {
  return existsSync(file) ? realpathSync(file) : join(realpathSync(dirname(file)), basename(file));
}

/** Makes new file names in a directory durable. @throws on I/O errors */
export function syncDirectory(directory: string): void {
  // Windows can't open a directory, and makes names durable by itself.
  if (process.platform === "win32") return;
  const descriptor = openSync(directory, "r");
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}
