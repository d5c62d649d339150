/** Makes a database file that gets its name only when it is whole and durable, and never takes the place of another. */

import {
  closeSync,
  existsSync,
  fsyncSync,
  linkSync,
  lstatSync,
  mkdtempSync,
  openSync,
  renameSync,
  rmSync,
  statfsSync,
  statSync,
} from "node:fs";
import { dirname, join, sep } from "node:path";

import { inMiB } from "../engine/index.ts";
import { isError, usage } from "../base/errors/index.ts";
import { makeDirectory, syncDirectory } from "./directory.ts";
import { isFull, isSqliteTrouble, journalRefusedError, messageOf } from "./errors.ts";

/** The files that SQLite and a node take for parts of the database whose name they begin with. */
const COMPANIONS = ["-wal", "-shm", "-journal", "-witness", "-lock", "-holder"];

/**
 * @param bytes how large the file will be
 * @param fill writes the file at the path that it gets; if it throws, nothing is left
 * @throws NemconError USAGE if the name is taken, DIRECTORY_UNWRITABLE, DISK_FULL, and those of `fill`
 */
export async function makeNewFile<Result>(
  file: string,
  bytes: number,
  fill: (partial: string) => Promise<Result>,
): Promise<Result> {
  let folder: string | null = null;
  try {
    makeDirectory(dirname(file));
    checkFree(file);
    checkSpace(file, bytes);
    // A folder of its own also holds what SQLite puts beside the file.
    folder = mkdtempSync(`${file}.partial-`);
    const partial = join(folder, "unfinished");
    closeSync(openSync(partial, "wx", 0o600));
    const result = await fill(partial);
    force(partial);
    giveName(partial, file);
    syncDirectory(dirname(file));
    return result;
  } catch (cause) {
    if (!isSqliteTrouble(cause) && !(isError(cause) && "syscall" in cause)) throw cause;
    const [reason, advice] = isFull(cause)
      ? (["DISK_FULL", "Free space there, or name another disk."] as const)
      : (["DIRECTORY_UNWRITABLE", "Check the disk and this user's rights there, or name another place."] as const);
    throw journalRefusedError(reason, file, `could not write this file: ${messageOf(cause)}. ${advice}`, cause);
  } finally {
    if (folder !== null) rmSync(folder, { recursive: true, force: true });
  }
}

/** Unlike `existsSync`, it also sees a link that leads nowhere. */
function isTaken(file: string): boolean {
  return lstatSync(file, { throwIfNoEntry: false }) !== undefined;
}

function checkFree(file: string): void {
  if (file.endsWith(sep) || statSync(file, { throwIfNoEntry: false })?.isDirectory() === true)
    throw usage(`${file} is a directory. Name the file to make, such as ${join(file, "copy.db")}.`);
  if (isTaken(file)) throw usage(`${file} exists, and is not overwritten. Name a new file.`);
  for (const ending of COMPANIONS) {
    if (isTaken(`${file}${ending}`))
      throw usage(`${file}${ending} exists, and would be mistaken for a part of ${file}. Name another file.`);
    const other = file.slice(0, -ending.length);
    if (file.endsWith(ending) && existsSync(other) && statSync(other).isFile())
      throw usage(`${file} would be mistaken for a part of ${other}. Name another file.`);
  }
}

/** Asked beforehand, since a node on the same disk would refuse work while the disk is full. */
function checkSpace(file: string, bytes: number): void {
  const { blocks, bavail, bsize } = statfsSync(dirname(file));
  // Some network file systems report no size at all.
  if (blocks === 0 || bavail * bsize >= bytes) return;
  const message = `the file needs ${inMiB(bytes)}, and its disk has ${inMiB(bavail * bsize)} free. Free space there, or name another disk.`;
  throw journalRefusedError("DISK_FULL", file, message);
}

function force(file: string): void {
  const descriptor = openSync(file, "r+");
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

/** A link fails if the name was taken meanwhile, where a rename would replace that file. */
function giveName(partial: string, file: string): void {
  try {
    linkSync(partial, file);
  } catch {
    checkFree(file);
    // The file system has no hard links.
    renameSync(partial, file);
  }
}
